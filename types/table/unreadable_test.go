package table_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
	"github.com/residedb/reside/types/table"
)

// spoil stores records that cannot be decoded as a User, as a program with another type and no indexes would.
func spoil(t *testing.T, s *store.Store, padding int, ids ...int64) {
	t.Helper()
	o := table.Options[numericName]{Accept: "Name=float64 Team Email Tags records=unreadable"}
	others, err := table.OpenWith[int64](t.Context(), s, "users", o)
	require.NoError(t, err)
	for _, id := range ids {
		require.NoError(t, others.Set(t.Context(), id, numericName{1.5, strings.Repeat("x", padding)}))
	}
}

// badKeys returns the keys of all RecordErrors in the tree of err.
func badKeys(err error) (keys []int64) {
	switch err := err.(type) { //nolint:errorlint // it walks the tree
	case *table.RecordError:
		return []int64{err.Key.(int64)}
	case interface{ Unwrap() []error }:
		for _, wrapped := range err.Unwrap() {
			keys = append(keys, badKeys(wrapped)...)
		}
		return keys
	case nil:
		return nil
	}
	return badKeys(errors.Unwrap(err))
}

func requireBadRecords(t *testing.T, err error, keys ...int64) {
	t.Helper()
	require.Equal(t, keys, badKeys(err), "error: %v", err)
	if len(keys) == 0 {
		require.NoError(t, err)
	}
}

func TestBadRecordHidesNoOther(t *testing.T) {
	ctx := t.Context()
	s := newStore(t, store.Options{Logger: discardLogger})
	u := open(t, s)
	fill(t, u, 6)
	spoil(t, s, 0, 2, 3)

	_, _, err := u.Get(ctx, 2)
	requireBadRecords(t, err, 2)
	require.ErrorIs(t, err, types.ErrDecode)
	requireBadRecords(t, u.Update(ctx, 3, func(*User) error { return nil }), 3)
	requireBadRecords(t, errorOf2(u.First(ctx, u.ByKey().Equal(2))), 2)
	first, ok, err := u.First(ctx, u.ByKey().From(2))
	requireBadRecords(t, err, 2, 3)
	require.True(t, ok)
	require.Equal(t, user(4), first.Value)

	rows, next, err := u.Page(ctx, u.ByKey().Limit(3))
	requireBadRecords(t, err, 2, 3)
	require.Equal(t, []types.Pair[int64, User]{{Key: 1, Value: user(1)}}, rows)
	rows, _, err = u.Page(ctx, u.ByKey().Limit(3).After(next))
	require.NoError(t, err)
	require.Len(t, rows, 3)

	records, err := u.Values(ctx, u.ByKey())
	requireBadRecords(t, err, 2, 3)
	require.Equal(t, []User{user(1), user(4), user(5), user(6)}, records)

	require.NoError(t, u.Set(ctx, 2, user(2)))
	require.NoError(t, errorOf(u.Remove(ctx, 3)))
	require.Equal(t, []int64{1, 2, 4, 5, 6}, keys(t, u, u.ByKey()))
}

func TestFilterPassesABadRecord(t *testing.T) {
	ctx := t.Context()
	s := newStore(t, store.Options{Logger: discardLogger})
	u := open(t, s)
	fill(t, u, 4)
	spoil(t, s, 0, 2)
	filter := func(q table.Query) table.Query { return u.Filter(q, func(User) bool { return true }) }

	row, ok, err := u.First(ctx, filter(u.ByKey().From(2)))
	requireBadRecords(t, err, 2)
	require.True(t, ok)
	require.EqualValues(t, 3, row.Key)

	// Each way of paging reports the record once.
	_, next, err := u.Page(ctx, filter(u.ByKey().Limit(1)))
	require.NoError(t, err)
	requireBadRecords(t, errorOf2(u.Page(ctx, filter(u.ByKey().Limit(1).After(next)))), 2)
	requireBadRecords(t, errorOf2(u.Page(ctx, filter(u.ByKey().Limit(1).Offset(1)))), 2)
	requireBadRecords(t, errorOf2(u.Page(ctx, filter(u.ByKey().Limit(1).Offset(2)))))

	var yielded []string
	for row, err := range u.Range(ctx, filter(u.ByKey().Limit(2))) {
		yielded = append(yielded, fmt.Sprint(row.Key, badKeys(err)))
	}
	require.Equal(t, []string{"1 []", "2 [2]", "3 []"}, yielded)

	n, err := u.Count(ctx, filter(u.ByKey()))
	requireBadRecords(t, err, 2)
	require.EqualValues(t, 3, n)
	n, err = u.RemoveRange(ctx, filter(u.ByKey()))
	requireBadRecords(t, err, 2)
	require.EqualValues(t, 3, n)
	requireBadRecords(t, errorOf2(u.Get(ctx, 2)), 2)
}

func TestIndexWorksBesideABadRecord(t *testing.T) {
	testenv.Sequential(t)
	for _, padding := range []int{0, 5 << 20} { // the second is larger than a batch
		ctx := t.Context()
		s := newStore(t, store.Options{})
		fill(t, open(t, s, byEmail), 600)
		spoil(t, s, padding, 300)
		u := open(t, s, byEmail, byTeam)

		require.Equal(t, []int64{7}, keys(t, u, byEmail.Equal(user(7).Email)))
		requireDuplicate(t, u.Set(ctx, 601, user(7)), "email", 7)

		// Any other query might have selected the record.
		requireBadRecords(t, errorOf2(u.First(ctx, byEmail.Equal(user(300).Email))), 300)
		requireBadRecords(t, errorOf2(u.Page(ctx, byTeam)), 300)
		n, err := u.Count(ctx, byTeam.Prefix("t0"))
		requireBadRecords(t, err, 300)
		require.EqualValues(t, 199, n)
		records, err := u.Values(ctx, byTeam)
		requireBadRecords(t, err, 300)
		require.Len(t, records, 599)
		var last types.Pair[int64, User]
		for last, err = range u.Range(ctx, byEmail) {
		}
		requireBadRecords(t, err, 300)
		require.EqualValues(t, 300, last.Key)
		for _, err := range u.Range(ctx, byEmail.Offset(598)) {
			require.NoError(t, err)
			break // Range must not yield the error after this
		}
		for _, err := range u.Range(ctx, byEmail) {
			require.NoError(t, err)
			break
		}

		require.NoError(t, u.Set(ctx, 300, user(300)))
		require.Len(t, keys(t, u, byTeam), 600)
	}
}

func TestIndexOfManyBadRecordsIsDiscarded(t *testing.T) {
	s := newStore(t, store.Options{Logger: discardLogger})
	var ids []int64
	for id := range int64(300) {
		ids = append(ids, id+1)
	}
	spoil(t, s, 0, ids...)
	o := table.Options[User]{Accept: "Name=string Padding"}
	require.NoError(t, openAccepting(t, s, "users", table.Options[User]{}).Set(t.Context(), 301, user(301)))
	requireBadRecords(t, errorOf(table.OpenWith[int64](t.Context(), s, "users", o, byTeam)), 256)
}

func TestOpenBesideABadRecord(t *testing.T) {
	s := newStore(t, store.Options{})
	fill(t, open(t, s), 3)
	spoil(t, s, 0, 1)
	require.NoError(t, errorOf(table.Open[int64, User](t.Context(), s, "users")))
}

// openAccepting opens a table that needs Options.Accept, with the value that the error names last.
func openAccepting[V any](
	t *testing.T, s *store.Store, name string, o table.Options[V], indexes ...table.Indexer[V],
) *table.Table[int64, V] {
	t.Helper()
	_, err := table.OpenWith[int64](t.Context(), s, name, o, indexes...)
	require.ErrorIs(t, err, table.ErrSchema)
	quoted := strings.Split(err.Error(), `"`)
	o.Accept = quoted[len(quoted)-2]
	opened, err := table.OpenWith[int64](t.Context(), s, name, o, indexes...)
	require.NoError(t, err)
	return opened
}

func TestUnreadableTableCanBeRepaired(t *testing.T) {
	for _, hasTypes := range []bool{true, false} {
		ctx := t.Context()
		s := newStore(t, store.Options{Logger: discardLogger})
		texts, err := table.Open[int64, string](ctx, s, "users")
		require.NoError(t, err)
		for id := range int64(300) {
			require.NoError(t, texts.Set(ctx, id, "not a user"))
		}
		if !hasTypes {
			forgetTypes(t, s, texts.Keys())
		}

		u := openAccepting(t, s, "users", table.Options[User]{}, byEmail)
		for row, err := range u.Range(ctx, u.ByKey()) {
			requireBadRecords(t, err, row.Key)
			if row.Key < 2 {
				require.NoError(t, u.Set(ctx, row.Key, user(row.Key)))
			} else {
				require.NoError(t, errorOf(u.Remove(ctx, row.Key)))
			}
		}
		require.Equal(t, []int64{0, 1}, keys(t, u, byEmail))
	}
}

func TestChangesContinueAfterABadRecord(t *testing.T) {
	s := newStore(t, store.Options{Logger: discardLogger})
	u := open(t, s)
	write := func(*users) error {
		spoil(t, s, 0, 1)
		return u.Set(t.Context(), 2, user(2))
	}
	var got []string
	for changes, err := range u.Changes(t.Context(), write) {
		got = append(got, fmt.Sprint(len(changes), badKeys(err)))
		if err == nil {
			break
		}
	}
	require.Equal(t, []string{"0 [1]", "1 []"}, got)
}
