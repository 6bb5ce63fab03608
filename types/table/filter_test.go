package table_test

import (
	"math"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
	"github.com/residedb/reside/types/table"
)

// TestRandomTables, in internal/test/interop/table, compares filters and offsets with a model.

func inTeam(team string) func(User) bool { return func(u User) bool { return u.Team == team } }

func TestValuesHasNoHiddenLimit(t *testing.T) {
	u := open(t, newStore(t, store.Options{}))
	fill(t, u, 3000)
	records, err := u.Values(t.Context(), u.ByKey().Reverse())
	require.NoError(t, err)
	require.Len(t, records, 3000)
	require.Equal(t, user(1), records[2999])
}

func TestFiltersCombine(t *testing.T) {
	u := open(t, newStore(t, store.Options{}))
	fill(t, u, 30)
	late := func(u User) bool { return u.Name > "n0010" }
	require.Equal(t, []int64{15, 18}, keys(t, u, u.Filter(u.Filter(u.ByKey().Offset(1).Limit(2), late), inTeam("t0"))))
}

func TestInvalidFiltersAndOffsetsAreRejected(t *testing.T) {
	s := newStore(t, store.Options{})
	u := open(t, s, byTeam)
	foreign := release(t, s, table.Options[int64]{}).Filter(u.ByKey(), func(int64) bool { return true })
	for _, q := range []table.Query{
		u.Filter(nil, inTeam("t0")), u.Filter(u.ByKey(), nil), foreign, u.Filter(foreign, inTeam("t0")),
		u.ByKey().StartsWith(1), byTeam.StartsWith(),
	} {
		require.ErrorIs(t, errorOf(u.Values(t.Context(), q)), store.ErrOptions)
	}
	require.ErrorIs(t, errorOf(u.Values(t.Context(), u.ByKey().Offset(-1))), store.ErrCount)
	fill(t, u, 3)
	require.Empty(t, keys(t, u, u.ByKey().Offset(math.MaxInt).Limit(math.MaxInt)))
}

func TestStartsWithMatchesTheLastField(t *testing.T) {
	u := open(t, newStore(t, store.Options{}), byTeam)
	for id, record := range []User{{Team: "a", Name: "/x"}, {Team: "a", Name: "/x/1"}, {Team: "a", Name: "/y"}, {Team: "ab", Name: "/x"}} {
		require.NoError(t, u.Set(t.Context(), int64(id), record))
	}
	require.Equal(t, []int64{0, 1}, keys(t, u, byTeam.StartsWith("a", "/x")))
	require.Equal(t, []int64{0, 1, 2, 3}, keys(t, u, byTeam.StartsWith("a")))
	require.Equal(t, []int64{0}, keys(t, u, byTeam.Prefix("a", "/x")))
}

func TestRemovalSparesARecordThatStopsMatching(t *testing.T) {
	ctx := t.Context()
	u := open(t, newStore(t, store.Options{}))
	fill(t, u, 9)

	// The filter holds no lock, so it can stand in for another writer.
	n, err := u.RemoveRange(ctx, u.Filter(u.ByKey(), func(record User) bool {
		switch record.Name {
		case user(3).Name:
			require.NoError(t, u.Set(ctx, 3, User{Team: "other"}))
		case user(6).Name:
			require.NoError(t, u.Set(ctx, 6, User{Team: "t0"}))
		}
		return record.Team == "t0"
	}))
	require.NoError(t, err)
	require.EqualValues(t, 2, n)
	require.Equal(t, []int64{1, 2, 3, 4, 5, 7, 8}, keys(t, u, u.ByKey()))
}

func TestRemovalSparesARecordThatMovesBeforeTheOffset(t *testing.T) {
	ctx := t.Context()
	u := open(t, newStore(t, store.Options{}), byEmail)
	fill(t, u, 4)
	n, err := u.RemoveRange(ctx, u.Filter(byEmail.Offset(2), func(record User) bool {
		if record.Email == user(4).Email {
			require.NoError(t, u.Set(ctx, 4, User{Email: "0"}))
		}
		return true
	}))
	require.NoError(t, err)
	require.EqualValues(t, 1, n)
	require.Equal(t, []int64{4, 1, 2}, keys(t, u, byEmail))
}

func TestOffsetReadsFewRecords(t *testing.T) {
	bubble(t, store.Options{}, func(t *testing.T, s *store.Store) {
		ctx := t.Context()
		u := open(t, s, byEmail)
		fill(t, u, 3000)
		snap := newSnapshot(t, u)
		require.NoError(t, errorOf(u.RemoveRange(ctx, u.ByKey().From(11).To(20))))
		require.NoError(t, errorOf(u.Expire(ctx, 1, time.Millisecond)))
		require.NoError(t, open(t, s).Set(ctx, 2, user(2))) // it becomes pending
		pass(2 * time.Millisecond)                          // too short for the record to be reclaimed

		// A scan would fail at this record, because its entries remain.
		require.NoError(t, errorOf(types.NewHash[string, string](s, u.Keys()[0]).Remove(ctx, "\x03\x82\x03\xe8")))
		require.ErrorIs(t, errorOf(u.Values(ctx, byEmail)), table.ErrCorrupt)

		for _, q := range []table.Query{u.ByKey().Offset(2000).Limit(1), byEmail.Offset(2000).Limit(1)} {
			require.Equal(t, []int64{2012}, keys(t, u, q))
			require.Equal(t, []int64{2001}, keys(t, u.At(snap), q))
		}
		require.Equal(t, []int64{500}, keys(t, u, byEmail.Reverse().Offset(2500).Limit(1)))
		require.Empty(t, keys(t, u, byEmail.Offset(5000)))
	})
}
