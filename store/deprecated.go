package store

import (
	"context"
	"time"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/durable"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/repl"
	"github.com/residedb/reside/persist"
	"github.com/residedb/reside/replicate"
)

// The functions in this file expose internal types. They remain exported because released versions had them.
// Reside's other packages call them only through package internal/bridge.

// Target returns the command.Target of db, which tells a typed handle where to run its commands, and the number of
// the selected database.
//
// Deprecated: It is for Reside's own packages, not for programs.
func Target(db DB) (command.Target, int) { return *db.target(), db.target().DB }

// At returns the command.Target of db, which tells a typed handle where to run its commands.
//
// Deprecated: It is for Reside's own packages, not for programs.
func At(db DB) *command.Target { return db.target() }

// Engine returns the store's engine.
//
// Deprecated: It is for Reside's own packages, not for programs.
func Engine(s *Store) *engine.Engine { return s.eng }

// Fork returns an independent copy of s that uses the given clock and the backends of d.
//
// Deprecated: It is for Reside's own packages, not for programs.
func Fork(s *Store, clock Clock, d Durability) (*Store, error) {
	e := s.eng.Fork(clock)
	if d.Snapshots == nil && d.Log == nil {
		return newStore(e, nil, replicate.Backlog{}), nil
	}
	d.NoLog = true // it would have to begin with a snapshot
	return open(context.Background(), e, Options{}, d.managerOptions(), nil)
}

// Keeper returns the store's persistence manager, or nil if the store is in memory only.
//
// Deprecated: It is for Reside's own packages, not for programs.
func Keeper(s *Store) *durable.Manager {
	if s.persistence == nil {
		return nil
	}
	return s.persistence.manager
}

// Relay returns the store's state in Redis's replication protocol.
//
// Deprecated: It is for Reside's own packages, not for programs.
func Relay(s *Store) *repl.Node { return s.repl }

// Far returns a store that sends its commands to a remote server through the client far, with database db selected.
// The engine named copies holds the near cache (the client-side cache).
//
// Deprecated: It is for Reside's own packages, not for programs.
func Far(far command.Remote, copies *engine.Engine, db int) *Store {
	e := engine.New(engine.Options{Stripes: 1, Databases: copies.Databases(), Clock: copies.Clock(), Log: copies.Log()})
	s := newStore(e, nil, replicate.Backlog{})
	e.Disable(ErrRemote)
	s.tgt = &command.Target{Engine: copies, DB: db, Remote: far}
	return s
}

// InMemory returns d with new in-memory backends and the log disabled.
//
// Deprecated: It is for Reside's own packages, not for programs.
func InMemory(d Durability) Durability {
	d.Snapshots = new(persist.MemorySnapshots)
	d.Log = new(persist.MemoryLog)
	d.NoLog = true
	if d.Save == nil {
		d.Save = []SaveRule{}
	}
	return d
}

// Small returns o adapted to a test fake: the store uses only four lock stripes, and deletes keys exactly at their
// expiration time.
//
// Deprecated: It is for Reside's own packages, not for programs.
func Small(o Options) Options {
	o.stripes = 4
	o.punctual = true
	return o
}

// Expire is like Store.Expire for a hashed key.
//
// Deprecated: It is for Reside's own packages, not for programs.
func Expire(ctx context.Context, at command.Target, key engine.Key, d time.Duration, conds []When) (bool, error) {
	return command.ExpireAfter(ctx, &at, key, d, conds)
}

// ExpireAt is like Store.ExpireAt for a hashed key.
//
// Deprecated: It is for Reside's own packages, not for programs.
func ExpireAt(ctx context.Context, at command.Target, key engine.Key, t time.Time, conds []When) (bool, error) {
	return command.ExpireAtTime(ctx, &at, key, t, conds)
}

// KeyOf returns key in the engine's form, which includes its hash, for database 0. The result aliases the bytes of
// key.
//
// Deprecated: It is for Reside's own packages, not for programs.
func KeyOf(key string) (k engine.Key) { return engine.StringKey(key) }

// HashOf returns the hash of a key.
//
// Deprecated: It is for Reside's own packages, not for programs.
func HashOf(key string) uint64 { return engine.HashString(key) }

// Name returns the bytes of a key, without copying, and their hash.
//
// Deprecated: It is for Reside's own packages, not for programs.
func Name(key string) ([]byte, uint64) {
	k := engine.StringKey(key)
	return k.B, k.Hash
}
