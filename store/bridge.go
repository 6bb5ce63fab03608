package store

import (
	"cmp"
	"context"
	"time"

	"github.com/residedb/reside/internal/base/asynclog"
	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/durable"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/repl"
	"github.com/residedb/reside/persist"
	"github.com/residedb/reside/replicate"
)

// The functions in this file expose internal types. They are exported under the deprecated names in legacy.go.
// Reside's other packages call them only through package internal/bridge.

// targetAndDB returns the command.Target of db, which tells a typed handle where to run its commands, and the number of
// the selected database.
func targetAndDB(db DB) (command.Target, int) { return *db.target(), db.target().DB }

// targetOf returns the command.Target of db, which tells a typed handle where to run its commands.
func targetOf(db DB) *command.Target { return db.target() }

// engineOf returns the store's engine.
func engineOf(s *Store) *engine.Engine { return s.eng }

// fork returns an independent copy of s that uses the given clock and the backends of d.
func fork(s *Store, clock Clock, d Durability) (*Store, error) {
	e := s.eng.Fork(engine.AdaptClock(clock))
	if d.Snapshots == nil && d.Log == nil {
		return newStore(e, nil, replicate.Backlog{}), nil
	}
	d.NoLog = true // it would have to begin with a snapshot
	return open(context.Background(), e, Options{}, d.managerOptions(), nil)
}

// managerOf returns the store's persistence manager, or nil if the store is in memory only.
func managerOf(s *Store) *durable.Manager {
	if s.persistence == nil {
		return nil
	}
	return s.persistence.manager
}

// replicationOf returns the store's state in Redis's replication protocol.
func replicationOf(s *Store) *repl.Node { return s.repl }

// newRemote returns a store that sends its commands to a remote server through the client far, with database db
// selected. The engine named copies holds the near cache (the client-side cache).
func newRemote(far command.Remote, copies *engine.Engine, db int) *Store {
	e := engine.New(engine.Options{Stripes: 1, Databases: copies.Databases(), Clock: copies.Clock(), Log: copies.Log()})
	s := newStore(e, nil, replicate.Backlog{})
	e.Disable(ErrRemote)
	s.tgt = &command.Target{Engine: copies, DB: db, Remote: far}
	s.enableReclaim()
	return s
}

// withMemoryBackends returns d with new in-memory backends and the log disabled.
func withMemoryBackends(d Durability) Durability {
	d.Snapshots = new(persist.MemorySnapshots)
	d.Log = new(persist.MemoryLog)
	d.NoLog = true
	if d.Save == nil {
		d.Save = []SaveRule{}
	}
	return d
}

// fakeOptions returns o adapted to a test fake: the store uses only four lock stripes, and has no default log.
func fakeOptions(o Options) Options {
	o.stripes = 4
	o.Logger = cmp.Or(o.Logger, asynclog.PanicsOnly)
	return o
}

// expireHashed is like Store.Expire for a hashed key.
func expireHashed(ctx context.Context, at command.Target, key engine.Key, d time.Duration, conds []When) (bool, error) {
	return command.ExpireAfter(ctx, &at, key, d, conds)
}

// expireHashedAt is like Store.ExpireAt for a hashed key.
func expireHashedAt(ctx context.Context, at command.Target, key engine.Key, t time.Time, conds []When) (bool, error) {
	return command.ExpireAtTime(ctx, &at, key, t, conds)
}

// bytesAndHash returns the bytes of a key, without copying, and their hash.
func bytesAndHash(key string) ([]byte, uint64) {
	k := engine.StringKey(key)
	return k.B, k.Hash
}
