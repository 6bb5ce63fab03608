package table_test

import (
	"context"
	"fmt"
	"iter"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types/table"
)

// watch starts a loop over the changes of u in a bubble. The result waits for the loop, and returns its batches since
// the last call, as in "1:old>new 2:>new", and then its error.
func watch(t *testing.T, u *users) (take func() []string) {
	var mu sync.Mutex
	var batches []string
	go func() {
		for changes, err := range u.Changes(t.Context(), nil) {
			mu.Lock()
			batches = append(batches, describe(changes, err))
			mu.Unlock()
		}
	}()
	synctest.Wait()
	return func() []string {
		synctest.Wait()
		mu.Lock()
		defer mu.Unlock()
		taken := batches
		batches = nil
		return taken
	}
}

func describe(changes []table.Change[int64, User], err error) string {
	if err != nil {
		return err.Error()
	}
	name := func(u *User) string {
		if u == nil {
			return ""
		}
		return u.Name
	}
	var parts []string
	for _, c := range changes {
		parts = append(parts, fmt.Sprintf("%d:%s>%s", c.Key, name(c.Old), name(c.New)))
	}
	return strings.Join(parts, " ")
}

func TestChangesYieldsNetChangesOfCommits(t *testing.T) {
	bubble(t, store.Options{}, func(t *testing.T, s *store.Store) {
		ctx := t.Context()
		u := open(t, s)
		take := watch(t, u)
		fill(t, u, 2)
		require.Equal(t, []string{"1:>n0001", "2:>n0002"}, take())

		for _, result := range []error{errRollback, nil} {
			require.Equal(t, result, s.Update(ctx, func(ctx context.Context, tx *store.Tx) error {
				in := u.In(tx)
				require.NoError(t, in.Set(ctx, 2, User{Name: "a"}))
				require.NoError(t, errorOf(in.Remove(ctx, 1)))
				require.NoError(t, in.Set(ctx, 2, User{Name: "b"}))
				id, err := in.Add(ctx, user)
				require.NoError(t, err)
				require.NoError(t, errorOf(in.Remove(ctx, id)))
				require.Empty(t, take())
				return result
			}, u.Keys()...))
		}
		require.Equal(t, []string{"2:n0002>b 1:n0001>"}, take())

		open(t, s, byEmail)
		require.NoError(t, u.SetFor(ctx, 2, User{Name: "b"}, time.Minute))
		require.Empty(t, take(), "expected no change for a new index or a new TTL")
		require.Zero(t, s.Stats().TableHistory, "expected a watcher that has caught up to retain nothing")
		pass(time.Hour)
		require.Equal(t, []string{"2:b>"}, take())

		require.NoError(t, u.Drop(ctx))
		require.Contains(t, take()[0], `table "users": changes: the table has been replaced`)
	})
}

// A movableClock is a clock that can be set back, and whose timers do not fire during a test.
type movableClock struct{ offset atomic.Int64 }

func (c *movableClock) Now() time.Time { return time.Now().Add(time.Duration(c.offset.Load())) }

func (c *movableClock) AfterFunc(_ time.Duration, f func()) store.Timer {
	return time.AfterFunc(1000*time.Hour, f)
}

func TestChangesAgreesWithLoadOnExpiredRecords(t *testing.T) {
	clock := new(movableClock)
	bubble(t, store.Options{Clock: clock}, func(t *testing.T, s *store.Store) {
		ctx := t.Context()
		u := open(t, s)
		for id := range int64(2) {
			require.NoError(t, u.SetFor(ctx, id, user(id), time.Minute))
		}
		clock.offset.Store(int64(time.Hour))
		take := watch(t, u)
		require.NoError(t, u.Set(ctx, 0, user(0)))
		require.NoError(t, errorOf(u.Remove(ctx, 1)))
		require.Equal(t, []string{"0:>n0000"}, take())

		clock.offset.Store(0)
		require.NoError(t, u.SetFor(ctx, 2, user(2), time.Minute))
		require.NoError(t, errorOf(u.Remove(ctx, 2)))
		require.Equal(t, []string{"2:>n0002", "2:n0002>"}, take())
	})
}

func TestChangesStartsDuringUpdate(t *testing.T) {
	bubble(t, store.Options{}, func(t *testing.T, s *store.Store) {
		u := open(t, s)
		fill(t, u, 2)
		var take func() []string
		require.NoError(t, s.Update(t.Context(), func(ctx context.Context, tx *store.Tx) error {
			in := u.In(tx)
			for id := int64(1); id <= 4; id++ {
				require.NoError(t, in.Set(ctx, id, User{Name: "a"}))
			}
			require.NoError(t, errorOf(in.Remove(ctx, 2)))
			take = watch(t, u)
			return in.Set(ctx, 3, User{Name: "b"})
		}, u.Keys()...))
		require.Equal(t, []string{"1:n0001>a 2:n0002> 3:>b 4:>a"}, take())
	})
}

func TestChangesWaitsForFsync(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		u := open(t, openSlow(t))
		go func() { _ = u.Set(t.Context(), 1, user(1)) }()
		synctest.Wait()
		take := watch(t, u)
		require.Empty(t, take())
		pass(2 * fsyncTime)
		require.Equal(t, []string{"1:>n0001"}, take())
	})
}

func TestSlowWatcherFails(t *testing.T) {
	const budget = 256 << 10
	bubble(t, store.Options{MaxTableHistory: budget}, func(t *testing.T, s *store.Store) {
		u := open(t, s)
		prompt := watch(t, u)
		next, stop := iter.Pull2(u.Changes(t.Context(), func(*users) error { return u.Set(t.Context(), 0, user(0)) }))
		defer stop()
		changes, err, _ := next()
		require.Equal(t, "0:>n0000", describe(changes, err))

		for range 8 {
			rewrite(t, u, budget/8)
			require.NotContains(t, strings.Join(prompt(), ""), "table")
		}
		require.LessOrEqual(t, s.Stats().TableHistory, int64(budget))
		_, err, _ = next()
		require.ErrorIs(t, err, table.ErrHistoryLost)
		_, _, more := next()
		require.False(t, more)
	})
}

func TestChangesEnds(t *testing.T) {
	bubble(t, store.Options{}, func(t *testing.T, s *store.Store) {
		u := open(t, s)
		fill(t, u, 1)
		firstError := func(ctx context.Context, load func(*users) error) (err error) {
			for _, err = range u.Changes(ctx, load) {
				require.Error(t, err)
			}
			return err
		}
		require.Equal(t, errRollback, firstError(t.Context(), func(*users) error { return errRollback }))
		require.Panics(t, func() { _ = firstError(t.Context(), func(*users) error { panic("load") }) })

		var loaded *users
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		keep := func(snapshot *users) error {
			loaded = snapshot
			return nil
		}
		require.ErrorIs(t, firstError(ctx, keep), context.DeadlineExceeded)
		require.ErrorIs(t, errorOf(loaded.Len(t.Context())), store.ErrTxDone)

		rewrite(t, u, 10_000)
		require.Zero(t, s.Stats().TableHistory, "expected each loop to release its history")
		time.AfterFunc(time.Second, func() { _ = s.Close() })
		require.ErrorIs(t, firstError(t.Context(), nil), store.ErrClosed)
	})
}
