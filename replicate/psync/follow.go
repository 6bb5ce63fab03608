package psync

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/residedb/reside/internal/bridge"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/engine/runner"
	"github.com/residedb/reside/internal/repl"
	"github.com/residedb/reside/internal/repl/replica"
	"github.com/residedb/reside/replicate"
	"github.com/residedb/reside/store"
)

// Link errors. Use errors.Is to test for them.
var (
	// ErrRefused is returned when the server rejects the credentials, or does not permit the user to replicate.
	ErrRefused = replica.ErrRefused
	// ErrCircle means that the server is itself a replica of this store, directly or indirectly.
	ErrCircle = replica.ErrCircle
	// ErrProtocol means that the server sent data that violates the Redis replication protocol.
	ErrProtocol = replica.ErrProtocol
)

// A CommandError describes a command from the server that the store cannot apply. The data stays as it was before
// that command until a full sync replaces it. Status.Err holds the error meanwhile.
type CommandError struct {
	Name   string // the command, such as "CF.ADD"
	Key    string // in a partial copy, the key that depends on keys outside it; "*" for a whole database
	Offset int64  // offset in the server's stream
	Err    error  // the cause; store.ErrKeyNotReplicated if Key is set
}

// Error returns the command's name, its offset and the cause. It never includes values.
func (e *CommandError) Error() string { return (*replica.CommandError)(e).Error() }

// Unwrap returns e.Err.
func (e *CommandError) Unwrap() error { return e.Err }

// publicError returns err, an error of a link, in a form that matches *CommandError if a command caused it.
func publicError(err error) error {
	var command *replica.CommandError
	if !errors.As(err, &command) {
		return err
	}
	if err == error(command) {
		return (*CommandError)(command)
	}
	return linkError{err, (*CommandError)(command)}
}

// A linkError is an error of a link that has a CommandError among its causes. It is used as a value, so that two
// conversions of one error are equal.
type linkError struct {
	err     error
	command *CommandError
}

func (e linkError) Error() string   { return e.err.Error() }
func (e linkError) Unwrap() []error { return []error{e.command, e.err} }

// Follow makes s a replica of a server, and keeps it up to date until ctx is done. It reconnects automatically. The
// store must have been created with store.Options.Follower; to make a primary follow a server, use [Demote].
//
// Follow returns:
//
//   - ctx.Err(), when ctx is done
//   - replicate.ErrNotFollower, if the store is not a follower or has been promoted
//   - replicate.ErrSuperseded, if another link has taken over the store
//   - store.ErrReadOnly, if the store was opened read-only
//   - store.ErrClosed, if the store is closed
//   - [ErrRefused], if the server denies access
//   - store.ErrDB, if the server uses a database that the store does not have
//   - an error of package rdb, or persist.ErrVersion, if the server's snapshot is not supported; see Options.Skip
//
// If a command led to one of the last two, the error also wraps a *CommandError. All other errors are reported to
// Options.Changed and cause a reconnect.
//
// Redis: REPLICAOF
func Follow(ctx context.Context, s *store.Store, o Options) error {
	e := bridge.Engine(s)
	if err := cmp.Or(ctx.Err(), o.check(e.Databases())); err != nil {
		return err
	}
	if e.Frozen() {
		return engine.ErrFrozen
	}
	var link *repl.Link
	_, err := runner.Run(ctx, e, runner.AllKeys|runner.ReadOnly, nil, func(tx *engine.Tx) error {
		if !e.Replica() {
			return replicate.ErrNotFollower
		}
		part := repl.Part{Databases: slices.Clone(o.Databases), Patterns: slices.Clone(o.Patterns), Skip: o.Skip}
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
	return cmp.Or(ctx.Err(), publicError(err))
}

// Start runs [Follow] in the background, and waits until s has completed its first sync. Before that, reads of a new
// copy fail with store.ErrNotSynced. A copy that resumes from its directory may still have changes to catch up on.
//
// ctx limits only this wait. Once Start has returned nil, the link lasts until the store is closed or promoted, or
// another link takes over. If the link is given up later, the store logs the cause, and [StatusOf] reports it.
//
// If Start fails, the link has ended. The error is that of Follow or, if ctx is done, wraps that of ctx and the reason
// why the last connection failed.
func Start(ctx context.Context, s *store.Store, o Options) error {
	if err := ctx.Err(); err != nil {
		return err
	}

	synced := make(chan struct{})
	markSynced := sync.OnceFunc(func() { close(synced) })
	var lastFailure error // read only after the link has ended
	changed := o.Changed
	o.Changed = func(st Status) {
		if st.Phase == Connecting && st.Err != nil {
			lastFailure = st.Err
		}
		if changed != nil {
			changed(st)
		}
		if st.Phase == Following {
			markSynced()
		}
	}

	linkCtx, stop := context.WithCancel(context.WithoutCancel(ctx))
	ended := make(chan error, 1)
	go func() {
		defer stop()
		ended <- bridge.Engine(s).Contain("replication", func() error { return Follow(linkCtx, s, o) })
	}()

	select {
	case <-synced:
		return nil
	case err := <-ended:
		return err
	case <-ctx.Done():
	}
	stop()
	<-ended // the error only reports the stop
	if lastFailure != nil {
		return fmt.Errorf("%w; the last attempt to sync failed: %w", ctx.Err(), lastFailure)
	}
	return ctx.Err()
}

// Confirm accepts a store's data as correct, even if its replicas have writes that it has lost. A store that
// returns store.ErrBehind for that reason serves reads and writes again, and its replicas lose those writes. The
// check for lost writes stays off until the store is closed. A store with a directory remembers across restarts
// that it has given those writes up.
//
// On a replica, Confirm also allows the next full sync even if the data that it replaces cannot be backed up.
//
// Redis: REPLCONF GUARD CLEAR, which only Reside has
func Confirm(s *store.Store) { bridge.Replication(s).Confirm() }
