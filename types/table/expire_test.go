package table_test

import (
	"context"
	"runtime"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/replicate"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
	"github.com/residedb/reside/types/table"
)

// follow returns a follower with the current data of s. It hides expired records, but cannot reclaim them.
func follow(t *testing.T, s *store.Store) *store.Store {
	follower := newStore(t, store.Options{Follower: true})
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	go func() { _ = s.Replicate(ctx, follower.Follower(), replicate.Options{}) }()
	synctest.Wait()
	return follower
}

func TestExpiredRecordsAreInvisible(t *testing.T) {
	// Count reads a few expired records, and falls back to a scan if there are many.
	for _, expiring := range []int64{5, 2000} {
		bubble(t, store.Options{}, func(t *testing.T, s *store.Store) {
			u := open(t, s, byEmail, byTeam)
			for id := range expiring {
				require.NoError(t, u.SetFor(t.Context(), id, user(id), time.Minute))
			}
			require.NoError(t, u.Set(t.Context(), 9000, user(9000)))
			replica := open(t, follow(t, s), byEmail, byTeam)

			pass(time.Minute - time.Millisecond)
			require.Len(t, keys(t, replica, byEmail), int(expiring)+1)
			pass(time.Millisecond)
			for _, q := range []table.Query{replica.ByKey(), replica.ByKey().From(1), byEmail, byTeam.Prefix("t0")} {
				require.Equal(t, []int64{9000}, keys(t, replica, q))
				first, _, err := replica.First(t.Context(), q)
				require.NoError(t, err)
				require.EqualValues(t, 9000, first.Key)
			}
			_, found, err := replica.Get(t.Context(), 1)
			require.NoError(t, err)
			require.False(t, found)
		})
	}
}

func TestExpiredRecordsDoNotBlockWrites(t *testing.T) {
	bubble(t, store.Options{}, func(t *testing.T, s *store.Store) {
		u := open(t, s, byEmail)
		for id := range int64(5) {
			require.NoError(t, u.InsertFor(t.Context(), id, user(id), time.Millisecond))
		}
		pass(time.Millisecond)

		// The transaction keeps the background work out.
		require.NoError(t, s.Update(t.Context(), func(ctx context.Context, tx *store.Tx) error {
			in := u.In(tx)
			require.NoError(t, in.InsertMany(ctx, row{Key: 0, Value: user(1)}, row{Key: 1, Value: user(0)}))
			require.NoError(t, in.Insert(ctx, 9, user(2)))
			require.ErrorIs(t, in.Update(ctx, 3, func(*User) error { return nil }), store.ErrNoSuchKey)
			revived, err := in.Expire(ctx, 3, time.Hour)
			require.NoError(t, err)
			require.False(t, revived)
			existed, err := in.Remove(ctx, 4)
			require.False(t, existed)
			return err
		}, u.Keys()...))
		require.Equal(t, []int64{1, 0, 9}, keys(t, u, byEmail))
		require.Equal(t, []int64{0, 1, 9}, keys(t, u, u.ByKey()))
	})
}

func TestWritesKeepOrReplaceTheTTL(t *testing.T) {
	bubble(t, store.Options{}, func(t *testing.T, s *store.Store) {
		u := open(t, s, byEmail)
		requireTTL := func(want time.Duration) {
			t.Helper()
			got, ok, err := u.TTL(t.Context(), 1)
			require.NoError(t, err)
			require.Equal(t, want != 0, ok)
			require.Equal(t, want, got)
		}
		require.NoError(t, u.SetFor(t.Context(), 1, user(1), time.Minute))
		pass(time.Second)
		require.NoError(t, u.Update(t.Context(), 1, func(u *User) error { u.Email = "new"; return nil }))
		requireTTL(59 * time.Second)
		require.NoError(t, errorOf(u.Expire(t.Context(), 1, time.Hour)))
		requireTTL(time.Hour)
		require.NoError(t, u.Set(t.Context(), 1, user(1)))
		requireTTL(0)
		pass(2 * time.Hour)
		require.Equal(t, []int64{1}, keys(t, u, byEmail))
	})
}

func TestRecordDoesNotExpireDuringATransaction(t *testing.T) {
	bubble(t, store.Options{}, func(t *testing.T, s *store.Store) {
		u := open(t, s)
		require.NoError(t, s.Update(t.Context(), func(ctx context.Context, tx *store.Tx) error {
			require.NoError(t, u.In(tx).SetFor(ctx, 1, user(1), time.Second))
			time.Sleep(time.Minute)
			require.NoError(t, u.In(tx).Update(ctx, 1, func(*User) error { return nil }))
			ttl, ok, err := u.In(tx).TTL(ctx, 1)
			require.NoError(t, err)
			require.True(t, ok)
			require.Equal(t, time.Millisecond, ttl, "expected a positive TTL for a live record")
			return u.In(tx).SetFor(ctx, 2, user(2), time.Second)
		}, u.Keys()...))
		require.Equal(t, []int64{2}, keys(t, u, u.ByKey()), "each TTL must count from its call")
	})
}

func TestOpenTableReclaimsExpiredRecords(t *testing.T) {
	bubble(t, store.Options{}, func(t *testing.T, s *store.Store) {
		u := open(t, s, byEmail)
		require.NoError(t, u.SetFor(t.Context(), 0, user(0), time.Hour))
		for id := int64(1); id < 1000; id++ {
			require.NoError(t, u.SetFor(t.Context(), id, user(id), time.Minute))
		}
		pass(time.Minute)
		fields, _ := stored(t, s, u)
		require.EqualValues(t, 3, fields, "expected the schema, the counter and one record")
		pass(time.Hour)
		fields, members := stored(t, s, u)
		require.Equal(t, [2]int64{2, 1}, [2]int64{fields, members})
	})
}

func TestTimerDoesNotKeepATableAlive(t *testing.T) {
	bubble(t, store.Options{}, func(t *testing.T, s *store.Store) {
		require.NoError(t, open(t, s).SetFor(t.Context(), 1, user(1), time.Minute))
		runtime.GC()
		pass(time.Hour)
		records := types.NewHash[string, string](s, "reside:table:{users}:records")
		n, err := records.Len(t.Context())
		require.NoError(t, err)
		require.EqualValues(t, 2, n)

		_, members := stored(t, s, open(t, s))
		require.EqualValues(t, 1, members, "Open must reclaim the record before it returns")
	})
}

func TestCallsReclaimAfterAPromotion(t *testing.T) {
	for name, use := range map[string]func(ctx context.Context, u *users) error{
		"Get":   func(ctx context.Context, u *users) error { return errorOf2(u.Get(ctx, 0)) },
		"First": func(ctx context.Context, u *users) error { return errorOf2(u.First(ctx, byEmail)) },
		"Set":   func(ctx context.Context, u *users) error { return u.Set(ctx, 0, user(0)) },
	} {
		bubble(t, store.Options{}, func(t *testing.T, s *store.Store) {
			primary := open(t, s, byEmail)
			require.NoError(t, primary.Set(t.Context(), 0, user(0)))
			require.NoError(t, primary.SetFor(t.Context(), 1, user(1), time.Second))
			follower := follow(t, s)
			u := open(t, follower, byEmail)
			pass(time.Minute)

			require.NoError(t, follower.Promote(t.Context()))
			require.NoError(t, use(t.Context(), u), name)
			synctest.Wait()
			fields, _ := stored(t, follower, u)
			require.EqualValues(t, 3, fields, name)
		})
	}
}

func TestStoreFullOfExpiredRecordsAcceptsWrites(t *testing.T) {
	bubble(t, store.Options{MaxMemory: 1 << 20}, func(t *testing.T, s *store.Store) {
		u := open(t, s, byEmail)
		n := int64(0)
		for u.InsertFor(t.Context(), n, user(n), time.Millisecond) == nil {
			n++
		}
		pass(time.Millisecond) // before the background work starts
		require.NoError(t, u.Insert(t.Context(), n, user(n)))
	})
}

func TestReclaimingDoesNotHoldUpViews(t *testing.T) {
	bubble(t, store.Options{}, func(t *testing.T, s *store.Store) {
		u := open(t, s)
		require.NoError(t, u.SetFor(t.Context(), 1, user(1), time.Millisecond))
		pass(time.Millisecond)
		count := func(ctx context.Context, tx *store.Tx) error { return errorOf(u.In(tx).Len(ctx)) }
		require.NoError(t, s.View(t.Context(), func(ctx context.Context, tx *store.Tx) error {
			require.NoError(t, count(ctx, tx))
			pass(time.Second)
			outside, cancel := context.WithTimeout(t.Context(), time.Hour)
			defer cancel()
			return s.View(outside, count, u.Keys()...)
		}, u.Keys()...))
	})
}
