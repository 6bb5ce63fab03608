package store

import (
	"context"
	"time"
	"unsafe"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/durable"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/repl"
	"github.com/residedb/reside/persist"
	"github.com/residedb/reside/replicate"
)

// What is here is for Reside's own packages, as the internal types in it show. It is no part
// of what programs need, and keeps working for those that have found it.

// Target is for Reside's own packages: how a handle reaches its engine, and the
// number of the database.
func Target(db DB) (command.Target, int) { return *db.target(), db.target().DB }

// At is for Reside's own packages: Target as a handle keeps it.
func At(db DB) *command.Target { return db.target() }

// Engine is for Reside's own packages: what the store is made of.
func Engine(s *Store) *engine.Engine { return s.eng }

// Fork is for Reside's own packages: an independent store with a copy of all data, on
// the given clock. It is kept in the places of d, which are empty, if there are any, and has
// no log until that is switched on. Values are shared until they are changed. O(keys).
func Fork(s *Store, clock Clock, d Durability) (*Store, error) {
	e := s.eng.Fork(clock)
	if d.Snapshots == nil && d.Log == nil {
		return newStore(e, nil, replicate.Backlog{}), nil
	}
	d.NoLog = true // it would have to begin with a snapshot
	return open(context.Background(), e, Options{Durability: d}, nil)
}

// Keeper is for Reside's own packages: what makes the store last, nil for nothing.
func Keeper(s *Store) *durable.Keeper {
	if s.keep == nil {
		return nil
	}
	return s.keep.keeper
}

// Relay is for Reside's own packages: the store's part in Redis's replication.
func Relay(s *Store) *repl.Relay { return s.relay }

// Far is for Reside's own packages: a store whose keys are on another server, and of which an engine may have
// copies. What is about the store as a whole meets another engine, which refuses it.
func Far(far command.Far, copies *engine.Engine, db int) *Store {
	e := engine.New(engine.Options{Stripes: 1, Databases: copies.Databases()})
	s := newStore(e, nil, replicate.Backlog{})
	e.Forbid(ErrRemote)
	s.at = &command.Target{Engine: copies, DB: db, Far: far}
	return s
}

// InMemory is for Reside's own packages: new places in memory, in which nothing is kept
// before somebody asks for it.
func InMemory(d Durability) Durability {
	d.Snapshots, d.Log, d.NoLog = new(persist.MemorySnapshots), new(persist.MemoryLog), true
	if d.Save == nil {
		d.Save = []SaveRule{}
	}
	return d
}

// Small is for Reside's own packages: the options of a fake's store. It is made in less time and
// memory, many goroutines would share it less well, and its keys are gone at their deadline.
func Small(o Options) Options {
	o.stripes, o.punctual = 4, true
	return o
}

// Expire is for Reside's own packages: Store.Expire of a key that was hashed.
func Expire(ctx context.Context, at command.Target, key engine.Key, d time.Duration, conds []When) (bool, error) {
	a := command.ExpireArgs{Key: key, Time: command.MillisOf(d)}
	a.When(conditions(conds))
	return command.Value(ctx, &at, command.PExpire, key, a)
}

// ExpireAt is for Reside's own packages: Store.ExpireAt of a key that was hashed.
func ExpireAt(ctx context.Context, at command.Target, key engine.Key, t time.Time, conds []When) (bool, error) {
	a := command.ExpireArgs{Key: key, Time: command.MillisAt(t)}
	a.When(conditions(conds))
	return command.Value(ctx, &at, command.PExpireAt, key, a)
}

// KeyOf is for Reside's own packages: a key of database 0 whose bytes are those
// of the string.
func KeyOf(key string) (k engine.Key) {
	k.B, k.Hash = Name(key)
	return k
}

// HashOf is for Reside's own packages: the hash of a key.
func HashOf(key string) uint64 { return engine.HashOf(unsafe.Slice(unsafe.StringData(key), len(key))) }

// Name is for Reside's own packages: the string's bytes and their hash.
func Name(key string) ([]byte, uint64) {
	b := unsafe.Slice(unsafe.StringData(key), len(key))
	return b, engine.HashOf(b)
}
