package types_test

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

// consume runs Messages until the test ends, and returns a channel of the messages. It must be called in a bubble.
func consume(t *testing.T, g types.Group[int], consumer string) <-chan types.Message[int] {
	got := make(chan types.Message[int], 100)
	go func() {
		for m, err := range g.Messages(t.Context(), consumer) {
			if t.Context().Err() == nil && assert.NoError(t, err) {
				got <- m
			}
		}
	}()
	synctest.Wait()
	return got
}

func nextMessage(t *testing.T, g types.Group[int], consumer string) types.Message[int] {
	t.Helper()
	for m, err := range g.Messages(t.Context(), consumer) {
		require.NoError(t, err)
		return m
	}
	panic("Messages has ended without an error")
}

// returns makes a check that a call has returned want and no error.
func returns[T any](t *testing.T, want T) func(T, error) {
	return func(got T, err error) {
		t.Helper()
		require.NoError(t, err)
		require.Equal(t, want, got)
	}
}

func TestZeroMessageIsNotPending(t *testing.T) {
	s := newStore(t)
	check := func(ctx context.Context, m types.Message[int]) {
		returns(t, false)(m.Ack(ctx))
		returns(t, false)(m.Keep(ctx))
		returns(t, false)(m.Release(ctx))
	}
	for m, err := range types.NewStream[int](s, "x").Group("missing").Messages(t.Context(), "a") {
		require.ErrorIs(t, err, store.ErrNoGroup)
		check(t.Context(), m)
		require.NoError(t, s.Update(t.Context(), func(ctx context.Context, tx *store.Tx) error {
			check(ctx, m.In(tx))
			return nil
		}))
	}
}

func TestRewindWakesConsumers(t *testing.T) {
	for name, rewind := range map[string]func(context.Context, types.Group[int]) error{
		"Rewind": func(ctx context.Context, g types.Group[int]) error { return g.Rewind(ctx, types.EntryID{}) },
		"Delete and Create": func(ctx context.Context, g types.Group[int]) error {
			_, _ = g.Delete(ctx)
			return errorOf(g.Create(ctx, types.EntryID{}))
		},
		"DeleteConsumer and Rewind": func(ctx context.Context, g types.Group[int]) error {
			_, _ = g.DeleteConsumer(ctx, "a")
			return g.Rewind(ctx, types.EntryID{})
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newStore(t)
				_, g := groupOf(t, s, 2)
				require.NoError(t, g.Rewind(t.Context(), types.LastID))
				got := consume(t, g, "a")
				require.Empty(t, got)
				require.NoError(t, s.Update(t.Context(), func(ctx context.Context, tx *store.Tx) error { return rewind(ctx, g.In(tx)) }))
				synctest.Wait()
				require.Len(t, got, 2)
			})
		})
	}
}

func TestIdleConsumersWriteNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, err := store.Open(t.TempDir(), store.Options{})
		require.NoError(t, err)
		t.Cleanup(func() { require.NoError(t, s.Close()) })
		x, g := groupOf(t, s, 0)
		for i := range 3 {
			consume(t, g.Retry(time.Second, 1), fmt.Sprint(i))
		}
		before := s.Position()
		require.NoError(t, errorOf(x.Add(t.Context(), 1)))
		time.Sleep(time.Minute + time.Millisecond)
		require.Equal(t, before+2, s.Position(), "expected two commits: the entry and its delivery")
		consumers, err := g.Consumers(t.Context())
		require.NoError(t, err)
		require.Len(t, consumers, 3)
		for _, c := range consumers {
			require.Less(t, c.Idle, 3*time.Second, "expected the consumers to search in turn")
		}
	})
}

// TestDeliveryKeepsIdleTimeOfOtherConsumers names a deviation. Redis retries every blocked consumer for each entry, which
// resets their idle times. That would make the cost of an entry grow with the number of consumers.
func TestDeliveryKeepsIdleTimeOfOtherConsumers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x, g := groupOf(t, newStore(t), 0)
		for i := range 3 {
			consume(t, g, fmt.Sprint(i))
		}
		time.Sleep(time.Minute)
		require.NoError(t, errorOf(x.Add(t.Context(), 1)))
		synctest.Wait()
		returns(t, []types.Consumer{{Name: "0", Pending: 1}, {Name: "1"}, {Name: "2", Idle: time.Minute}})(g.Consumers(t.Context()))
	})
}

func TestReleaseWakesConsumer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, ctx := newStore(t), t.Context()
		_, g := groupOf(t, s, 1)
		m := nextMessage(t, g, "")
		got := consume(t, g, "b")
		require.ErrorIs(t, s.Update(ctx, func(ctx context.Context, tx *store.Tx) error {
			returns(t, true)(m.In(tx).Release(ctx))
			return errNo
		}), errNo)
		synctest.Wait()
		require.Empty(t, got)

		returns(t, true)(m.Release(ctx))
		synctest.Wait()
		require.Len(t, got, 1)
		again := <-got
		require.Equal(t, m.Entry, again.Entry)
		require.EqualValues(t, 2, again.Tries)
		returns(t, false)(m.Release(ctx))
		returns(t, false)(m.Ack(ctx))
		returns(t, []types.Consumer{{Name: ""}, {Name: "b", Pending: 1}})(g.Consumers(ctx))
	})
}

func TestReleaseKeepsDeliveryLimit(t *testing.T) {
	s, ctx := newStore(t), t.Context()
	_, g := groupOf(t, s, 2)
	var got []string
	for m, err := range g.Retry(time.Hour, 3).Messages(ctx, "a") {
		require.NoError(t, err)
		released, err := m.Release(ctx)
		require.NoError(t, err)
		if got = append(got, fmt.Sprint(m.V, m.Tries, released)); m.V == 1 {
			break
		}
	}
	require.Equal(t, []string{"0 1 true", "0 2 true", "0 3 false", "1 1 true"}, got)
}

func TestReleaseOfDeletedEntry(t *testing.T) {
	s, ctx := newStore(t), t.Context()
	x, g := groupOf(t, s, 2)
	m := nextMessage(t, g, "a")
	returns(t, true)(m.Release(ctx))
	returns[int64](t, 1)(x.Remove(ctx, m.ID))
	require.Equal(t, 1, nextMessage(t, g, "b").V)
}

func TestMessageCountsEveryDelivery(t *testing.T) {
	c := newClock()
	_, g := groupOf(t, openStore(t, store.Options{Clock: c}), 1)
	require.EqualValues(t, 1, nextMessage(t, g, "a").Tries)
	require.EqualValues(t, 2, nextMessage(t, g, "a").Tries)
	c.advance(time.Minute)
	require.EqualValues(t, 3, nextMessage(t, g.Retry(time.Minute, 0), "b").Tries)
}

func TestReservedConsumerName(t *testing.T) {
	_, g := groupOf(t, newStore(t), 1)
	var errs []error
	for _, err := range g.Messages(t.Context(), "reside:released") {
		errs = append(errs, err)
		require.ErrorIs(t, err, store.ErrOptions)
	}
	require.Len(t, errs, 1)
}

func TestGroupInfoOfMissingGroup(t *testing.T) {
	s, ctx := newStore(t), t.Context()
	x, _ := groupOf(t, s, 1)
	for _, g := range []types.Group[int]{x.Group("missing"), types.NewStream[int](s, "missing").Group("g")} {
		require.ErrorIs(t, errorOf(g.Lag(ctx)), store.ErrNoGroup)
		require.ErrorIs(t, errorOf(g.Consumers(ctx)), store.ErrNoGroup)
	}
}

func TestLagCountsRemainingEntries(t *testing.T) {
	s, ctx, r := newStore(t), t.Context(), rand.New(rand.NewPCG(testenv.Seed(t), 0))
	x, g := groupOf(t, s, 500)
	id := func() types.EntryID { return types.EntryID{Ms: 1, Seq: r.Uint64N(510)} }
	for i := range int64(100) {
		after := id()
		require.NoError(t, g.Rewind(ctx, after))
		require.NoError(t, errorOf(x.Remove(ctx, id())))
		require.NoError(t, errorOf(x.Trim(ctx, 495-5*i)))
		all, err := x.Range(ctx, types.EntryID{}, types.LastID, 0)
		require.NoError(t, err)
		all = slices.DeleteFunc(all, func(e types.Entry[int]) bool { return e.ID.Seq <= after.Seq })
		returns(t, int64(len(all)))(g.Lag(ctx))
	}
}

func TestTrimAcknowledged(t *testing.T) {
	s, ctx := newStore(t), t.Context()
	x, g := groupOf(t, s, 6)
	trims := func(n int64) { t.Helper(); returns(t, n)(x.TrimAcknowledged(ctx)) }
	slow := x.Group("slow")
	returns(t, true)(slow.Create(ctx, types.EntryID{}))
	receive(t, g, "a", 6, func(v int) bool { return v != 3 })
	trims(0)
	receive(t, slow, "a", 2, always)
	trims(2)
	returns(t, true)(slow.Delete(ctx))
	trims(1)
	returns(t, true)(nextMessage(t, g, "a").Release(ctx))
	trims(0)
	receive(t, g, "a", 1, always)
	trims(3)
	require.NoError(t, x.AddAs(ctx, types.LastID, 6))
	receive(t, g, "a", 1, always)
	trims(1)

	x = types.NewStream[int](s, "without groups")
	trims(0)
	require.NoError(t, errorOf(x.Add(ctx, 1)))
	trims(0)
}

func TestDeliveryLimitIsLoggedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log bytes.Buffer
		s := store.New(store.Options{Logger: slog.New(slog.NewTextHandler(&log, nil))})
		t.Cleanup(func() { require.NoError(t, s.Close()) })
		stream := types.NewStream[int](s, "s")
		_, err := stream.Add(t.Context(), 1)
		require.NoError(t, err)
		g := stream.Group("g").Retry(time.Second, 2)
		_, err = g.Create(t.Context(), types.EntryID{})
		require.NoError(t, err)
		got := consume(t, g, "ada")
		time.Sleep(time.Minute)
		synctest.Wait()
		require.Len(t, got, 2)
		require.Equal(t, 1, strings.Count(log.String(), "delivery limit"))
	})
}
