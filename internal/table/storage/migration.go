package storage

import (
	"bytes"
	"errors"
	"strconv"
	"strings"
)

// This file has the parts of a schema that concern migrations.

// ErrMigrating is the error for the use of a table whose migration is in progress.
var ErrMigrating = errors.New("a migration into the table has not finished")

// A Migration says that a table is the destination of a migration. The zero value means that it is not.
//
// It is stored as an index with the name migrationName, because every release preserves the indexes of a schema, but
// drops the fields that it does not know. The type of that index is Source, and it is being built until the migration
// has finished.
type Migration struct {
	Source   string  // the name of the source table
	Section  Section // its ProgressField describes the records that have been copied
	Finished bool
}

// migrationName is the name of the index that holds a Migration. No other index has an empty name.
const migrationName = ""

// Started reports whether there is a migration, which may have finished.
func (m Migration) Started() bool { return m.Section >= FirstIndex }

// InProgress reports whether a migration has yet to copy records into the table.
func (m Migration) InProgress() bool { return m.Started() && !m.Finished }

// A Copy is the mark that a migration leaves in both its tables. It gives a table an ID, which a table that is dropped
// and created again lacks, and has the next write recorded.
type Copy struct {
	Started  bool   `json:"started,omitempty"`  // the table has a mark
	Outdated bool   `json:"outdated,omitempty"` // the table has been written to since it was marked
	Name     string `json:"name,omitempty"`     // the ID and the hold; data of release e8c63f24 has the new table's name
}

// idPrefix precedes the ID in Copy.Name, and the hold if there is one.
const idPrefix = "\x00"

// NewCopy returns a mark with the given ID, which must not be 0.
func NewCopy(id uint64) Copy { return Copy{Started: true, Name: idPrefix + strconv.FormatUint(id, 16)} }

// ID returns the ID in the mark, or 0 if it has none.
func (c Copy) ID() uint64 { return c.number(1) }

// Hold returns the random number with which a migration keeps its source from being dropped, or 0 if there is none.
func (c Copy) Hold() uint64 { return c.number(2) }

// SetHold sets the hold of a mark that has an ID. 0 releases it.
func (c *Copy) SetHold(hold uint64) {
	c.Name = NewCopy(c.ID()).Name
	if hold != 0 {
		c.Name += idPrefix + strconv.FormatUint(hold, 16)
	}
}

// number returns the number after the nth idPrefix in c.Name, or 0 if there is none.
func (c Copy) number(n int) uint64 {
	parts := strings.Split(c.Name, idPrefix)
	if parts[0] != "" || n >= len(parts) {
		return 0
	}
	number, err := strconv.ParseUint(parts[n], 16, 64)
	if err != nil {
		return 0
	}
	return number
}

// IsMigrating reports whether a migration into the table is in progress. Unlike Header, it does not read the sorted set.
func (tx *Tx) IsMigrating() bool {
	if tx.Snapshot != nil && tx.Snapshot.isWhole.Load() {
		return false
	}
	if tx.table.isMigrating(tx.Field(schemaField)) {
		return true
	}
	if tx.Snapshot != nil && tx.err == nil {
		tx.Snapshot.isWhole.Store(true)
	}
	return false
}

// isMigrating reports whether a stored schema, which may be nil or malformed, has a migration in progress.
func (t *Table) isMigrating(schema []byte) bool {
	if known := t.wholeSchema.Load(); known != nil && bytes.Equal(*known, schema) {
		return false
	}
	if s, err := ParseSchema(schema); err == nil && s.Migration.InProgress() {
		return true
	}
	whole := bytes.Clone(schema)
	t.wholeSchema.Store(&whole)
	return false
}
