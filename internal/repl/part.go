package repl

import (
	"slices"
	"unsafe"

	"github.com/residedb/reside/internal/base/glob"
	"github.com/residedb/reside/internal/engine"
)

// Part is some of a primary's keys. The zero Part is all of them.
type Part struct {
	Databases []int    `msgpack:"databases,omitempty"` // all if there are none
	Patterns  []string `msgpack:"patterns,omitempty"`  // of which a key fits one; all keys if there are none
}

// Whole reports whether nothing is left out.
func (p Part) Whole() bool { return len(p.Databases) == 0 && len(p.Patterns) == 0 }

// HasDB reports whether keys of a database can be of the part.
func (p Part) HasDB(db int) bool { return len(p.Databases) == 0 || slices.Contains(p.Databases, db) }

// Has reports whether a key is of the part.
func (p Part) Has(db int, key []byte) bool {
	fits := func(pattern string) bool {
		return glob.Match(unsafe.Slice(unsafe.StringData(pattern), len(pattern)), key)
	}
	return p.HasDB(db) && (len(p.Patterns) == 0 || slices.ContainsFunc(p.Patterns, fits))
}

func (p Part) equal(o Part) bool {
	return slices.Equal(p.Databases, o.Databases) && slices.Equal(p.Patterns, o.Patterns)
}

// filter is the part as an engine wants it.
func (p Part) filter() engine.KeyFilter {
	if p.Whole() {
		return nil
	}
	return p.Has
}
