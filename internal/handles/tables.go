package handles

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
)

// A TableName identifies a table of package types/table.
type TableName struct {
	DB           int
	Prefix, Name string
}

// Compare orders names by database, prefix and name.
func (a TableName) Compare(b TableName) int {
	return cmp.Or(cmp.Compare(a.DB, b.DB), cmp.Compare(a.Prefix, b.Prefix), cmp.Compare(a.Name, b.Name))
}

// ErrDuplicate is table.ErrDuplicate. The debug page receives it from [Table.Replace], and does not import that
// package.
var ErrDuplicate = errors.New("table: duplicate key or value of a unique index")

// A Table is a table that is open in this process, with its Go types. Its methods take encoded keys and records, of
// which nil is a missing one. They run user code.
type Table interface {
	// Schema returns the encoded schema with which the first write creates the table.
	Schema() []byte

	// Normalize returns value, a new version of the record old, as the table's codec encodes it. It fails if the type
	// cannot read value exactly, if it lacks one of its fields that old does not have, or if value lacks a field of old.
	Normalize(key, old, value []byte) ([]byte, error)

	// Zero returns a record whose fields have their zero values, or nil if the type has no fields.
	Zero() []byte

	// Replace replaces the record old by value, and keeps its TTL. A new record gets the given expiration time, in
	// Unix milliseconds or 0. Replace fails with runner.ErrChanged if the stored record differs from old.
	Replace(ctx context.Context, key, old, value []byte, deadline int64) error
}

// The limits on the registered tables, and on the references to each.
const (
	maxTables    = 1000
	maxTableRefs = 8
)

// Tables lists the open tables of a store, for the debug page.
type Tables struct {
	mu       sync.Mutex
	refs     map[TableName][]func() Table // oldest first
	retained map[TableName]Table          // nil until Retain is called
}

// Add registers an open table, unless maxTables others are registered. The function ref returns the table, or nil
// if it has been garbage collected.
func (t *Tables) Add(name TableName, ref func() Table) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.refs == nil {
		t.refs = map[TableName][]func() Table{}
	}
	refs, isKnown := t.refs[name]
	if !isKnown && len(t.refs) == maxTables {
		return
	}
	refs = slices.DeleteFunc(refs, func(ref func() Table) bool { return ref() == nil })
	if len(refs) < maxTableRefs {
		t.refs[name] = append(refs, ref)
	}
	if t.retained != nil {
		t.retained[name] = t.find(name)
	}
}

// Retain keeps one of each open table alive from now on, even if the program does not.
func (t *Tables) Retain() {
	t.mu.Lock()
	defer t.mu.Unlock()
	retained := map[TableName]Table{}
	for name := range t.refs {
		retained[name] = t.find(name)
	}
	t.retained = retained
}

// Names returns the names of the tables that have been opened, in no order.
func (t *Tables) Names() []TableName {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.Collect(maps.Keys(t.refs))
}

// Find returns the open table with the given name that was opened first, or nil.
func (t *Tables) Find(name TableName) Table {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.find(name)
}

func (t *Tables) find(name TableName) Table {
	for _, ref := range t.refs[name] {
		if table := ref(); table != nil {
			return table
		}
	}
	return nil
}
