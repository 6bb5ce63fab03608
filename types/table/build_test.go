package table_test

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
	"github.com/residedb/reside/types/table"
)

// hookedEmail returns an index like byEmail that calls hook with each record.
func hookedEmail(hook func(User)) *table.Index[string, User] {
	return table.NewIndex("email", func(u User) string {
		hook(u)
		return u.Email
	}).Unique()
}

func TestInterruptedBuildResumes(t *testing.T) {
	s := newStore(t, store.Options{})
	fill(t, open(t, s), 1000)
	ctx, cancel := context.WithCancel(t.Context())
	_, err := table.Open[int64](ctx, s, "users", hookedEmail(func(u User) {
		if u.Email == user(800).Email {
			cancel()
		}
	}))
	require.ErrorIs(t, err, context.Canceled)

	calls := 0
	index := hookedEmail(func(User) { calls++ })
	u := open(t, s, index)
	require.Less(t, calls, 1500, "expected Open to check the indexed records, and to index only the others")
	require.Equal(t, keys(t, u, u.ByKey()), keys(t, u, index))
}

func TestBuildIncludesConcurrentWrites(t *testing.T) {
	s := newStore(t, store.Options{})
	old := open(t, s)
	fill(t, old, 600)
	written := false
	index := hookedEmail(func(u User) {
		if u.Email != user(300).Email || written {
			return
		}
		// The build has passed the first of these records, has read the next three, and has not reached the last.
		written = true
		require.NoError(t, old.Set(t.Context(), 1, User{Email: "x"}))
		require.NoError(t, old.Set(t.Context(), 299, User{Email: "y"}))
		require.NoError(t, errorOf(old.Expire(t.Context(), 301, time.Hour)))
		require.NoError(t, errorOf(old.Remove(t.Context(), 302)))
		require.NoError(t, old.Set(t.Context(), 600, User{Email: "z"}))
	})
	u := open(t, s, index)
	require.Equal(t, []int64{1, 299, 600}, keys(t, u, index.From("x")))
	require.ElementsMatch(t, keys(t, u, u.ByKey()), keys(t, u, index))
}

func TestBuildNeedsLittleExtraMemory(t *testing.T) {
	testenv.Sequential(t)
	built := newStore(t, store.Options{})
	fill(t, open(t, built, byEmail), 20_000)
	open(t, built, byEmail, byTeam)
	direct := newStore(t, store.Options{})
	fill(t, open(t, direct, byEmail, byTeam), 20_000)
	require.Less(t, float64(built.Stats().Memory), 1.12*float64(direct.Stats().Memory))
}

func TestIndexThatDoesNotFitIsDiscarded(t *testing.T) {
	testenv.Sequential(t)
	s := newStore(t, store.Options{MaxMemory: 2 << 20})
	u := open(t, s, byEmail)
	n := int64(0)
	for ; s.Stats().Memory < 1800<<10; n++ {
		require.NoError(t, u.Insert(t.Context(), n, user(n)))
	}
	require.ErrorIs(t, errorOf(table.Open[int64](t.Context(), s, "users", byEmail, byTeam)), store.ErrNoMemory)
	require.NoError(t, u.Insert(t.Context(), n, user(n)), "the old release must have room again")
}

func TestQueriesIncludePendingRecords(t *testing.T) {
	bubble(t, store.Options{}, func(t *testing.T, s *store.Store) {
		u := open(t, s, byEmail)
		fill(t, u, 1000)
		old := open(t, s)
		for id := int64(5); id <= 1000; id += 5 {
			require.NoError(t, old.Set(t.Context(), id, user(id)))
		}
		require.NoError(t, old.SetFor(t.Context(), 1001, user(1001), time.Second))
		replica := open(t, follow(t, s), byEmail)
		pass(time.Second)

		require.Equal(t, keys(t, replica, replica.ByKey()), keys(t, replica, byEmail))
		require.Equal(t, keys(t, replica, replica.ByKey().Reverse()), keys(t, replica, byEmail.Reverse()))
		first, _, err := replica.First(t.Context(), byEmail.Equal(user(5).Email))
		require.NoError(t, err)
		require.EqualValues(t, 5, first.Key)
		_, cursor, err := replica.Page(t.Context(), byEmail.Limit(5))
		require.NoError(t, err)
		require.Equal(t, []int64{6, 7, 8, 9, 10}, keys(t, replica, byEmail.After(cursor).Limit(5)))
	})
}

func TestQueryHasPendingRecordsIndexed(t *testing.T) {
	bubble(t, store.Options{}, func(t *testing.T, s *store.Store) {
		u := open(t, s, byEmail)
		fill(t, u, 1)
		old := open(t, s)
		order := types.NewZSet[string](s, u.Keys()[1])
		pending := func() int64 {
			n, err := order.Count(t.Context(), types.ByMember(types.InclMember("\x01"), types.ExclMember("\x02")))
			require.NoError(t, err)
			return n
		}

		// The second query comes during the pause that follows the first one's background work.
		for _, wait := range []time.Duration{0, time.Second} {
			require.NoError(t, old.Set(t.Context(), 1, user(1)))
			require.EqualValues(t, 1, pending())
			require.NoError(t, errorOf(u.Count(t.Context(), byEmail)))
			pass(wait)
			require.Zero(t, pending())
		}
	})
}

func TestIndexFarBehindNeedsAWriter(t *testing.T) {
	bubble(t, store.Options{}, func(t *testing.T, s *store.Store) {
		u := open(t, s, byEmail)
		fill(t, u, 1)
		fill(t, open(t, s), 300)

		replica := open(t, follow(t, s), byEmail, byTeam)
		require.ErrorIs(t, errorOf(replica.Count(t.Context(), byEmail)), table.ErrIndexNotReady)
		require.ErrorIs(t, errorOf2(replica.First(t.Context(), byTeam)), table.ErrIndexNotReady)
		require.Len(t, keys(t, replica, replica.ByKey()), 300)

		count := func(ctx context.Context, tx *store.Tx) error { return errorOf(u.In(tx).Count(ctx, byEmail)) }
		require.ErrorIs(t, s.View(t.Context(), count), table.ErrIndexNotReady)
		synctest.Wait()
		require.NoError(t, s.View(t.Context(), count), "the failed View must start the catching up")

		fill(t, open(t, s), 300)
		require.NoError(t, s.Update(t.Context(), count))
		fill(t, open(t, s), 300)
		require.Len(t, keys(t, u, byEmail), 300)
	})
}

func TestUniquenessWithAWriterThatLacksTheIndex(t *testing.T) {
	var log bytes.Buffer
	s := newStore(t, store.Options{Logger: slog.New(slog.NewTextHandler(&log, nil))})
	u := open(t, s, byEmail)
	fill(t, u, 1)
	old := open(t, s)
	require.NoError(t, old.Set(t.Context(), 2, user(2)))
	requireDuplicate(t, u.Set(t.Context(), 3, user(2)), "email", 2)

	require.NoError(t, old.Set(t.Context(), 3, user(1)))
	for range 2 { // while the record is pending, and after Open has indexed it
		requireDuplicate(t, errorOf2(u.First(t.Context(), byEmail.Equal(user(1).Email))), "email", 3)
		u = open(t, s, byEmail)
	}
	require.Equal(t, []int64{1, 3}, keys(t, u, byEmail.Equal(user(1).Email)))
	require.NoError(t, u.Update(t.Context(), 3, func(u *User) error { u.Name = "kept"; return nil }))

	require.NoError(t, s.Close())
	require.Contains(t, log.String(), "index=email")
	require.NotContains(t, log.String(), "example.com")
}

func TestFailedBuildLeavesNoIndex(t *testing.T) {
	s := newStore(t, store.Options{})
	old := open(t, s)
	fill(t, old, 600)
	require.NoError(t, old.Set(t.Context(), 601, user(1)))
	fields, members := stored(t, s, old)

	requireDuplicate(t, errorOf(table.Open[int64](t.Context(), s, "users", byEmail)), "email", 1)
	tooLong := table.NewIndex("email", func(u User) string { return strings.Repeat(u.Email, 1<<13) })
	require.ErrorIs(t, errorOf(table.Open[int64](t.Context(), s, "users", tooLong)), store.ErrTooLong)
	gotFields, gotMembers := stored(t, s, old)
	require.Equal(t, [2]int64{fields, members}, [2]int64{gotFields, gotMembers})

	corrected := table.NewIndex("email", func(u User) string { return strings.ToUpper(u.Email) })
	require.Len(t, keys(t, open(t, s, corrected), corrected.Prefix("0001@EX")), 2)
}

func TestRecordThatCannotBeIndexedIsReportedUntilItIsCorrected(t *testing.T) {
	s := newStore(t, store.Options{})
	u := open(t, s, byEmail)
	fill(t, u, 1)
	require.NoError(t, open(t, s).Set(t.Context(), 2, User{Email: strings.Repeat("x", 1<<16)}))
	u = open(t, s, byEmail)
	require.ErrorIs(t, errorOf(u.Count(t.Context(), byEmail)), store.ErrTooLong)
	require.NoError(t, u.Set(t.Context(), 2, user(2)))
	require.Equal(t, []int64{1, 2}, keys(t, u, byEmail))
}

func TestChangedDefinitionsAreRejected(t *testing.T) {
	s := newStore(t, store.Options{})
	fill(t, open(t, s, byEmail, byTag), 100)
	for name, changed := range map[string]table.Indexer[User]{
		"function":    table.NewIndex("email", func(u User) string { return strings.ToUpper(u.Email) }).Unique(),
		"new entries": table.NewMultiIndex("tag", func(u User) []string { return append(u.Tags, u.Team) }),
		"type":        table.NewIndex("tag", func(u User) float64 { return float64(len(u.Tags)) }),
		"uniqueness":  table.NewIndex("email", func(u User) string { return u.Email }),
	} {
		require.ErrorIs(t, errorOf(table.Open[int64](t.Context(), s, "users", changed)), table.ErrSchema, name)
	}
	require.ErrorIs(t, errorOf(table.Open[string, User](t.Context(), s, "users")), table.ErrSchema)
	require.NoError(t, errorOf(table.Open[uint8](t.Context(), s, "users", byEmail)), "all integers have one encoding")
}

func TestInvalidDeclarationsAreRejected(t *testing.T) {
	s := newStore(t, store.Options{})
	for name, indexes := range map[string][]table.Indexer[User]{
		"nil":         {nil},
		"nil pointer": {(*table.Index[string, User])(nil)},
		"zero":        {new(table.Index[string, User])},
		"no name":     {table.NewIndex("", func(User) string { return "" })},
		"same name":   {byEmail, byEmail},
		"no order":    {table.NewIndex("tags", func(u User) []string { return u.Tags })},
	} {
		require.ErrorIs(t, errorOf(table.Open[int64](t.Context(), s, "users", indexes...)), store.ErrOptions, name)
	}
	require.ErrorIs(t, errorOf(table.Open[[]string, User](t.Context(), s, "users")), store.ErrOptions)
}

func TestDropIndex(t *testing.T) {
	s := newStore(t, store.Options{})
	old := open(t, s, byEmail, byTeam)
	fill(t, old, 600)
	u := open(t, s, byTeam)
	fill(t, u, 300)
	require.ErrorIs(t, errorOf(u.DropIndex(t.Context(), "team")), store.ErrOptions)
	for _, want := range []bool{true, false} {
		existed, err := u.DropIndex(t.Context(), "email")
		require.NoError(t, err)
		require.Equal(t, want, existed)
	}
	_, members := stored(t, s, u)
	require.EqualValues(t, 1+2*600, members)
	record, _, err := types.NewHash[string, string](s, u.Keys()[0]).Get(t.Context(), "\x03\x82\x02\x58")
	require.NoError(t, err)
	require.Equal(t, 1, strings.Count(record, user(600).Email), "the record must not retain its entry")

	requireDuplicate(t, old.Set(t.Context(), 601, user(1)), "email", 1)
}

func TestManyIndexesOverTime(t *testing.T) {
	testenv.Sequential(t)
	s := newStore(t, store.Options{})
	fill(t, open(t, s), 3)
	// From 128 on, a section has two bytes.
	var indexes []table.Indexer[User]
	for i := range 130 {
		indexes = append(indexes, table.NewIndex(fmt.Sprint(i), func(u User) string { return u.Team }))
	}
	open(t, s, indexes...)
	fill(t, open(t, s, indexes[:64]...), 4)
	u := open(t, s, indexes...)
	for i := range 130 {
		require.Equal(t, []int64{1, 4}, keys(t, u, indexes[i].(*table.Index[string, User]).Equal("t1")), "index %d", i)
	}
}
