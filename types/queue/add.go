package queue

import (
	"context"
	"errors"
	"strconv"
	"time"

	"github.com/residedb/reside/internal/bridge"
	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

// Add adds a job that is ready immediately, and returns its ID. O(1).
//
// On a remote store, Add repeats its request once if the reply is lost, so the job may be added twice, with the same
// ID. If the second request fails too, the job may or may not have been added: Add returns its ID with an error that
// matches remote.ErrUnknown. With any other error the ID is empty.
func (q *Queue[T]) Add(ctx context.Context, v T) (id string, err error) {
	return q.add(ctx, q.store, v, 0)
}

// AddAfter is like Add, but the job is not due until delay has elapsed. A negative delay is treated as zero.
// O(log n).
func (q *Queue[T]) AddAfter(ctx context.Context, v T, delay time.Duration) (id string, err error) {
	return q.add(ctx, q.store, v, delay)
}

// A Tx adds jobs to a queue inside a transaction.
type Tx[T any] struct {
	q  *Queue[T]
	tx store.DB
}

// In returns a handle that adds jobs inside the transaction tx, so that they exist only if the transaction commits.
// Add them last in a slow transaction, because from then on the queue's other users wait for it.
//
// On a remote store the transaction is optimistic. It is rerun if another client adds or claims a job of this
// queue meanwhile, so on a very busy queue it can fail with [store.ErrChanged]. On a cluster, the transaction's
// other keys need the queue's name as their hash tag.
func (q *Queue[T]) In(tx *store.Tx) Tx[T] { return Tx[T]{q, tx.Select(bridge.Target(q.store).DB)} }

// Add is like [Queue.Add].
func (t Tx[T]) Add(ctx context.Context, v T) (id string, err error) { return t.q.add(ctx, t.tx, v, 0) }

// AddAfter is like [Queue.AddAfter].
func (t Tx[T]) AddAfter(ctx context.Context, v T, delay time.Duration) (id string, err error) {
	return t.q.add(ctx, t.tx, v, delay)
}

// add adds a job through db, which is the queue's store or a transaction on it.
func (q *Queue[T]) add(ctx context.Context, db store.DB, v T, delay time.Duration) (id string, err error) {
	payload, err := q.codec.Append(nil, v)
	if err != nil {
		return "", q.wrap("add", ensureIs(err, types.ErrEncode))
	}
	id, ms := newID(q.eng.Clock().Now()), millis(delay)
	switch at := bridge.Target(db); {
	case at.Remote == nil || at.Tx != nil:
		err = q.addDirectly(ctx, db, id, payload, ms)
	case ms == 0:
		_, err = runRepeatable(ctx, q.store, addScript, q.keys[:readyKey+1], id, payload)
	default:
		_, err = runRepeatable(ctx, q.store, addAfterScript, q.keys, id, payload, ms)
	}
	switch {
	case err == nil || errors.Is(err, command.ErrUnknown):
		return id, q.wrap("add", err)
	case errors.Is(err, store.ErrInTx): // its advice to use In applies here
		return "", q.annotate("add", err)
	}
	return "", q.wrap("add", err)
}

// addDirectly makes the same change as addScript or addAfterScript, with handles. Remote transactions need it, because
// there a script would download the whole queue. It is also several times faster in the process.
func (q *Queue[T]) addDirectly(ctx context.Context, db store.DB, id string, payload []byte, delay int64) error {
	at, ready := bridge.Target(db), types.NewList[[]byte](db, q.keys[readyKey])
	if at.Remote != nil { // a remote transaction learns the server's time when it first reads a key
		if _, err := ready.Len(ctx); err != nil {
			return err
		}
	}
	now := at.Engine.WallMillis()
	record := append(make([]byte, 0, len(id)+len(payload)+20), id...)
	record = strconv.AppendInt(append(record, " 0 "...), now, 10)
	record = append(append(record, ' '), payload...)

	if delay == 0 {
		if n, err := ready.PushBack(ctx, record); err != nil || n > 1 {
			return err
		}
	} else {
		scheduled := types.NewZSet[[]byte](db, q.keys[scheduledKey])
		if _, err := scheduled.Add(ctx, record, float64(now+delay)); err != nil {
			return err
		}
		if rank, _, _ := scheduled.Rank(ctx, record); rank > 0 {
			return nil
		}
	}
	// The job has been added. If the message cannot be sent, the next poll finds it.
	_, _ = types.NewTopic[string](db, q.keys[readyKey]).Publish(context.WithoutCancel(ctx), "")
	return nil
}
