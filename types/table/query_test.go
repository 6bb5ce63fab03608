package table_test

import (
	"context"
	"math"
	"net/url"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
	"github.com/residedb/reside/types/table"
)

func TestQueries(t *testing.T) {
	u := open(t, newStore(t, store.Options{}), byEmail, byTeam, byTag)
	for id, record := range map[int64]User{
		-5:  {"Zed", "ada", "z", []string{"b", "a", "b"}},
		2:   {"Bob", "ada", "b[", []string{"ab"}},
		10:  {"Bob", "ada", "b", nil},
		100: {"Amy", "adam", "a", []string{"a"}},
	} {
		require.NoError(t, u.Insert(t.Context(), id, record))
	}

	for name, c := range map[string]struct {
		q    table.Query
		want []int64
	}{
		"keys":               {u.ByKey(), []int64{-5, 2, 10, 100}},
		"reversed keys":      {u.ByKey().Reverse().Limit(3), []int64{100, 10, 2}},
		"closed range":       {u.ByKey().From(2).To(10), []int64{2, 10}},
		"open range":         {u.ByKey().Above(2).Below(100), []int64{10}},
		"inverted range":     {u.ByKey().From(10).To(2), []int64{}},
		"whole index":        {byEmail, []int64{100, 10, 2, -5}},
		"equal":              {byEmail.Equal("b"), []int64{10}},
		"string prefix":      {byEmail.Prefix("b"), []int64{10, 2}},
		"literal prefix":     {byEmail.Prefix("b["), []int64{2}},
		"empty prefix":       {byEmail.Prefix(""), []int64{100, 10, 2, -5}},
		"leading field":      {byTeam.Prefix("ada"), []int64{2, 10, -5}},
		"ties reversed":      {byTeam.Prefix("ada", "Bob").Reverse(), []int64{10, 2}},
		"prefix and bound":   {byTeam.Prefix("ada").Above(TeamName{"ada", "Bob"}), []int64{-5}},
		"one of many values": {byTag.Equal("a"), []int64{-5, 100}},
		"many values":        {byTag, []int64{-5, 100, 2, -5}},
	} {
		t.Run(name, func(t *testing.T) {
			require.Equal(t, c.want, keys(t, u, c.q))
			first, ok, err := u.First(t.Context(), c.q)
			require.NoError(t, err)
			require.Equal(t, len(c.want) > 0, ok)
			if ok {
				require.Equal(t, c.want[0], first.Key)
			}
		})
	}
}

func TestBoundsAtTheGreatestValue(t *testing.T) {
	ids, err := table.Open[[2]byte, int64](t.Context(), newStore(t, store.Options{}), "ids")
	require.NoError(t, err)
	low, high := [2]byte{0, 255}, [2]byte{255, 255}
	require.NoError(t, ids.InsertMany(t.Context(), types.Pair[[2]byte, int64]{Key: low}, types.Pair[[2]byte, int64]{Key: high}))
	require.Empty(t, keys(t, ids, ids.ByKey().Above(high)))
	require.Equal(t, [][2]byte{high}, keys(t, ids, ids.ByKey().Above(low).To(high)))
	require.Equal(t, [][2]byte{low}, keys(t, ids, ids.ByKey().Equal(low)))
}

func TestOptionalIndexOmitsRecords(t *testing.T) {
	byLogin := table.NewOptionalIndex("login", func(u User) (string, bool) { return u.Email, u.Email != "" }).Unique()
	u := open(t, newStore(t, store.Options{}), byLogin)
	for id, email := range []string{"", "a", ""} {
		require.NoError(t, u.Insert(t.Context(), int64(id), User{Email: email}))
	}
	require.Equal(t, []int64{1}, keys(t, u, byLogin))
}

func TestPagesCoverTheRangeOnce(t *testing.T) {
	testenv.Sequential(t)
	u := open(t, newStore(t, store.Options{}), byTeam)
	fill(t, u, 3000)
	for _, q := range []table.Range[TeamName]{byTeam.Prefix("t1").Limit(250), byTeam.Reverse().Limit(1500), byTeam.Prefix("t2")} {
		var paged []int64
		for cursor := ""; ; {
			rows, next, err := u.Page(t.Context(), q.After(cursor))
			require.NoError(t, err)
			require.NotEmpty(t, rows, "the last page must have no cursor")
			require.Equal(t, url.QueryEscape(next), next)
			for _, row := range rows {
				paged = append(paged, row.Key)
			}
			if cursor = next; cursor == "" {
				break
			}
		}
		require.Equal(t, keys(t, u, q.Limit(math.MaxInt)), paged)
	}
}

func TestCursorCannotWidenARange(t *testing.T) {
	u := open(t, newStore(t, store.Options{}), byTeam, byEmail)
	fill(t, u, 9)
	_, cursor, err := u.Page(t.Context(), byTeam.Prefix("t0").Limit(1))
	require.NoError(t, err)
	require.Equal(t, []int64{2, 5, 8}, keys(t, u, byTeam.Prefix("t2").After(cursor)))

	require.NoError(t, errorOf(u.Remove(t.Context(), 3)))
	require.Equal(t, []int64{6, 9}, keys(t, u, byTeam.Prefix("t0").After(cursor)), "the cursor must outlive its record")

	for _, q := range []table.Query{byEmail.After(cursor), u.ByKey().After(cursor), byTeam.After(cursor[1:]), byTeam.After("?")} {
		require.ErrorIs(t, errorOf2(u.Page(t.Context(), q)), table.ErrCursor)
	}
}

func TestLoopMayChangeTheTable(t *testing.T) {
	u := open(t, newStore(t, store.Options{}), byEmail)
	fill(t, u, 1000)
	n := 0
	for row, err := range u.Range(t.Context(), byEmail) {
		require.NoError(t, err)
		n++
		require.Equal(t, user(int64(n)), row.Value)
		require.NoError(t, errorOf(u.Remove(t.Context(), row.Key)))
	}
	require.Equal(t, 1000, n)
	require.Empty(t, keys(t, u, u.ByKey()))
}

func TestLargeRecordsAreReadInSeveralBatches(t *testing.T) {
	u := open(t, newStore(t, store.Options{}), byTag)
	for id := range int64(5) {
		require.NoError(t, u.Set(t.Context(), id, User{Name: strings.Repeat("x", 3<<20), Tags: []string{"big"}}))
	}
	require.Equal(t, []int64{4, 3, 2, 1, 0}, keys(t, u, byTag.Reverse()))
	n, err := u.RemoveRange(t.Context(), byTag)
	require.NoError(t, err)
	require.EqualValues(t, 5, n)
}

func TestInvalidQueriesFail(t *testing.T) {
	s := newStore(t, store.Options{})
	byScore := table.NewIndex("score", func(User) float64 { return 0 })
	u := open(t, s, byTeam, byScore)
	other, err := table.Open[string, User](t.Context(), s, "other")
	require.NoError(t, err)

	for name, c := range map[string]struct {
		q    table.Query
		want error
	}{
		"nil":             {nil, store.ErrOptions},
		"zero":            {table.Range[int64]{}.From(1), store.ErrOptions},
		"not opened":      {byEmail, store.ErrOptions},
		"other key type":  {other.ByKey(), store.ErrOptions},
		"wrong prefix":    {byTeam.Prefix(7), store.ErrOptions},
		"too many fields": {byTeam.Prefix("a", "b", "c"), store.ErrOptions},
		"whole struct":    {byTeam.Prefix(TeamName{Team: "a"}), store.ErrOptions},
		"same name":       {table.NewIndex("score", func(User) float64 { return 1 }), store.ErrOptions},
		"limit":           {byTeam.Limit(0), store.ErrCount},
		"NaN":             {byScore.From(math.NaN()), types.ErrEncode},
		"long bound":      {byTeam.From(TeamName{Team: strings.Repeat("x", 1<<16)}), store.ErrTooLong},
	} {
		require.ErrorIs(t, errorOf2(u.First(t.Context(), c.q)), c.want, name)
		require.ErrorIs(t, errorOf2(u.Page(t.Context(), c.q)), c.want, name)
		require.ErrorIs(t, errorOf(u.Count(t.Context(), c.q)), c.want, name)
		require.ErrorIs(t, errorOf(u.RemoveRange(t.Context(), c.q)), c.want, name)
		var errs []error
		for _, err := range u.Range(t.Context(), c.q) {
			errs = append(errs, err)
		}
		require.Len(t, errs, 1, name)
		require.ErrorIs(t, errs[0], c.want, name)
	}
}

func TestRangeContinuesAfterAnUndecodableRecord(t *testing.T) {
	s := newStore(t, store.Options{})
	u := open(t, s)
	fill(t, u, 3)
	texts, err := table.OpenWith[int64](t.Context(), s, "users", table.Options[string]{Accept: "codec=plain record=string"})
	require.NoError(t, err)
	require.NoError(t, texts.Set(t.Context(), 2, "top secret"))

	failed := map[int64]bool{}
	for row, err := range u.Range(t.Context(), u.ByKey()) {
		failed[row.Key] = err != nil
		if err != nil {
			require.ErrorIs(t, err, types.ErrDecode)
			require.NotContains(t, err.Error(), "secret")
		}
	}
	require.Equal(t, map[int64]bool{1: false, 2: true, 3: false}, failed)
}

func TestCallsHonorTheirContext(t *testing.T) {
	s := newStore(t, store.Options{})
	u := open(t, s, byEmail)
	fill(t, u, 2)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	require.ErrorIs(t, errorOf2(u.Get(ctx, 1)), context.Canceled)
	require.ErrorIs(t, errorOf2(u.First(ctx, byEmail)), context.Canceled)
	require.ErrorIs(t, u.Set(ctx, 3, user(3)), context.Canceled)

	err := s.Update(t.Context(), func(ctx context.Context, _ *store.Tx) error {
		require.ErrorIs(t, errorOf2(u.Get(ctx, 1)), store.ErrInTx)
		return errorOf2(u.First(ctx, byEmail))
	})
	require.ErrorIs(t, err, store.ErrInTx)
}
