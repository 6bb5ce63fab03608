package file

import (
	"context"
	"slices"

	"github.com/residedb/reside/internal/bridge"
	"github.com/residedb/reside/store"
)

// MaxDatabases is the number of databases of a store that must accept keys of any database. Unused databases cost
// almost nothing.
const MaxDatabases = 1 << 14

// DefaultDatabases is the default number of databases of a store.
const DefaultDatabases = 16

// OpenSized opens a store whose number of databases is not known in advance, by calling open with different
// numbers. It first tries DefaultDatabases. If that fails, it opens the store with MaxDatabases, only to see how
// many databases the keys need. It then tries that number, and doubles it until open succeeds. It returns the store
// from the last call of open.
//
// OpenSized does not simply return the store with MaxDatabases, because a backup of that store could be restored
// only into a store with equally many databases.
func OpenSized(ctx context.Context, open func(databases int) (*store.Store, error)) (*store.Store, error) {
	s, err := open(DefaultDatabases)
	if err == nil || ctx.Err() != nil {
		return s, err
	}
	wide, failed := open(MaxDatabases)
	if failed != nil {
		return nil, err // the number of databases was not the cause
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
		n = min(2*n, MaxDatabases) // a backup's header may require more databases than its keys use
	}
}

// NumDatabases returns the number of databases of s.
func NumDatabases(s *store.Store) int { return bridge.Engine(s).Databases() }

// InUse returns the numbers of the non-empty databases of s.
func InUse(s *store.Store) (all []int) {
	for db := range NumDatabases(s) {
		if bridge.Engine(s).Len(db) > 0 {
			all = append(all, db)
		}
	}
	return all
}

// Keys returns the total number of keys in all databases of s.
func Keys(s *store.Store) (n int64) {
	for db := range NumDatabases(s) {
		n += bridge.Engine(s).Len(db)
	}
	return n
}

// Needed returns the number of databases that the keys of s need, but at least DefaultDatabases.
func Needed(s *store.Store) int { return slices.Max(append(InUse(s), DefaultDatabases-1)) + 1 }
