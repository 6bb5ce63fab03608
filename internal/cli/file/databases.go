package file

import (
	"context"
	"slices"

	"github.com/residedb/reside/internal/bridge"
	"github.com/residedb/reside/store"
)

// Databases is how many a store has that takes a key of any database. Those that are not
// used cost next to nothing.
const Databases = 1 << 14

// Usual is how many a store has unless it is told otherwise.
const Usual = 16

// Fitting opens a store with as many databases as it is likely to need, or, if that fails,
// with about as many as its keys do: what is saved of it can be opened only by a store that
// has as many. It calls open again and again, the last time for what it returns.
func Fitting(ctx context.Context, open func(databases int) (*store.Store, error)) (*store.Store, error) {
	s, err := open(Usual)
	if err == nil || ctx.Err() != nil {
		return s, err
	}
	wide, failed := open(Databases)
	if failed != nil {
		return nil, err // databases are not what it lacks
	}
	n := Needed(wide)
	if err := wide.Close(); err != nil {
		return nil, err
	}
	for {
		s, err := open(n)
		if err == nil || n == Databases || ctx.Err() != nil {
			return s, err
		}
		n = min(2*n, Databases) // a backup may want more than its keys do, which its beginning says
	}
}

// Width is how many databases a store has.
func Width(s *store.Store) int { return bridge.Engine(s).Databases() }

// InUse are the databases that have a key.
func InUse(s *store.Store) (all []int) {
	for db := range Width(s) {
		if bridge.Engine(s).Len(db) > 0 {
			all = append(all, db)
		}
	}
	return all
}

// Keys is how many keys all databases have.
func Keys(s *store.Store) (n int64) {
	for db := range Width(s) {
		n += bridge.Engine(s).Len(db)
	}
	return n
}

// Needed is how many databases the keys of a store need, Usual at least.
func Needed(s *store.Store) int { return slices.Max(append(InUse(s), Usual-1)) + 1 }
