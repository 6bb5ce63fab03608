package psync

import (
	"cmp"
	"context"
	"slices"

	"github.com/residedb/reside/internal/bridge"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/engine/runner"
	"github.com/residedb/reside/internal/repl"
	"github.com/residedb/reside/internal/repl/replica"
	"github.com/residedb/reside/replicate"
	"github.com/residedb/reside/store"
)

// Errors of links. Test for them with errors.Is.
var (
	// ErrRefused: the server lets nobody follow it with such a name and password.
	ErrRefused = replica.ErrRefused
	// ErrCircle: what the server sends comes from the store itself.
	ErrCircle = replica.ErrCircle
	// ErrProtocol: what the server sends is not Redis's protocol.
	ErrProtocol = replica.ErrProtocol
)

// A CommandError names a command of the server's that the copy cannot apply. The content stays as it was before that
// command until a full sync replaces it. Status.Err holds the error meanwhile.
//
//	Name   string   // as "JSON.SET"
//	Key    string   // of a part, which the command fills from keys outside it; "*" for a whole database
//	Offset int64    // in the server's stream
//	Err    error    // why not; store.ErrKeyNotReplicated where there is a Key
//
// Error() says all that and nothing of values; Unwrap() is Err.
type CommandError = replica.CommandError

// Follow makes a store, which was made with Options.Follower, a copy of a server, and keeps it one until ctx
// ends: it connects again when it is cut off. It returns the error of ctx, replicate.ErrNotFollower if the store is none
// or has been promoted, replicate.ErrSuperseded if another link fills it, store.ErrClosed, ErrRefused, store.ErrDB,
// or package rdb's error for a snapshot that this library cannot read. If a command led to one of the last two, the error
// also wraps a *CommandError. Options.Changed receives all other errors. To make a primary follow a server, use Demote.
//
// Redis: REPLICAOF
func Follow(ctx context.Context, s *store.Store, o Options) error {
	e := bridge.Engine(s)
	if err := cmp.Or(ctx.Err(), o.check(e.Databases())); err != nil {
		return err
	}
	var link *repl.Link
	_, err := runner.Run(ctx, e, runner.AllKeys, nil, func(tx *engine.Tx) error {
		if !e.Replica() {
			return replicate.ErrNotFollower
		}
		part := repl.Part{Databases: slices.Clone(o.Databases), Patterns: slices.Clone(o.Patterns)}
		link = bridge.Replication(s).FollowAs(ctx, tx, o.Address, part, repl.Copying)
		return nil
	})
	if err != nil {
		return err
	}
	up := o.replicaOptions()
	if o.Changed != nil {
		up.Changed = func() { o.Changed(StatusOf(s)) }
	}
	err = replica.Run(link, up)
	return cmp.Or(ctx.Err(), err)
}

// Confirm accepts a store's data as correct, whatever its replicas have. A store that returns store.ErrBehind serves
// reads and writes again, and its replicas lose the data that it lacks. The guard stays off until the store is closed.
// A store with a directory remembers that it has given that data up.
// On a replica, Confirm also allows the next full sync if the data that it replaces cannot be backed up.
//
// Redis: REPLCONF GUARD CLEAR, which only Reside has
func Confirm(s *store.Store) { bridge.Replication(s).Confirm() }
