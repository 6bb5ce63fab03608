package storage

import "slices"

// An IndexCheck records how far a build of a program has compared its index functions with the stored entries.
type IndexCheck struct {
	ID    string `json:"id"`              // identifies the build and its indexes
	After []byte `json:"after,omitempty"` // the position in the section Keys up to which the entries match
	Done  bool   `json:"done,omitempty"`
}

// Limits for the checks in a schema, which each call on a server compares.
const (
	maxIndexChecks = 8
	maxCheckedLen  = 128
)

// IndexCheck returns the check with the given ID. If there is none, the result has not begun.
func (s *Schema) IndexCheck(id string) IndexCheck {
	for _, c := range s.IndexChecks {
		if c.ID == id {
			return c
		}
	}
	return IndexCheck{ID: id}
}

// SetIndexCheck records c, and forgets the oldest check if there are too many.
func (s *Schema) SetIndexCheck(c IndexCheck) {
	// A prefix is an earlier position, so a check that resumes there misses no record.
	c.After = c.After[:min(len(c.After), maxCheckedLen)]
	checks := slices.DeleteFunc(slices.Clone(s.IndexChecks), func(other IndexCheck) bool { return other.ID == c.ID })
	checks = append(checks, c)
	s.IndexChecks = checks[max(len(checks)-maxIndexChecks, 0):]
}
