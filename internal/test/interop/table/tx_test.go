package table

import (
	"context"
	"errors"
	"slices"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/remote"
	"github.com/residedb/reside/types"
	"github.com/residedb/reside/types/queue"
	"github.com/residedb/reside/types/table"
)

func TestTransactionDoesNotDownloadTable(t *testing.T) {
	eachServer(t, func(t *testing.T, addr string) {
		const n = 5000 // each key has over 300 KB
		var m meter
		s := connect(t, remote.Options{Dial: m.dial, MaxTxKeySize: 8 << 10}, addr)
		users := filledUsers(t, s, n)
		type runner func(context.Context, store.TxFunc, ...string) error
		requireFewBytes := func(name string, run runner, f func(context.Context, *userTable)) {
			trips, bytes := m.measure(func() {
				require.NoError(t, run(t.Context(), func(ctx context.Context, tx *store.Tx) error {
					f(ctx, users.In(tx))
					return nil
				}, users.Keys()...))
			})
			t.Logf("%s: %d round trips, %d bytes", name, trips, bytes)
			require.Less(t, bytes, int64(60_000), name)
		}

		moved := userRow{Key: 7, Value: user{Email: "moved", Team: "team8"}}
		check := func(ctx context.Context, users *userTable) {
			require.EqualValues(t, n-3, must(users.Len(ctx)))
			require.EqualValues(t, n/10-2, must(users.Count(ctx, byTeam.Equal("team7"))))
			require.Equal(t, moved, found(users.First(ctx, byTeam.Equal("team8"))))
			require.Equal(t, moved, found(users.First(ctx, byEmail.Equal("moved"))))
			require.Equal(t, newUsers(27, 27), must(collect(ctx, users, byTeam.Equal("team7").Limit(1))))
			require.Equal(t, newUsers(n+1, n+1), must(collect(ctx, users, byEmail.Below("moved").Reverse().Limit(1))))
			require.Positive(t, found(users.TTL(ctx, 7)))
		}
		requireFewBytes("Update", s.Update, func(ctx context.Context, users *userTable) {
			require.NoError(t, users.SetFor(ctx, moved.Key, moved.Value, longTTL))
			require.ErrorIs(t, users.Insert(ctx, -1, moved.Value), table.ErrDuplicate)
			require.True(t, must(users.Remove(ctx, 17)))
			require.EqualValues(t, 3, must(users.RemoveRange(ctx, users.ByKey().To(3))))
			require.EqualValues(t, n+1, must(users.Add(ctx, newUser)))
			check(ctx, users)
		})
		requireFewBytes("View", s.View, check)
		check(t.Context(), users)

		requireFewBytes("one Insert", s.Update, func(ctx context.Context, users *userTable) {
			require.NoError(t, users.Insert(ctx, -1, newUser(-1)))
		})
		requireFewBytes("Drop", s.Update, func(ctx context.Context, users *userTable) {
			require.NoError(t, users.Drop(ctx))
			require.NoError(t, users.InsertMany(ctx, newUsers(1, 10)...))
		})
		requireUsers(t, users, 10)
	})
}

func TestTransactionWithHandleAndJob(t *testing.T) {
	eachServer(t, func(t *testing.T, addr string) {
		const n = 500
		ctx := t.Context()
		s := connect(t, remote.Options{MaxTxKeySize: 8 << 10}, addr)
		users := filledUsers(t, s, n)
		mail := queue.New[int64](s, "mail", queue.Options{})
		signUp := func(result error) error {
			return s.Update(ctx, func(ctx context.Context, tx *store.Tx) error {
				// A rollback does not return a generated key, which the check of the rows would notice.
				id := int64(n + 1)
				require.NoError(t, users.In(tx).Insert(ctx, id, newUser(id)))
				must(types.NewList[int64](tx, "signups").PushBack(ctx, id))
				must(mail.In(tx).Add(ctx, id))
				return result
			})
		}
		requireSignUps := func(want int64) {
			requireUsers(t, users, n+want)
			require.Equal(t, want, must(types.NewList[int64](s, "signups").Len(ctx)))
			require.EqualValues(t, want, must(mail.Stats(ctx)).Ready)
		}

		require.ErrorIs(t, signUp(errRollback), errRollback)
		requireSignUps(0)
		require.NoError(t, signUp(nil))
		requireSignUps(1)
	})
}

func TestTransactionRunsAgainAfterConflict(t *testing.T) {
	eachServer(t, func(t *testing.T, addr string) {
		s := connect(t, remote.Options{MaxTxKeySize: 8 << 10}, addr)
		users := filledUsers(t, s, 500)
		other := openUsers(t, connect(t, remote.Options{}, addr), byEmail, byTeam)
		attempts := 0
		err := s.Update(t.Context(), func(ctx context.Context, tx *store.Tx) error {
			attempts++
			err := users.In(tx).Insert(ctx, -1, newUser(501))
			if attempts == 1 {
				require.NoError(t, other.Insert(t.Context(), 501, newUser(501)))
			}
			return err
		}, users.Keys()...)
		require.ErrorIs(t, err, table.ErrDuplicate)
		requireUsers(t, users, 501)
	})
}

func TestTransactionConflictsOnlyWithWhatItHasRead(t *testing.T) {
	eachServer(t, func(t *testing.T, addr string) {
		s := connect(t, remote.Options{}, addr)

		// A long transaction conflicts with any write, so both tables are opened before there is something to check.
		other := openUsers(t, connect(t, remote.Options{}, addr), byEmail, byTeam)
		users := filledUsers(t, s, 2000)
		must(other.Add(t.Context(), newUser))

		type calls func(ctx context.Context, users *userTable) error
		add := func(ctx context.Context, users *userTable) error { return errOf(users.Add(ctx, newUser)) }
		visiting := func(id int64) calls {
			return func(ctx context.Context, users *userTable) error { return users.Update(ctx, id, visit) }
		}
		reading := func(q table.Query) calls {
			return func(ctx context.Context, users *userTable) error { return errOf(collect(ctx, users, q)) }
		}
		count := func(ctx context.Context, users *userTable) error { return errOf(users.Len(ctx)) }
		for name, c := range map[string]struct {
			inside, outside calls
			attempts        int
		}{
			"both add":                   {add, add, 1},
			"other record":               {visiting(1), visiting(2), 1},
			"same record":                {visiting(1), visiting(1), 2},
			"record beside a range":      {reading(byEmail.Limit(5)), visiting(6), 1},
			"record in a range":          {reading(byEmail.Limit(5)), visiting(5), 2},
			"new record in a range":      {reading(byEmail.Reverse().Limit(5)), add, 2},
			"count":                      {count, add, 2},
			"record beside a long range": {reading(users.ByKey().To(1900)), visiting(2000), 2},
			"record early in a long one": {reading(users.ByKey().To(1900)), visiting(1), 2},
		} {
			for _, writes := range []bool{false, true} {
				attempts := 0
				require.NoError(t, s.Update(t.Context(), func(ctx context.Context, tx *store.Tx) error {
					attempts++
					err := c.inside(ctx, users.In(tx))
					if writes && err == nil {
						err = users.In(tx).Update(ctx, 1950, visit)
					}
					if attempts == 1 {
						require.NoError(t, c.outside(t.Context(), other), name)
					}
					return err
				}, users.Keys()...), name)
				require.Equal(t, c.attempts, attempts, name)
			}
		}
		require.Equal(t, 8, found(users.Get(t.Context(), 1)).Visits, "no update may be lost")
	})
}

func TestTransactionBesideWriterWithoutIndex(t *testing.T) {
	eachServer(t, func(t *testing.T, addr string) {
		s := connect(t, remote.Options{}, addr)
		users := filledUsers(t, s, 10)
		old := openUsers(t, connect(t, remote.Options{}, addr))
		last := int64(10)
		addPending := func() {
			last++
			require.NoError(t, old.Insert(t.Context(), last, newUser(last)))
		}
		insert := func(id int64, u user) (attempts int, err error) {
			err = s.Update(t.Context(), func(ctx context.Context, tx *store.Tx) error {
				attempts++
				require.LessOrEqual(t, attempts, 2, "unrelated pending records must not cause conflicts")
				defer addPending()
				return users.In(tx).Insert(ctx, id, u)
			})
			return attempts, err
		}

		// The first insertion finds no pending record, and the others find one.
		require.Equal(t, 1, must(insert(-1, newUser(-1))))
		require.Equal(t, 1, must(insert(-2, newUser(-2))))
		require.ErrorIs(t, errOf(insert(-3, newUser(last))), table.ErrDuplicate)

		// A record that the transaction itself has left pending counts too.
		err := s.Update(t.Context(), func(ctx context.Context, tx *store.Tx) error {
			require.NoError(t, old.In(tx).Insert(ctx, -4, newUser(-4)))
			return users.In(tx).Insert(ctx, -5, newUser(-4))
		})
		require.ErrorIs(t, err, table.ErrDuplicate)

		// A query must conflict, because the server cannot tell whether a pending record is in its range.
		users = openUsers(t, s, byEmail, byTeam)
		next := byEmail.Equal(newUser(last + 1).Email)
		var counts []int64
		require.NoError(t, s.View(t.Context(), func(ctx context.Context, tx *store.Tx) error {
			n, err := users.In(tx).Count(ctx, next)
			counts = append(counts, n)
			if len(counts) == 1 {
				addPending()
			}
			return err
		}))
		require.EqualValues(t, 1, counts[len(counts)-1])
	})
}

// TestAddInWatchingTransaction checks that a transaction does not conflict with its own generated key.
func TestAddInWatchingTransaction(t *testing.T) {
	eachServer(t, func(t *testing.T, addr string) {
		s := connect(t, remote.Options{}, addr)
		users := filledUsers(t, s, 2000)
		attempts := 0
		add := func(ctx context.Context, tx *store.Tx) error {
			attempts++
			require.LessOrEqual(t, attempts, 2)
			return errOf(users.In(tx).Add(ctx, newUser))
		}
		require.NoError(t, s.Update(t.Context(), func(ctx context.Context, tx *store.Tx) error {
			must(collect(ctx, users.In(tx), byEmail))
			return add(ctx, tx)
		}))

		watch := must(s.Watch(t.Context(), users.Keys()...))
		defer watch.Close()
		require.NoError(t, watch.Update(t.Context(), add))
		requireUsers(t, users, 2002)
	})
}

func TestTransactionCannotMixTableAndKeys(t *testing.T) {
	eachServer(t, func(t *testing.T, addr string) {
		s := connect(t, remote.Options{}, addr)
		users := filledUsers(t, s, 10)
		err := s.Update(t.Context(), func(ctx context.Context, tx *store.Tx) error {
			must(tx.Delete(ctx, users.Keys()...))
			return users.In(tx).Set(ctx, 1, newUser(1))
		})
		require.ErrorIs(t, err, store.ErrRemote)
		requireUsers(t, users, 10)
	})
}

func TestConcurrentFirstAddsStayNearTheGreatestKey(t *testing.T) {
	eachServer(t, func(t *testing.T, addr string) {
		const n, adders = 1000, 32
		users := filledUsers(t, connect(t, remote.Options{}, addr), n)
		ids := make([]int64, adders)
		errs := make([]error, adders)
		var wg sync.WaitGroup
		for i := range ids {
			wg.Go(func() { ids[i], errs[i] = users.Add(t.Context(), newUser) })
		}
		wg.Wait()
		require.NoError(t, errors.Join(errs...))
		require.Greater(t, slices.Min(ids), int64(n))
		require.LessOrEqual(t, slices.Max(ids), int64(n+2*adders))
	})
}
