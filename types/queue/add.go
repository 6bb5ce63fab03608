package queue

import (
	"context"
	"fmt"
	"time"

	"github.com/residedb/reside/internal/bridge"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

// Add adds a job that is ready immediately, and returns its ID. O(log n).
//
// On a remote store, Add repeats its request once if the reply is lost. If that fails too, the job may or may not
// have been added: Add returns its ID with an error that matches remote.ErrUnknown.
func (q *Queue[T]) Add(ctx context.Context, v T) (id string, err error) { return q.AddAfter(ctx, v, 0) }

// AddAfter is like Add, but the job is not due until delay has elapsed. A negative delay is treated as zero.
func (q *Queue[T]) AddAfter(ctx context.Context, v T, delay time.Duration) (id string, err error) {
	id, payload, err := q.prepare(v)
	if err == nil {
		_, err = runIdempotent(ctx, q.store, addScript, q.keys[:waitingKey+1], id, payload, millis(delay))
	}
	return id, q.wrap("add", err)
}

// prepare returns the ID and the encoded value of a new job.
func (q *Queue[T]) prepare(v T) (id string, payload []byte, err error) {
	if payload, err = q.codec.Append(nil, v); err != nil {
		return "", nil, ensureIs(err, types.ErrEncode)
	}
	return newID(q.eng.Clock().Now()), payload, nil
}

// A Tx adds jobs to a queue inside a transaction.
type Tx[T any] struct {
	q  *Queue[T]
	tx store.DB
}

// In returns a handle that adds jobs inside the transaction tx, so that they exist only if the transaction commits.
//
// On a remote store the transaction is optimistic. It is rerun if another client adds, claims or finishes a job
// of this queue meanwhile, so on a very busy queue it can fail with [store.ErrChanged]. On a cluster, the
// transaction's other keys need the queue's name as their hash tag.
func (q *Queue[T]) In(tx *store.Tx) Tx[T] { return Tx[T]{q, tx.Select(bridge.Target(q.store).DB)} }

// Add is like [Queue.Add].
func (t Tx[T]) Add(ctx context.Context, v T) (id string, err error) { return t.AddAfter(ctx, v, 0) }

// AddAfter is like [Queue.AddAfter].
func (t Tx[T]) AddAfter(ctx context.Context, v T, delay time.Duration) (id string, err error) {
	id, payload, err := t.q.prepare(v)
	if err == nil {
		err = t.add(ctx, id, payload, delay)
	}
	return id, t.q.wrap("add", err)
}

// add makes the same changes as addScript. It uses handles, because a script in a remote transaction would download
// the whole queue.
func (t Tx[T]) add(ctx context.Context, id string, payload []byte, delay time.Duration) error {
	s, keys := t.q.store, t.q.keys
	waiting := types.NewZSet[string](s, keys[waitingKey]).In(t.tx)
	// A remote transaction learns the server's time when it first reads a key.
	if _, err := waiting.Len(ctx); err != nil {
		return err
	}
	now, err := nowScript.Run(ctx, t.tx, nil)
	if err != nil {
		return err
	}
	record := fmt.Appendf(nil, "%d %s", now, payload)
	if _, err = types.NewHash[string, []byte](s, keys[jobsKey]).In(t.tx).Set(ctx, id, record); err != nil {
		return err
	}
	if _, err = waiting.Add(ctx, id, float64(now+millis(delay))); err != nil {
		return err
	}
	rank, _, err := waiting.Rank(ctx, id)
	if err == nil && rank == 0 {
		_, err = types.NewTopic[string](s, keys[waitingKey]).In(t.tx).Publish(ctx, "")
	}
	return err
}
