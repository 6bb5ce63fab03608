package table

import (
	"bytes"
	"fmt"
	"reflect"
	"slices"
	"sync"

	"github.com/residedb/reside/internal/table/storage"
	"github.com/residedb/reside/store"
)

// A schema is a storage.Schema that is matched with the indexes that this process has declared. It is immutable.
type schema struct {
	storage.Schema
	raw    []byte
	exists bool // false for the schema that the first write to an empty table will store

	// onWrite returns the schema that a write by this process must store, or nil if that is already the stored one.
	onWrite func() []byte

	declared []int            // for each of Indexes, its position among the declared indexes, or notDeclared
	stored   []*storage.Index // for each declared index, its element of Indexes, or nil
}

// notDeclared is the position of a stored index that this process has not declared.
const notDeclared = -2

// newSection takes the next free section of s.
func newSection(s *storage.Schema) (storage.Section, error) {
	if s.Next >= storage.MaxSection {
		return 0, errorf(store.ErrOptions, "the table has had too many indexes")
	}
	section := s.Next
	s.Next++
	return section, nil
}

// addIndex adds an index to s.
func addIndex(s *storage.Schema, name, shape string, unique, building bool) error {
	section, err := newSection(s)
	if err != nil {
		return fmt.Errorf("index %q: %w", name, err)
	}
	x := storage.Index{Name: name, Type: shape, Unique: unique, Section: section, Building: building}
	s.Indexes = append(s.Indexes, x)
	return nil
}

// initialSchema returns the schema of t while nothing is stored.
func (t *table) initialSchema() (*schema, error) {
	stored := storage.Schema{Version: storage.FormatVersion, Key: t.key.Shape(), Next: storage.FirstIndex}
	for _, x := range t.indexes {
		if err := addIndex(&stored, x.name, x.codec.Shape(), x.unique, false); err != nil {
			return nil, err
		}
	}
	return t.parseSchema(stored.Encode()) // it lacks the types, so the first write stores it
}

// parseSchema decodes a stored schema, and checks that t matches it. The result retains raw.
func (t *table) parseSchema(raw []byte) (*schema, error) {
	stored, err := storage.ParseSchema(raw)
	if err == storage.ErrBadSchema {
		return nil, errorf(ErrCorrupt, "%w", err)
	}
	if err != nil {
		return nil, errorf(ErrSchema, "%w", err)
	}
	s := &schema{Schema: *stored, raw: raw, stored: make([]*storage.Index, len(t.indexes))}
	if s.Key != t.key.Shape() {
		return nil, errorf(ErrSchema, "its keys are stored as (%s), but %s is (%s); copy the records to a new table "+
			"with Migrate", s.Key, t.key.Type(), t.key.Shape())
	}
	if err := t.checkKeyOrder(s.Types); err != nil {
		return nil, err
	}

	s.declared = slices.Repeat([]int{notDeclared}, len(s.Indexes))
	for position, x := range t.indexes {
		i := s.Find(x.name)
		if i < 0 {
			continue
		}
		stored := &s.Indexes[i]
		if stored.Type != x.codec.Shape() {
			return nil, errChangedIndex(x, "has values of another type")
		}
		if stored.Unique != x.unique {
			return nil, errChangedIndex(x, "differs in whether it is unique")
		}
		s.declared[i] = position
		s.stored[position] = stored
	}

	// The result depends on Open's check of the types, which follows the first read of the schema.
	s.onWrite = sync.OnceValue(func() []byte {
		written := t.afterWrite(&s.Schema)
		if reflect.DeepEqual(written, &s.Schema) {
			return nil
		}
		return written.Encode()
	})
	return s, nil
}

// afterWrite returns a copy of s that records a write by this process.
func (t *table) afterWrite(s *storage.Schema) *storage.Schema {
	written := s.Clone()
	written.Types = t.describe(s.Types)
	if !s.Migration.InProgress() { // otherwise the write is Migrate's own
		written.Copy.Outdated = s.Copy.Started
	}
	return written
}

func errChangedIndex(x *index, difference string) error {
	return errorf(ErrSchema, "the stored index %q %s; restore its definition, or give the changed index a new name",
		x.name, difference)
}

// readSchema returns the current schema, and reports whether the sorted set is missing or incomplete.
func (t *table) readSchema(tx *storage.Tx) (s *schema, orderLost bool, err error) {
	raw, state := tx.State()
	switch state {
	case storage.RecordsLost:
		return nil, false, errorf(ErrCorrupt, "the key with its records was evicted or deleted; "+
			"restore a backup, or delete the key %q to start with an empty table", t.storage.Keys()[1])
	case storage.OtherData:
		return nil, false, errorf(ErrCorrupt, "the key %q holds other data", t.storage.Keys()[0])
	case storage.Absent:
		return t.initial, false, nil
	default:
		s, err = t.storedSchema(raw)
		return s, state == storage.OrderLost, err
	}
}

// storedSchema returns the schema that is stored as raw, which it does not retain. It parses raw only if it has changed.
func (t *table) storedSchema(raw []byte) (*schema, error) {
	if s := t.latest.Load(); s != nil && bytes.Equal(s.raw, raw) {
		return s, nil
	}
	s, err := t.parseSchema(bytes.Clone(raw))
	if err != nil {
		return nil, err
	}
	s.exists = true

	// The schema of an older snapshot must not remove the names that concurrent reads need.
	if later := t.types.layout.WithLaterNames(s.Types); later != nil {
		t.types.laterNames.Store(later)
	}
	t.latest.Store(s)
	return s, nil
}

// built returns the stored form of the declared index at the given position, or nil if that has not been built.
func (s *schema) built(position int) *storage.Index {
	if x := s.stored[position]; x != nil && !x.Building {
		return x
	}
	return nil
}

// appendEntries appends the entries of a record with the given values for all declared indexes. The record becomes
// pending for the other indexes.
func (s *schema) appendEntries(dst storage.Entries, values *indexValues) storage.Entries {
	for i := range s.Indexes {
		if s.declared[i] == notDeclared {
			dst = dst.AppendPending(s.Indexes[i].Section)
		}
	}
	for i := range s.Indexes {
		dst = values.appendEntries(dst, s.declared[i], s.Indexes[i].Section)
	}
	return dst
}

// appendKeptEntries appends the entries of a record whose value does not change, and which has had the entries old. If
// values is not nil, it replaces the entries of the declared index at the given position. The entries of dropped
// indexes are omitted.
func (s *schema) appendKeptEntries(dst, old storage.Entries, position int, values *indexValues) storage.Entries {
	replaces := func(i int) bool { return values != nil && s.declared[i] == position }
	for i, x := range s.Indexes {
		// A build skips the records that change under it, so each rewrite must leave entries or a pending record.
		mayLackEntries := x.Building && len(old.In(x.Section)) == 0
		staysPending := mayLackEntries || old.IsPending(x.Section)
		if staysPending && !replaces(i) {
			dst = dst.AppendPending(x.Section)
		}
	}
	for i, x := range s.Indexes {
		if replaces(i) {
			dst = values.appendEntries(dst, position, x.Section)
		} else {
			dst = append(dst, old.In(x.Section)...)
		}
	}
	return dst
}
