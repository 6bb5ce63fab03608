package file

import (
	"context"
	"slices"

	"github.com/residedb/reside/internal/bridge"
	"github.com/residedb/reside/store"
)

// MaxDatabases is how many a store has that takes a key of any database. Those that are not
// used cost next to nothing.
const MaxDatabases = 1 << 14

// DefaultDatabases is how many a store has unless it is told otherwise.
const DefaultDatabases = 16

// OpenSized opens a store with as many databases as it is likely to need, or, if that fails,
// with about as many as its keys do: what is saved of it can be opened only by a store that
// has as many. It calls open again and again, the last time for what it returns.
func OpenSized(ctx context.Context, open func(databases int) (*store.Store, error)) (*store.Store, error) {
	s, err := open(DefaultDatabases)
	if err == nil || ctx.Err() != nil {
		return s, err
	}
	wide, failed := open(MaxDatabases)
	if failed != nil {
		return nil, err // databases are not what it lacks
	}
	n := Needed(wide)
	if err := wide.Close(); err != nil {
		return nil, err
	}
	for {
		s, err := open(n)
		if err == nil || n == MaxDatabases || ctx.Err() != nil {
			return s, err
		}
		n = min(2*n, MaxDatabases) // a backup may want more than its keys do, which its beginning says
	}
}

// NumDatabases is how many databases a store has.
func NumDatabases(s *store.Store) int { return bridge.Engine(s).Databases() }

// InUse are the databases that have a key.
func InUse(s *store.Store) (all []int) {
	for db := range NumDatabases(s) {
		if bridge.Engine(s).Len(db) > 0 {
			all = append(all, db)
		}
	}
	return all
}

// Keys is how many keys all databases have.
func Keys(s *store.Store) (n int64) {
	for db := range NumDatabases(s) {
		n += bridge.Engine(s).Len(db)
	}
	return n
}

// Needed is how many databases the keys of a store need, DefaultDatabases at least.
func Needed(s *store.Store) int { return slices.Max(append(InUse(s), DefaultDatabases-1)) + 1 }
