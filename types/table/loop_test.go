package table_test

import (
	"context"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types/table"
)

// visits runs a loop that calls body with each record, and returns the number of times that it has yielded each key.
func visits(
	ctx context.Context, t *testing.T, u *users, q table.Query, body func(id int64, old User) error,
) map[int64]int {
	t.Helper()
	counts := map[int64]int{}
	for row, err := range u.Range(ctx, q) {
		require.NoError(t, err)
		counts[row.Key]++
		require.Less(t, counts[row.Key], 5, "expected the loop to end")
		require.NoError(t, body(row.Key, row.Value))
	}
	return counts
}

// times returns the result of visits for a loop that yields each key in [1, last] n times.
func times(n int, last int64) map[int64]int {
	counts := map[int64]int{}
	for id := int64(1); id <= last; id++ {
		counts[id] = n
	}
	return counts
}

func TestRangeOmitsRecordsThatItHasMoved(t *testing.T) {
	testenv.Sequential(t)
	const n = 600
	ctx := t.Context()
	s := newStore(t, store.Options{})
	u := open(t, s, byEmail)
	withoutIndex := open(t, s)
	fill(t, u, n)
	prefixed := func(prefix string, old User) User { return User{Email: prefix + old.Email} }

	for name, body := range map[string]func(id int64, old User) error{
		"Update": func(id int64, old User) error {
			return u.Update(ctx, id, func(record *User) error {
				*record = prefixed("z", old)
				return nil
			})
		},
		"Remove and Insert": func(id int64, old User) error {
			require.NoError(t, errorOf(u.Remove(ctx, id)))
			return u.Insert(ctx, id, prefixed("z", old))
		},
		"a table without the index": func(id int64, old User) error { return withoutIndex.Set(ctx, id, prefixed("z", old)) },
	} {
		require.Equal(t, times(1, n), visits(ctx, t, u, byEmail, body), name)
	}

	require.NoError(t, s.Update(ctx, func(ctx context.Context, tx *store.Tx) error {
		lower := func(id int64, old User) error { return u.In(tx).Set(ctx, id, prefixed(" ", old)) }
		require.Equal(t, times(1, n), visits(ctx, t, u.In(tx), byEmail.Reverse(), lower))
		return nil
	}, u.Keys()...))

	// Each record moves to just after the limit of the first batch, so the omitted ones must not count.
	const limit = 1100
	fill(t, u, limit+10)
	stay := func(id int64, _ User) error {
		return u.Set(ctx, id, User{Email: fmt.Sprint(user(limit-20).Email, id)})
	}
	require.Equal(t, times(1, limit), visits(ctx, t, u, byEmail.Limit(limit), stay))
}

func TestRangeKeepsEarlierEntriesOfChangedRecord(t *testing.T) {
	const n = 100
	u := open(t, newStore(t, store.Options{}), byTag)
	for id := int64(1); id <= n; id++ {
		require.NoError(t, u.Set(t.Context(), id, User{Tags: []string{"a", "m"}}))
	}
	require.Equal(t, times(2, n), visits(t.Context(), t, u, byTag, func(id int64, old User) error {
		return u.Set(t.Context(), id, User{Tags: append(old.Tags, "b", fmt.Sprint("z", len(old.Tags)))})
	}))
}

func TestRangeRemembersOnlyItsOwnRecords(t *testing.T) {
	if testenv.Race(true, false) {
		t.Skip("the race detector makes sync.Pool drop items")
	}
	const n = 20_000
	byValue := table.NewIndex("value", func(value int64) int64 { return value })
	numbers, err := table.Open[int64](t.Context(), newStore(t, store.Options{}), "numbers", byValue)
	require.NoError(t, err)
	for i := range int64(n) {
		require.NoError(t, numbers.Set(t.Context(), i, i))
	}

	// The body writes another record, as a concurrent writer would.
	allocated := func(q table.Query) int64 {
		return testenv.Allocated(func() {
			for _, err = range numbers.Range(t.Context(), q) {
				if err == nil {
					err = numbers.Set(t.Context(), -1, -1)
				}
			}
		})
	}
	allocated(byValue)
	require.Less(t, allocated(byValue), allocated(numbers.ByKey())+n*40)
	require.NoError(t, err)
}
