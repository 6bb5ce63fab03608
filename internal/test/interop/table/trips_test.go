package table

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/redistest"
	"github.com/residedb/reside/store/remote"
	"github.com/residedb/reside/types/table"
)

// meteredUsers opens the table on a store of its own, which has connected and has loaded all scripts.
func meteredUsers(t *testing.T, addr string) (*userTable, *meter) {
	m := new(meter)
	users := openUsers(t, connect(t, remote.Options{Dial: m.dial}, addr), byEmail, byTeam)
	require.NoError(t, users.Set(t.Context(), 0, newUser(0)))
	require.True(t, must(users.Remove(t.Context(), 0)))
	return users, m
}

func TestRoundTrips(t *testing.T) {
	eachServer(t, func(t *testing.T, addr string) {
		ctx := t.Context()
		users, m := meteredUsers(t, addr)
		require.NoError(t, users.InsertMany(ctx, newUsers(1, 1500)...))
		require.NoError(t, users.SetFor(ctx, 1500, newUser(1500), longTTL))
		addUser := func() error { return errOf(users.Add(ctx, newUser)) }
		require.NoError(t, addUser()) // the first call looks for the greatest key
		changeEmail := func(u *user) error {
			u.Email = "changed"
			return nil
		}
		rejected := func(err error) error {
			require.ErrorIs(t, err, table.ErrDuplicate)
			return nil
		}
		var cursor string
		nextPage := func() (err error) {
			_, cursor, err = users.Page(ctx, byTeam.Reverse().After(cursor))
			return err
		}

		for _, c := range []struct {
			name  string
			trips int64
			call  func() error
		}{
			{"Insert", 1, func() error { return users.Insert(ctx, -1, newUser(-1)) }},
			{"InsertMany", 1, func() error { return users.InsertMany(ctx, newUsers(-900, -100)...) }},
			{"InsertFor", 2, func() error { return users.InsertFor(ctx, -2, newUser(-2), longTTL) }},
			{"Insert of a used key", 1, func() error { return rejected(users.Insert(ctx, 1, newUser(-3))) }},
			{"Insert of a used value", 1, func() error { return rejected(users.Insert(ctx, -3, newUser(1))) }},
			{"Set of a new key", 1, func() error { return users.Set(ctx, -4, newUser(-4)) }},
			{"Set", 2, func() error { return users.Set(ctx, 1, user{Email: newUser(1).Email}) }},
			{"Set of a new value", 2, func() error { return users.Set(ctx, 2, newUser(-5)) }},
			{"SetFor", 2, func() error { return users.SetFor(ctx, 3, newUser(3), longTTL) }},
			{"SetFor of a new value", 2, func() error { return users.SetFor(ctx, 3, newUser(-6), longTTL) }},
			{"Add", 2, addUser},
			{"Update", 2, func() error { return users.Update(ctx, 4, visit) }},
			{"Update of a value, with a TTL", 2, func() error { return users.Update(ctx, 3, changeEmail) }},
			{"Expire", 2, func() error { return errOf(users.Expire(ctx, 5, longTTL)) }},
			{"Remove", 2, func() error { return errOf(users.Remove(ctx, 5)) }},
			{"RemoveRange", 2, func() error { return errOf(users.RemoveRange(ctx, byTeam.Equal("team6"))) }},
			{"Get", 1, func() error { return errOf2(users.Get(ctx, 3)) }},
			{"TTL", 1, func() error { return errOf2(users.TTL(ctx, 3)) }},
			{"First", 1, func() error { return errOf2(users.First(ctx, byEmail.Equal("changed"))) }},
			{"Count", 1, func() error { return errOf(users.Count(ctx, byTeam.Equal("team7"))) }},
			{"Len", 1, func() error { return errOf(users.Len(ctx)) }},
			{"Page", 1, nextPage},
			{"Page after a cursor", 1, nextPage},
			{"Page of 1000", 1, func() error { return errOf2(users.Page(ctx, users.ByKey().Limit(1000))) }},
			{"Page at an offset", 3, func() error { return errOf2(users.Page(ctx, byTeam.Offset(1000))) }},
			{"Upsert of a new key", 2, func() error { return users.Upsert(ctx, -7, func(*user, bool) error { return nil }) }},
			{"Drop", 1, func() error { return users.Drop(ctx) }},
			{"Insert that creates the table", 2, func() error { return users.Insert(ctx, 1, newUser(1)) }},
		} {
			trips, _ := m.measure(func() { require.NoError(t, c.call(), c.name) })
			if trips != c.trips {
				t.Errorf("%s takes %d round trips, want %d", c.name, trips, c.trips)
			}
		}
	})
}

// numWriters is the number of concurrent clients.
const numWriters = 4

// concurrently calls work in a goroutine for each of numWriters clients.
func concurrently(
	t *testing.T, addr string, work func(ctx context.Context, writer int64, users *userTable, m *meter) error,
) {
	var calls []func() error
	for writer := range int64(numWriters) {
		users, m := meteredUsers(t, addr)
		calls = append(calls, func() error { return work(t.Context(), writer, users, m) })
	}
	var group errgroup.Group
	for _, call := range calls {
		group.Go(call)
	}
	require.NoError(t, group.Wait())
}

func TestWritersOfDifferentRecordsDoNotConflict(t *testing.T) {
	eachServer(t, func(t *testing.T, addr string) {
		first, _ := meteredUsers(t, addr)
		must(first.Add(t.Context(), newUser))
		concurrently(t, addr, func(ctx context.Context, writer int64, users *userTable, m *meter) (err error) {
			// The writers' keys and emails are neighbors in the sorted set.
			for id := -1 - writer; id > testenv.Long[int64](-2000, -100) && err == nil; id -= numWriters {
				for i, call := range []func() error{
					func() error { return users.InsertFor(ctx, id, newUser(id), longTTL) },
					func() error { return users.Update(ctx, id, visit) },
					func() error { return users.Set(ctx, id, newUser(id-1e5)) },
					func() error { return errOf(users.Expire(ctx, id, longTTL)) },
					func() error { return errOf(users.Add(ctx, newUser)) },
					func() error { return errOf(users.Remove(ctx, id)) },
				} {
					if trips, _ := m.measure(func() { err = errors.Join(err, call()) }); trips > 2 {
						t.Errorf("call %d takes %d round trips", i, trips)
					}
				}
			}
			return err
		})
	})
}

func TestConcurrentUpdatesLoseNothing(t *testing.T) {
	eachServer(t, func(t *testing.T, addr string) {
		rounds := testenv.Long(1000, 50)
		users := filledUsers(t, connect(t, remote.Options{}, addr), 1)
		concurrently(t, addr, func(ctx context.Context, _ int64, users *userTable, _ *meter) (err error) {
			for i := 0; i < rounds && err == nil; i++ {
				err = users.Update(ctx, 1, visit)
			}
			return err
		})
		require.Equal(t, numWriters*rounds, found(users.Get(t.Context(), 1)).Visits)
	})
}

func TestConcurrentInsertsAdmitOneValue(t *testing.T) {
	eachServer(t, func(t *testing.T, addr string) {
		rounds := testenv.Long[int64](1000, 50)
		admitted := make([]atomic.Int64, rounds)
		concurrently(t, addr, func(ctx context.Context, writer int64, users *userTable, _ *meter) error {
			for round := range rounds {
				err := users.Insert(ctx, round*numWriters+writer, newUser(round))
				if err == nil {
					admitted[round].Add(1)
				} else if !errors.Is(err, table.ErrDuplicate) {
					return err
				}
			}
			return nil
		})
		for round := range admitted {
			require.EqualValues(t, 1, admitted[round].Load(), "round %d", round)
		}
		users := openUsers(t, connect(t, remote.Options{}, addr), byEmail)
		require.Equal(t, rounds, must(users.Count(t.Context(), byEmail)))
	})
}

// The server checks the time again when it writes, because the client has only an earlier reading.
func TestRecordExpiresDuringUpdate(t *testing.T) {
	t.Parallel()
	clock := redistest.NewClock(time.Time{})
	server := redistest.New(t, redistest.Options{Store: store.Options{Clock: clock}})
	users := openUsers(t, connect(t, remote.Options{Dial: server.Dial}, server.Addr()))
	require.NoError(t, users.SetFor(t.Context(), 1, newUser(1), time.Minute))
	err := users.Update(t.Context(), 1, func(u *user) error {
		clock.Advance(time.Minute)
		return visit(u)
	})
	require.ErrorIs(t, err, store.ErrNoSuchKey)
}
