package types_test

import (
	"context"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/bridge"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

func errOf[T any](_ T, err error) error { return err }

// fastWrites returns a call of each method that has a write fast path. Called in order, each changes the store, and
// none deletes a collection.
func fastWrites(t *testing.T, s *store.Store) []func() error {
	ctx, ttl := context.Background(), types.SetOptions{Expiry: types.After(time.Hour)}
	str, counter := types.NewString[string](s, "string"), types.NewCounter(s, "counter")
	hash, set, zset := types.NewHash[string, int](s, "hash"), types.NewSet[int](s, "set"), types.NewZSet[int](s, "zset")
	queue, cached := types.NewList[string](s, "queue"), types.NewString[float64](s, "cached")
	for i := range 1000 { // the fast path needs another key in the stripe
		require.NoError(t, types.NewString[int](s, strconv.Itoa(i)).Set(ctx, i))
	}
	require.NoError(t, errOf(hash.Set(ctx, "first", 0)))
	require.NoError(t, errOf(set.Add(ctx, 0)))
	require.NoError(t, errOf(zset.Add(ctx, 0, 0)))
	require.NoError(t, errOf(queue.PushBack(ctx, "a", "b")))
	require.NoError(t, errOf(hash.Expire(ctx, time.Hour)))
	return []func() error{
		func() error { return str.Set(ctx, "value") },
		func() error { return errOf(str.Delete(ctx)) },
		func() error { return errOf(cached.SetWith(ctx, 1.5, ttl)) },
		func() error { return errOf(counter.Incr(ctx)) },
		func() error { return errOf(hash.Set(ctx, "field", 1)) },
		func() error { return errOf(hash.Add(ctx, "field", 1)) },
		func() error { return errOf(hash.Remove(ctx, "field")) },
		func() error { return errOf(set.Add(ctx, 1)) },
		func() error { return errOf(set.Remove(ctx, 1)) },
		func() error { return errOf(zset.Add(ctx, 1, 1)) },
		func() error { return errOf(zset.Incr(ctx, 1, 1)) },
		func() error { return errOf(zset.Remove(ctx, 1)) },
		func() error { return errOf(queue.PushBack(ctx, "c")) },
		func() error { _, _, err := queue.PopFront(ctx); return err },
	}
}

// lossyJournal is a Journal whose writes never become durable.
type lossyJournal struct {
	engine.Journal
	awaited engine.CommitPoint
}

func (j *lossyJournal) AwaitCommit(_ context.Context, m engine.CommitPoint) error {
	j.awaited = m
	return store.ErrNotDurable
}

// TestFastWritesAwaitTheLog checks that each write fast path logs one record, waits for it and reports a failure.
func TestFastWritesAwaitTheLog(t *testing.T) {
	s := newStore(t)
	writes, e := fastWrites(t, s), bridge.Engine(s)
	j := &lossyJournal{Journal: e.Tap(func(engine.Record) {})}
	position := e.Attach(j)
	for i, write := range writes {
		require.ErrorIs(t, write(), store.ErrNotDurable, "write %d", i)
		position++
		require.Equal(t, engine.CommitPoint{Position: position, Wrote: true}, j.awaited, "write %d", i)
	}
}

// TestUnselectedEventsDoNotAllocate checks that writes and transactions allocate no more with subscriptions for other
// events or other keys than without them.
func TestUnselectedEventsDoNotAllocate(t *testing.T) {
	ctx, s := t.Context(), newStore(t)
	writes, long := fastWrites(t, s), types.NewString[[]byte](s, "too long for the fast path")
	value := make([]byte, 5000)
	all := func() {
		for _, write := range writes {
			_ = write()
		}
		_ = long.Set(ctx, value)
	}
	all()
	bare := testing.AllocsPerRun(100, all)
	require.NoError(t, errOf(s.Events(ctx, "other:*")))
	require.NoError(t, errOf(s.EventsWith(ctx, "*", store.EventOptions{Names: []store.EventName{store.EventExpired}})))
	requireMaxAllocs(t, bare, all)
}

func TestTransactionAllocs(t *testing.T) {
	ctx, s := t.Context(), newStore(t)
	transfer := func(ctx context.Context, tx *store.Tx) error {
		_, _ = types.NewCounter(tx, "from").Decr(ctx)
		return errOf(types.NewCounter(tx, "to").Add(ctx, 1))
	}
	read := func(ctx context.Context, tx *store.Tx) error {
		_, _, _ = types.NewCounter(tx, "from").Get(ctx)
		_, _, err := types.NewCounter(tx, "to").Get(ctx)
		return err
	}
	require.NoError(t, s.Update(ctx, transfer, "from", "to"))
	requireMaxAllocs(t, 2, func() { _ = s.Update(ctx, transfer, "from", "to") })
	requireMaxAllocs(t, 2, func() { _ = s.View(ctx, read, "from", "to") })

	// The undo records of collections need no allocation either.
	edit := func(ctx context.Context, tx *store.Tx) error {
		_, _ = types.NewHash[string, string](tx, "hash").Set(ctx, "field", "value")
		_, _ = types.NewZSet[string](tx, "zset").Remove(ctx, "a")
		_, _ = types.NewZSet[string](tx, "zset").Add(ctx, "a", 1)
		_, _ = types.NewSet[string](tx, "set").Remove(ctx, "a")
		return errOf(types.NewSet[string](tx, "set").Add(ctx, "a"))
	}
	require.NoError(t, errOf(types.NewZSet[string](s, "zset").Add(ctx, "b", 1)))
	require.NoError(t, errOf(types.NewSet[string](s, "set").Add(ctx, "b")))
	require.NoError(t, s.Update(ctx, edit, "hash", "zset", "set"))
	requireMaxAllocs(t, 2, func() { _ = s.Update(ctx, edit, "hash", "zset", "set") })
}
