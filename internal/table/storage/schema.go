package storage

import (
	"cmp"
	"encoding/json"
	"errors"
	"slices"

	"github.com/residedb/reside/internal/base/asynclog"
	"github.com/residedb/reside/internal/table/layout"
)

// FormatVersion is the version of the stored format.
const FormatVersion = 1

// A Schema is the definition of a table that all its processes share. It is stored as JSON.
type Schema struct {
	Version int       `json:"version"`
	Key     string    `json:"key"`               // the shape of the keys
	Indexes []Index   `json:"indexes,omitempty"` // in the order of their sections
	Dropped []Section `json:"dropped,omitempty"` // the indexes whose entries are still being removed
	Next    Section   `json:"next"`              // for the next index; sections are not reused

	// A schema that was last written by release f0640083 lacks these.
	Types *layout.Description `json:"types,omitempty"`
	Copy  Copy                `json:"copy,omitzero"`

	Migration Migration `json:"-"` // it is stored among the indexes
}

// An Index is the definition of an index.
type Index struct {
	Name     string  `json:"name"`
	Type     string  `json:"type"` // the shape of the values
	Unique   bool    `json:"unique,omitempty"`
	Section  Section `json:"section"`
	Building bool    `json:"building,omitempty"` // records that are older than the index may lack their entries
}

// ErrBadSchema is returned by ParseSchema for a schema that no version has written.
var ErrBadSchema = errors.New("its schema is malformed")

// ParseSchema decodes a stored schema. It fails with ErrBadSchema, or with another error for a later format.
func ParseSchema(raw []byte) (*Schema, error) {
	s := new(Schema)
	err := json.Unmarshal(raw, s)
	if s.Version > FormatVersion {
		return nil, asynclog.Errorf("it has the format version %d, which needs a later version of Reside", s.Version)
	}
	if err != nil || s.Version != FormatVersion || !s.valid() {
		return nil, ErrBadSchema
	}

	if i := s.Find(migrationName); i >= 0 {
		x := s.Indexes[i]
		s.Migration = Migration{Source: x.Type, Section: x.Section, Finished: !x.Building}
		s.Indexes = slices.Delete(s.Indexes, i, i+1)
	}
	return s, nil
}

// valid reports whether all sections of s are in their range, and those of the indexes ascend.
func (s *Schema) valid() bool {
	first := FirstIndex
	for _, x := range s.Indexes {
		if x.Section < first || x.Section >= MaxSection {
			return false
		}
		first = x.Section + 1
	}
	outOfRange := func(section Section) bool { return section < FirstIndex || section >= s.Next }
	return first <= s.Next && s.Next <= MaxSection && !slices.ContainsFunc(s.Dropped, outOfRange)
}

// Clone returns a copy of s that can be changed.
func (s *Schema) Clone() *Schema {
	c := *s
	c.Indexes = slices.Clone(s.Indexes)
	c.Dropped = slices.Clone(s.Dropped)
	return &c
}

// Find returns the position in s.Indexes of the index with the given name, or -1.
func (s *Schema) Find(name string) int {
	return slices.IndexFunc(s.Indexes, func(x Index) bool { return x.Name == name })
}

// Encode returns the stored form of s.
func (s *Schema) Encode() []byte {
	stored := s
	if m := s.Migration; m.Started() {
		stored = s.Clone()
		x := Index{Name: migrationName, Type: m.Source, Section: m.Section, Building: !m.Finished}
		stored.Indexes = append(stored.Indexes, x)
		slices.SortFunc(stored.Indexes, func(a, b Index) int { return cmp.Compare(a.Section, b.Section) })
	}
	raw, _ := json.Marshal(stored) // all its types can be encoded
	return raw
}
