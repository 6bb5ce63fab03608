package queue

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/residedb/reside/internal/base/tracing"
	"github.com/residedb/reside/internal/bridge"
	"github.com/residedb/reside/internal/bridge/evictable"
	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/arg"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/engine/protected"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

// This file implements the checks that precede the use of a queue. The errors of those that Options.Accept turns off
// match store.ErrOptions.

const acceptNewPrefix = "new-prefix"

// accepted is the parsed form of Options.Accept.
type accepted struct {
	eviction, newPrefix bool
	err                 error
}

func parseAccept(words string) (a accepted) {
	for word := range strings.FieldsSeq(strings.ReplaceAll(words, ",", " ")) {
		switch word {
		case evictable.Accept:
			a.eviction = true
		case acceptNewPrefix:
			a.newPrefix = true
		default:
			a.err = fmt.Errorf("%w: Accept has the word %.100q, but allows only %q and %q",
				store.ErrOptions, word, evictable.Accept, acceptNewPrefix)
		}
	}
	return a
}

// checkAdd returns an error if a job that is added through db could be lost.
func (q *queue) checkAdd(ctx context.Context, db store.DB) error {
	if err := q.checkData(ctx, db); err != nil {
		return err
	}
	if q.accepted.eviction {
		return nil
	}
	return evictable.Check(ctx, bridge.Target(q.store), q.keys[readyKey])
}

func (q *queue) needsPrefixCheck() bool { return q.opts.Prefix != "" && !q.accepted.newPrefix }

// checkData returns an error if q may lack jobs that the program expects it to have. db is the queue's store or a
// transaction on it.
func (q *queue) checkData(ctx context.Context, db store.DB) error {
	if q.accepted.err != nil {
		return q.accepted.err
	}
	if q.checked.Load() {
		return nil
	}

	// A remote transaction would watch the keys, which may be in another slot. One in this process may have reserved
	// them, so there the check must be a part of it.
	at := bridge.Target(db)
	if at.Remote != nil && at.Tx != nil {
		at = bridge.Target(q.store)
		ctx = q.client.WithoutTx(ctx)
	}
	if err := q.checkWhole(ctx, at); err != nil {
		return err
	}
	if err := q.checkPrefix(ctx, at); err != nil {
		return err
	}
	q.checked.Store(true)
	return nil
}

// checkWhole returns an error if the database is half copied. One answer serves all queues, because a program may
// create a queue for each request.
func (q *queue) checkWhole(ctx context.Context, at *command.Target) error {
	if q.handles.CopyChecks.Passed(at.DB) {
		return nil
	}
	if err := bridge.CheckWhole(tracing.Background(ctx), at, q.keys[readyKey]); err != nil {
		return err
	}
	q.handles.CopyChecks.Pass(at.DB)
	return nil
}

// checkPrefix returns an error if q has a prefix and no keys, while the queue with the same name and no prefix has
// jobs, as in a program that has just added the option.
func (q *queue) checkPrefix(ctx context.Context, at *command.Target) error {
	if !q.needsPrefixCheck() || q.counts().PrefixChecked.Load() {
		return nil
	}
	strands, err := q.strandsJobs(ctx, at)

	// The program cannot have used a queue that it cannot read.
	var refusal arg.Error
	isDenied := errors.As(err, &refusal) && refusal.Code == "NOPERM"
	if err != nil && !isDenied && !errors.Is(err, engine.ErrKeyNotReplicated) {
		return err
	}
	if strands {
		return fmt.Errorf("%w: the queue is new, but the one with the same name and no prefix has jobs or dead letters; "+
			"empty that one first, or rename its keys with reside convert --prefix or remote.CopyOptions.Prefixes, "+
			"or, if it has workers of its own, add %q to Options.Accept", store.ErrOptions, acceptNewPrefix)
	}
	q.counts().PrefixChecked.Store(true)
	return nil
}

// strandsJobs reports whether q has no keys, while the queue with the same name and no prefix has jobs.
func (q *queue) strandsJobs(ctx context.Context, at *command.Target) (bool, error) {
	isUsed, err := anyExists(ctx, at, q.keys)
	if isUsed || err != nil {
		return false, err
	}
	keys := protected.Queue.Names("", protected.Tag(q.name))
	keys = []string{keys[readyKey], keys[scheduledKey], keys[runningKey], keys[deadKey]}
	allowed, err := bridge.MayRead(ctx, at, q.keys[readyKey], keys)
	if !allowed {
		return false, err
	}
	return anyExists(ctx, at, keys)
}

func anyExists(ctx context.Context, at *command.Target, names []string) (bool, error) {
	keys := make([]engine.Key, len(names))
	for i, name := range names {
		keys[i] = engine.StringKey(name).In(at.DB)
	}
	n, err := command.ValueKeys(ctx, at, command.Exists, keys, command.KeysArgs{Keys: keys})
	return n > 0, err
}

// startedField is the field of the state key that distinguishes a drained queue with a prefix from a new one.
const startedField = "started"

// awaitDataCheck runs checkData for Run, until the store answers or ctx is done.
func (q *queue) awaitDataCheck(ctx context.Context) error {
	timer := alarm{clock: q.eng.Clock(), rang: make(chan struct{}, 1)}
	defer timer.stop()
	callCtx := command.WithRetryLimit(ctx, func(d time.Duration) bool { return d > retryLimit })
	for failures := 1; ; failures++ {
		err := q.checkData(callCtx, q.store)
		if err == nil {
			break
		}
		if errors.Is(err, store.ErrOptions) || errors.Is(err, bridge.ErrUnfinishedCopy) || errors.Is(err, store.ErrClosed) {
			return err
		}
		if ctx.Err() != nil {
			return nil
		}
		q.reportStore(opUpdateJobs, err)
		timer.set(timer.clock.Now().Add(backoff(failures, firstRetryDelay, pollInterval)))
		select {
		case <-timer.rang:
		case <-ctx.Done():
		case <-q.eng.Done():
		}
	}

	// A failure must not keep the workers from draining a full store. The next Run tries again.
	if q.needsPrefixCheck() {
		_, _ = types.NewHash[string, string](q.store, q.keys[stateKey]).Set(callCtx, startedField, "")
	}
	return nil
}
