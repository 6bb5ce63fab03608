package table_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/base/asynclog"
	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
	"github.com/residedb/reside/types/table"
)

// largeTable is a number of records of which Open checks only a sample.
const largeTable = 3000

// lowerEmail has the name of byEmail, but another function.
var lowerEmail = table.NewIndex("email", func(u User) string { return strings.ToLower(u.Email) }).Unique()

// fillWithCapital stores n users, of which only the one with the given key tells lowerEmail from byEmail.
func fillWithCapital(t *testing.T, s *store.Store, n, key int64, others ...table.Indexer[User]) *users {
	t.Helper()
	u := open(t, s, append(others, byEmail)...)
	fill(t, u, n)
	changed := user(key)
	changed.Email = strings.ToUpper(changed.Email)
	require.NoError(t, u.Set(t.Context(), key, changed))
	return u
}

// countChecked opens the table with an index like byEmail, and returns the number of records that it has seen once the
// background work has ended.
func countChecked(t *testing.T, s *store.Store) int64 {
	t.Helper()
	var calls atomic.Int64
	open(t, s, countingEmail(&calls, 0))
	synctest.Wait()
	return calls.Load()
}

// countingEmail returns an index like byEmail that counts its calls, each of which takes the given time.
//
//go:noinline
func countingEmail(calls *atomic.Int64, duration time.Duration) *table.Index[string, User] {
	return table.NewIndex("email", func(u User) string {
		time.Sleep(duration) // in a bubble
		calls.Add(1)
		return u.Email
	}).Unique()
}

func TestOpenChecksEveryEntryOfASmallTable(t *testing.T) {
	testenv.Sequential(t)
	for _, key := range []int64{17, 500, 984} {
		s := newStore(t, store.Options{})
		fillWithCapital(t, s, 1000, key)
		before := digest(t, s)
		err := errorOf(table.Open[int64](t.Context(), s, "users", lowerEmail, byTeam))
		require.ErrorIs(t, err, table.ErrSchema)
		require.ErrorContains(t, err, `index "email"`)
		open(t, s, byEmail)
		require.Equal(t, before, digest(t, s))
	}
}

func TestOpenChecksLargeRecordsOnce(t *testing.T) {
	testenv.Sequential(t)
	bubble(t, store.Options{}, func(t *testing.T, s *store.Store) {
		const n = 400
		u := open(t, s, byEmail)
		for id := range int64(n) {
			large := user(id)
			large.Name = strings.Repeat("x", 64<<10)
			if id == n-50 {
				large.Email = strings.ToUpper(large.Email)
			}
			require.NoError(t, u.Set(t.Context(), id, large))
		}
		require.Greater(t, countChecked(t, s), int64(n))
		require.Less(t, countChecked(t, s), int64(n/2))
		require.ErrorIs(t, errorOf(table.Open[int64](t.Context(), s, "users", lowerEmail)), table.ErrSchema)
	})
}

func TestChangedFunctionOfALargeTableDisablesItsIndex(t *testing.T) {
	testenv.Sequential(t)
	log := new(logBuffer)
	bubble(t, store.Options{Logger: slog.New(slog.NewTextHandler(log, nil))}, func(t *testing.T, s *store.Store) {
		ctx := t.Context()
		old := fillWithCapital(t, s, largeTable, 2000, byTeam)
		open(t, s, byTeam, byEmail) // a finished check does not count for another function
		synctest.Wait()
		before := digest(t, s)

		// The second process must find the mismatch too.
		var u *users
		for range 2 {
			u = open(t, s, byTeam, lowerEmail)
			synctest.Wait()
			for _, err := range []error{
				errorOf2(u.First(ctx, lowerEmail.Equal(user(2000).Email))),
				errorOf(u.Values(ctx, lowerEmail)),
				errorOf(u.Count(ctx, lowerEmail)),
				errorOf(u.RemoveRange(ctx, lowerEmail)),
				u.Insert(ctx, -1, user(2000)),
				u.InsertMany(ctx, row{Key: -1, Value: user(2000)}),
				u.Update(ctx, 1, func(*User) error { return nil }),
			} {
				require.ErrorIs(t, err, table.ErrSchema)
				require.ErrorContains(t, err, `index "email"`)
			}
			require.Equal(t, before, digest(t, s))
		}

		require.Len(t, keys(t, u, byTeam), largeTable)
		require.NoError(t, errorOf(u.Expire(ctx, 1, time.Hour)))
		require.NoError(t, errorOf(u.Remove(ctx, 2)))
		require.Len(t, keys(t, old, byEmail), largeTable-1)
	})
	require.Contains(t, log.text.String(), "its function has changed")
	require.NotContains(t, log.text.String(), "EXAMPLE")
}

func TestLaterOpenKnowsAChangedFunctionAtOnce(t *testing.T) {
	bubble(t, store.Options{Logger: discardLogger}, func(t *testing.T, s *store.Store) {
		ctx := t.Context()
		old := fillWithCapital(t, s, largeTable, 2000)
		byCase := func(convert func(string) string) *table.Index[string, User] {
			return table.NewIndex("email", func(u User) string {
				time.Sleep(time.Millisecond) // in a bubble, so the background check cannot overtake the test
				return convert(u.Email)
			}).Unique()
		}
		open(t, s, byCase(strings.ToLower))
		pass(time.Minute)

		require.NoError(t, open(t, s).Set(ctx, 1, user(1))) // it is pending, and must stay so
		before := digest(t, s)
		lower := byCase(strings.ToLower)
		u := open(t, s, lower)
		require.ErrorIs(t, errorOf(u.Count(ctx, lower)), table.ErrSchema)
		require.ErrorIs(t, u.Insert(ctx, -1, user(2000)), table.ErrSchema)
		require.Equal(t, before, digest(t, s))

		same := byCase(strings.Clone)
		require.NoError(t, errorOf(open(t, s, same).Count(ctx, same)))
		require.NoError(t, old.Set(ctx, 2000, user(2000)))
		require.NoError(t, errorOf(open(t, s, lower).Count(ctx, lower)), "expected the corrected record to count")
		pass(time.Minute)
	})
}

func TestCheckFindsEveryChangedFunction(t *testing.T) {
	t.Setenv(asynclog.ContainEnv, "1")
	bubble(t, store.Options{Logger: discardLogger}, func(t *testing.T, s *store.Store) {
		fillWithCapital(t, s, largeTable, 100, table.NewIndex("team", func(u User) string { return u.Team }))
		panicking := table.NewIndex("team", func(u User) string {
			if u.Email == user(2000).Email {
				panic("a bug")
			}
			return u.Team
		})
		u := open(t, s, panicking, lowerEmail)
		synctest.Wait()
		require.ErrorIs(t, errorOf(u.Count(t.Context(), lowerEmail)), table.ErrSchema)
		require.ErrorIs(t, errorOf(u.Count(t.Context(), panicking)), table.ErrSchema)
	})
}

func TestLargeTableIsCheckedOncePerBuild(t *testing.T) {
	bubble(t, store.Options{}, func(t *testing.T, s *store.Store) {
		fill(t, open(t, s, byEmail), largeTable)
		require.Greater(t, countChecked(t, s), int64(largeTable))
		before := digest(t, s)
		require.Less(t, countChecked(t, s), int64(100))
		require.Equal(t, before, digest(t, s))

		// Another build may have built the index again, with its own function.
		require.NoError(t, errorOf(open(t, s).DropIndex(t.Context(), "email")))
		open(t, s, lowerEmail)
		require.Greater(t, countChecked(t, s), int64(largeTable))
	})
}

func TestInterruptedCheckResumes(t *testing.T) {
	testenv.Sequential(t)
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		s, err := store.Open(dir, store.Options{})
		require.NoError(t, err)
		fill(t, open(t, s, byEmail), largeTable)
		var calls atomic.Int64
		open(t, s, countingEmail(&calls, time.Millisecond))
		pass(time.Second)
		require.NoError(t, s.Close())
		pass(time.Minute)
		require.Less(t, calls.Load(), int64(largeTable-500), "expected the check to end with the store")

		s, err = store.Open(dir, store.Options{})
		require.NoError(t, err)
		defer func() { require.NoError(t, s.Close()) }()
		rest := countChecked(t, s)
		require.Less(t, rest, int64(largeTable))
		require.GreaterOrEqual(t, calls.Load()+rest, int64(largeTable))
	})
}

func TestShortRunsFindAChangedFunction(t *testing.T) {
	testenv.Sequential(t)
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		run := func(f func(*store.Store)) {
			s, err := store.Open(dir, store.Options{Logger: discardLogger})
			require.NoError(t, err)
			f(s)
			require.NoError(t, s.Close())
			pass(time.Minute)
		}
		run(func(s *store.Store) { fillWithCapital(t, s, largeTable, 2500) })

		// The function takes time, so the background check gets nowhere before the store is closed.
		slow := table.NewIndex("email", func(u User) string {
			time.Sleep(time.Millisecond) // in a bubble
			return strings.ToLower(u.Email)
		}).Unique()
		var failed []bool
		for range 4 {
			run(func(s *store.Store) {
				_, err := open(t, s, slow).Count(t.Context(), slow)
				failed = append(failed, errors.Is(err, table.ErrSchema))
			})
		}
		require.Equal(t, []bool{false, false, true, true}, failed)
	})
}

func TestCheckContinuesAfterAFailure(t *testing.T) {
	bubble(t, store.Options{Logger: discardLogger}, func(t *testing.T, s *store.Store) {
		fillWithCapital(t, s, largeTable, 2000)
		slow := table.NewIndex("email", func(u User) string {
			time.Sleep(time.Millisecond) // in a bubble
			return strings.ToLower(u.Email)
		}).Unique()
		u := open(t, s, slow)
		require.NoError(t, errorOf(s.Delete(t.Context(), u.Keys()[1])))
		pass(time.Second)
		open(t, s) // it rebuilds the deleted key
		require.NoError(t, errorOf(u.Count(t.Context(), slow)))
		pass(time.Minute)
		require.ErrorIs(t, errorOf(u.Count(t.Context(), slow)), table.ErrSchema)
	})
}

func TestReplicaChecksFunctions(t *testing.T) {
	bubble(t, store.Options{Logger: discardLogger}, func(t *testing.T, s *store.Store) {
		fillWithCapital(t, s, largeTable, 2000)
		replica := follow(t, s)
		same := open(t, replica, byEmail)
		changed := open(t, replica, lowerEmail)
		synctest.Wait()
		require.NoError(t, errorOf(same.Count(t.Context(), byEmail)))
		require.ErrorIs(t, errorOf(changed.Count(t.Context(), lowerEmail)), table.ErrSchema)
	})
}

func TestCheckPassesRecordsWithoutEntries(t *testing.T) {
	testenv.Sequential(t)
	for _, n := range []int64{900, largeTable} {
		bubble(t, store.Options{Logger: discardLogger}, func(t *testing.T, s *store.Store) {
			ctx := t.Context()
			old := fillWithCapital(t, s, n, 400)
			require.NoError(t, errorOf(old.Expire(ctx, 400, time.Second)))
			require.NoError(t, open(t, s).Set(ctx, 500, user(500)))
			spoil(t, s, 0, 600)
			require.NoError(t, errorOf(types.NewHash[string, string](s, old.Keys()[0]).Set(ctx, "\x03\x82\x02\xbc", "\xff")))

			// The index of the teams stays half built.
			interrupted, cancel := context.WithCancel(ctx)
			team := table.NewIndex("half", func(u User) string {
				if u.Email == user(300).Email {
					cancel()
				}
				return u.Team
			})
			require.ErrorIs(t, errorOf(table.Open[int64](interrupted, s, "users", team)), context.Canceled)

			// A replica neither reclaims the expired record, nor indexes the others.
			replica := follow(t, s)
			pass(2 * time.Second)
			u := open(t, replica, lowerEmail, team)
			synctest.Wait()
			requireBadRecords(t, errorOf2(u.First(ctx, lowerEmail)), 600)
			require.ErrorIs(t, errorOf2(u.First(ctx, team)), table.ErrIndexNotReady)
		})
	}
}

func TestUnfinishedMigrationIsChecked(t *testing.T) {
	s := newStore(t, store.Options{})
	source := open(t, newStore(t, store.Options{}))
	fill(t, source, 600)
	err := table.Migrate(t.Context(), open(t, s, byEmail), source, func(id int64, u User) (int64, User, error) {
		switch id {
		case 100:
			u.Email = strings.ToUpper(u.Email)
		case 600:
			return id, u, context.Canceled
		}
		return id, u, nil
	})
	require.ErrorIs(t, err, context.Canceled)
	open(t, s, byEmail)
	require.ErrorContains(t, errorOf(table.Open[int64](t.Context(), s, "users", lowerEmail)), `index "email"`)
}

func TestTableHasFewChecks(t *testing.T) {
	bubble(t, store.Options{}, func(t *testing.T, s *store.Store) {
		u := open(t, s, byEmail)
		fill(t, u, 1001)
		for i := range 20 {
			require.NoError(t, errorOf(table.OpenWith[int64](t.Context(), s, "users", table.Options[User]{Accept: fmt.Sprint(i)}, byEmail)))
			synctest.Wait()
		}
		checks := 0
		for m, err := range types.NewZSet[string](s, u.Keys()[1]).All(t.Context()) {
			require.NoError(t, err)
			checks += strings.Count(m.Member, `"done"`)
		}
		require.Equal(t, 8, checks)
	})
}

func TestOversizedPendingRecordIsNamed(t *testing.T) {
	testenv.Sequential(t)
	bubble(t, store.Options{Logger: discardLogger}, testOversizedPendingRecord)
}

func testOversizedPendingRecord(t *testing.T, s *store.Store) {
	tags := func(n int) (u User) {
		for i := range n {
			u.Tags = append(u.Tags, strconv.Itoa(i))
		}
		return u
	}
	ctx := t.Context()
	reopen := func(indexes ...table.Indexer[User]) *table.Table[string, User] {
		opened, err := table.Open[string](ctx, s, "users", indexes...)
		require.NoError(t, err)
		return opened
	}
	long := strings.Repeat("x", 60<<10) // each entry repeats the key
	require.NoError(t, reopen(byTag).Set(ctx, "a", tags(1)))
	require.NoError(t, reopen().Set(ctx, long, tags(1100)))

	u := reopen(byTag)
	records, err := u.Values(ctx, byTag)
	require.Len(t, records, 1)
	require.ErrorIs(t, err, store.ErrTooLong)
	var named *table.RecordError
	require.ErrorAs(t, err, &named)
	require.Equal(t, long, named.Key)

	// These entries exceed the limit only together.
	again := table.NewMultiIndex("again", func(u User) []string { return u.Tags })
	require.NoError(t, u.Set(ctx, long, tags(600)))
	err = errorOf(table.Open[string](ctx, s, "users", byTag, again))
	require.ErrorAs(t, err, &named)
	require.ErrorIs(t, err, store.ErrTooLong)
	require.NoError(t, errorOf(u.Remove(ctx, long)))
	reopen(byTag, again)
	require.NoError(t, u.Set(ctx, long, tags(600)))
	require.Equal(t, []string{long}, keys(t, reopen(byTag, again), again.Equal("599")))
}
