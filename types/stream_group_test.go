package types_test

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/persist"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

// groupOf creates a stream with the numbers 0 to n-1 and a consumer group that starts at its beginning.
func groupOf(t *testing.T, s *store.Store, n int) (types.Stream[int], types.Group[int]) {
	t.Helper()
	x := types.NewStream[int](s, "x")
	g := x.Group("g")
	created, err := g.Create(t.Context(), types.EntryID{})
	require.NoError(t, err)
	require.True(t, created)
	for i := range n {
		require.NoError(t, x.AddAs(t.Context(), types.EntryID{Ms: 1, Seq: uint64(i + 1)}, i))
	}
	return x, g
}

// receive returns the next n messages for consumer, and acknowledges those for which done returns true.
func receive(t *testing.T, g types.Group[int], consumer string, n int, done func(v int) bool) (got []int) {
	t.Helper()
	for m, err := range g.Messages(t.Context(), consumer) {
		require.NoError(t, err)
		got = append(got, m.V)
		if done(m.V) {
			ok, err := m.Ack(t.Context())
			require.NoError(t, err)
			require.True(t, ok)
		}
		if len(got) == n {
			break
		}
	}
	return got
}

func always(int) bool { return true }
func never(int) bool  { return false }
func even(v int) bool { return v%2 == 0 }

func TestGroup(t *testing.T) {
	s, ctx := newStore(t), t.Context()
	x, g := groupOf(t, s, 6)
	created, err := g.Create(ctx, types.LastID)
	require.NoError(t, err)
	require.False(t, created)
	require.Equal(t, []int{0, 1, 2, 3}, receive(t, g, "a", 4, even))
	require.Equal(t, []int{4}, receive(t, g, "b", 1, never))
	require.Equal(t, []int{1, 3, 5}, receive(t, g, "a", 3, never),
		"a consumer must receive its pending messages before new ones")

	all, err := g.Pending(ctx, types.EntryID{}, types.LastID, 0)
	require.NoError(t, err)
	require.Len(t, all, 4)
	require.Equal(t, types.EntryID{Ms: 1, Seq: 2}, all[0].ID)
	require.Equal(t, "a", all[0].Consumer)
	require.EqualValues(t, 2, all[0].Tries)
	n, err := g.Ack(ctx, all[0].ID, all[1].ID, types.EntryID{Ms: 9})
	require.NoError(t, err)
	require.EqualValues(t, 2, n)
	n, err = g.Ack(ctx)
	require.NoError(t, err)
	require.Zero(t, n)
	n, err = g.DeleteConsumer(ctx, "b")
	require.NoError(t, err)
	require.EqualValues(t, 1, n)

	require.NoError(t, g.Rewind(ctx, types.EntryID{Ms: 1, Seq: 4}))
	require.Equal(t, []int{4, 5}, receive(t, g, "c", 2, always))
	require.NoError(t, g.Rewind(ctx, types.LastID))
	_, err = x.Add(ctx, 6)
	require.NoError(t, err)
	require.Equal(t, []int{6}, receive(t, g, "c", 1, always))
	there, err := g.Delete(ctx)
	require.NoError(t, err)
	require.True(t, there)
	require.ErrorIs(t, g.Rewind(ctx, types.EntryID{}), store.ErrNoGroup)
	_, err = g.Pending(ctx, types.EntryID{}, types.LastID, 0)
	require.ErrorIs(t, err, store.ErrNoGroup)
}

func TestGroupContinuesAfterDecodeError(t *testing.T) {
	s, ctx := newStore(t), t.Context()
	x, g := groupOf(t, s, 3)
	_, err := types.NewStream[string](s, "x").Add(ctx, "no number")
	require.NoError(t, err)
	require.Equal(t, []int{0, 1}, receive(t, g, "a", 2, never))
	n, err := x.Remove(ctx, types.EntryID{Ms: 1, Seq: 2})
	require.NoError(t, err)
	require.EqualValues(t, 1, n)
	_, err = x.Add(ctx, 9)
	require.NoError(t, err)
	var got []int
	for m, err := range g.Messages(ctx, "a") {
		if errors.Is(err, types.ErrDecode) {
			m.V = -1
		} else {
			require.NoError(t, err)
		}
		ok, err := m.Ack(ctx)
		require.NoError(t, err)
		require.True(t, ok)
		if got = append(got, m.V); m.V == 9 {
			break
		}
	}
	require.Equal(t, []int{0, 2, -1, 9}, got)
	all, err := g.Pending(ctx, types.EntryID{}, types.LastID, 0)
	require.NoError(t, err)
	require.Empty(t, all)
}

// TestGroupInTransaction checks that an acknowledgment commits and rolls back with its transaction.
func TestGroupInTransaction(t *testing.T) {
	s := newStore(t)
	_, g := groupOf(t, s, 1)
	sum := types.NewCounter(s, "sum")
	for m, err := range g.Messages(t.Context(), "a") {
		require.NoError(t, err)
		work := func(fail error) error {
			return s.Update(t.Context(), func(ctx context.Context, tx *store.Tx) error {
				if _, err := sum.In(tx).Add(ctx, 5); err != nil {
					return err
				}
				ok, err := m.In(tx).Ack(ctx)
				require.NoError(t, err)
				require.True(t, ok)
				return fail
			})
		}
		require.ErrorIs(t, work(errNo), errNo)
		require.NoError(t, work(nil))
		ok, err := m.Ack(t.Context())
		require.NoError(t, err)
		require.False(t, ok)
		break
	}
	n, _, err := sum.Get(t.Context())
	require.NoError(t, err)
	require.EqualValues(t, 5, n)
	require.ErrorIs(t, s.Update(t.Context(), func(ctx context.Context, tx *store.Tx) error {
		for _, err := range g.In(tx).Messages(ctx, "a") {
			return err
		}
		return nil
	}), store.ErrEmpty)
}

// TestGroupRetry checks that other consumers claim a message after a minute of idleness, up to the delivery limit,
// unless its consumer calls Keep.
func TestGroupRetry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := store.New(store.Options{})
		defer func() { require.NoError(t, s.Close()) }()
		_, g := groupOf(t, s, 2)
		g = g.Retry(time.Minute, 3)
		for m, err := range g.Messages(t.Context(), "slow") {
			require.NoError(t, err)
			for range 10 {
				time.Sleep(50 * time.Second)
				ok, err := m.Keep(t.Context())
				require.NoError(t, err)
				require.True(t, ok)
			}
			began := time.Now()
			require.Equal(t, []int{1, 0, 1}, receive(t, g, "b", 3, never))
			require.GreaterOrEqual(t, time.Since(began), time.Minute)
			ok, err := m.Keep(t.Context())
			require.NoError(t, err)
			require.False(t, ok)
			ok, err = m.Ack(t.Context())
			require.NoError(t, err)
			require.False(t, ok)
			break
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		var got []int
		for m, err := range g.Messages(ctx, "c") {
			if err != nil {
				require.ErrorIs(t, err, context.DeadlineExceeded)
				break
			}
			got = append(got, m.V)
		}
		require.Equal(t, []int{0, 1}, got, "a message must not be delivered again after three tries")
		all, err := g.Pending(t.Context(), types.EntryID{}, types.LastID, 0)
		require.NoError(t, err)
		require.Len(t, all, 2)
		require.EqualValues(t, 3, all[1].Tries)
	})
}

// TestGroupLoopEnds checks that a blocked Messages loop gets an error when the group, the stream or the store goes
// away.
func TestGroupLoopEnds(t *testing.T) {
	for name, end := range map[string]struct {
		end  func(s *store.Store, g types.Group[int]) error
		want error
	}{
		"group": {func(_ *store.Store, g types.Group[int]) error { _, err := g.Delete(context.Background()); return err }, store.ErrNoGroup},
		"stream": {func(s *store.Store, _ types.Group[int]) error {
			_, err := s.Delete(context.Background(), "x")
			return err
		}, store.ErrNoGroup},
		"time": {func(s *store.Store, _ types.Group[int]) error {
			_, err := s.Expire(context.Background(), "x", time.Second)
			return err
		}, store.ErrNoGroup},
		"type": {func(s *store.Store, _ types.Group[int]) error {
			return types.NewString[string](s, "x").Set(context.Background(), "v")
		}, store.ErrWrongType},
		"store": {func(s *store.Store, _ types.Group[int]) error { return s.Close() }, store.ErrClosed},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := store.New(store.Options{})
				defer func() { _ = s.Close() }()
				_, g := groupOf(t, s, 0)
				ended := make(chan error, 1)
				go func() {
					for _, err := range g.Messages(context.Background(), "a") {
						ended <- err
					}
				}()
				synctest.Wait()
				require.NoError(t, end.end(s, g))
				require.ErrorIs(t, <-ended, end.want)
			})
		})
	}
}

// heldLog is a log whose Sync blocks while hold is set.
type heldLog struct {
	persist.MemoryLog
	hold atomic.Pointer[chan struct{}]
}

func (l *heldLog) Sync() error {
	if c := l.hold.Load(); c != nil {
		<-*c
	}
	return l.MemoryLog.Sync()
}

// TestGroupMessageWaitsForDurability checks that a message delivered just before the retry timer fires is yielded
// as soon as it is durable, and no earlier.
func TestGroupMessageWaitsForDurability(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := new(heldLog)
		s, err := store.OpenBackend(t.Context(), store.Options{Durability: store.Durability{Snapshots: new(persist.MemorySnapshots), Log: log, Sync: store.SyncAlways}})
		require.NoError(t, err)
		defer func() { require.NoError(t, s.Close()) }()
		x, g := groupOf(t, s, 0)
		yielded := make(chan int, 1)
		go func() {
			for m, err := range g.Retry(time.Minute, 3).Messages(t.Context(), "a") {
				assert.NoError(t, err)
				yielded <- m.V
				return
			}
		}()
		time.Sleep(59 * time.Second)
		disk := make(chan struct{})
		log.hold.Store(&disk)
		go func() { _, _ = x.Add(t.Context(), 7) }()
		time.Sleep(10 * time.Second)
		require.Empty(t, yielded)
		log.hold.Store(nil)
		close(disk)
		synctest.Wait()
		require.Equal(t, 7, <-yielded)
	})
}
