package storage

import (
	"bytes"
	"encoding/json"
	"slices"
)

// An IndexCheck records how far a build of a program has compared its index functions with the stored entries.
type IndexCheck struct {
	ID    string `json:"id"`              // identifies the build and its indexes
	After []byte `json:"after,omitempty"` // the position in the section Keys up to which the entries match
	Done  bool   `json:"done,omitempty"`
}

// IndexChecks are the latest checks of a table, oldest first.
//
// They are stored in one member of the sorted set, which only the checks read. In the schema, their progress would
// conflict with every transaction on a server.
type IndexChecks []IndexCheck

// checkSection has the member with the checks. It follows every range that any release reads for another purpose.
const checkSection Section = 0x10000

// EmptyKeyEnd is the end of a member without a key, which no record's member has.
const EmptyKeyEnd = "\x00\x00"

// Limits for the stored checks, which each batch of a check reads.
const (
	maxIndexChecks = 8
	maxCheckedLen  = 128
)

// Find returns the check with the given ID. If there is none, the result has not begun.
func (checks IndexChecks) Find(id string) IndexCheck {
	for _, c := range checks {
		if c.ID == id {
			return c
		}
	}
	return IndexCheck{ID: id}
}

// IndexChecks returns the stored checks.
func (tx *Tx) IndexChecks() IndexChecks {
	_, checks := tx.readIndexChecks()
	return checks
}

// readIndexChecks returns the stored checks and their member, which is nil if there is none.
func (tx *Tx) readIndexChecks() (member []byte, checks IndexChecks) {
	low, high := tx.Bounds(checkSection, "", "")
	members := tx.Members(Span{Low: low, High: high, Limit: 1})
	if len(members) == 0 {
		return nil, nil
	}
	_, rest := CutSection(members[0])
	if err := json.Unmarshal(bytes.TrimSuffix(rest, []byte(EmptyKeyEnd)), &checks); err != nil {
		return members[0], nil // the checks are only repeated
	}
	return members[0], checks
}

// SetIndexCheck records c, and forgets the oldest check if there are too many.
func (tx *Tx) SetIndexCheck(c IndexCheck) {
	old, checks := tx.readIndexChecks()
	if old != nil {
		tx.RemoveMember(old)
	}

	// A prefix is an earlier position, so a check that resumes there misses no record.
	c.After = c.After[:min(len(c.After), maxCheckedLen)]
	checks = slices.DeleteFunc(checks, func(other IndexCheck) bool { return other.ID == c.ID })
	checks = append(checks, c)
	checks = checks[max(len(checks)-maxIndexChecks, 0):]
	encoded, _ := json.Marshal(checks) // all its types can be encoded
	tx.AddMember(slices.Concat(checkSection.Append(nil), encoded, []byte(EmptyKeyEnd)))
}
