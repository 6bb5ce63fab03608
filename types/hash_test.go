package types_test

import (
	"fmt"
	"io"
	"math"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

type pair = types.Pair[string, string]

// newHash creates a hash with the given entries.
func newHash(t testing.TB, db store.DB, key string, pairs ...pair) types.Hash[string, string] {
	t.Helper()
	h := types.NewHash[string, string](db, key)
	_, err := h.SetMany(t.Context(), pairs...)
	require.NoError(t, err)
	return h
}

func entries(t testing.TB, h types.Hash[string, string]) []pair {
	t.Helper()
	list, err := h.Entries(t.Context())
	require.NoError(t, err)
	return list
}

func TestHashSet(t *testing.T) {
	s, ctx := newStore(t), t.Context()
	h := types.NewHash[string, string](s, "h")
	added, err := h.Set(ctx, "a", "1")
	require.NoError(t, err)
	require.True(t, added)
	added, err = h.Set(ctx, "a", "2")
	require.NoError(t, err)
	require.False(t, added)
	n, err := h.SetMany(ctx, pair{"a", "3"}, pair{"b", "4"}, pair{"c", ""})
	require.NoError(t, err)
	require.EqualValues(t, 2, n)
	n, err = h.SetMany(ctx)
	require.NoError(t, err)
	require.Zero(t, n)
	ok, err := h.SetIfAbsent(ctx, "a", "5")
	require.NoError(t, err)
	require.False(t, ok)
	ok, err = h.SetIfAbsent(ctx, "d", "6")
	require.NoError(t, err)
	require.True(t, ok)
	require.ElementsMatch(t, []pair{{"a", "3"}, {"b", "4"}, {"c", ""}, {"d", "6"}}, entries(t, h))
}

func TestHashSetWithCondition(t *testing.T) {
	s, ctx := newStore(t), t.Context()
	h := newHash(t, s, "h", pair{"a", "1"})
	for _, c := range []struct {
		name string
		cond types.Condition
		in   []pair
		ok   bool
	}{
		{"one field exists", types.IfAbsent, []pair{{"a", "2"}, {"b", "2"}}, false},
		{"no field exists", types.IfAbsent, []pair{{"b", "3"}, {"c", "3"}}, true},
		{"one field is missing", types.IfPresent, []pair{{"a", "4"}, {"d", "4"}}, false},
		{"all fields exist", types.IfPresent, []pair{{"a", "5"}, {"b", "5"}}, true},
		{"always", types.Always, []pair{{"c", "6"}}, true},
		{"nothing", types.Always, nil, false},
	} {
		ok, err := h.SetWith(ctx, types.HSetOptions{If: c.cond}, c.in...)
		require.NoError(t, err)
		require.Equal(t, c.ok, ok, c.name)
	}
	require.ElementsMatch(t, []pair{{"a", "5"}, {"b", "5"}, {"c", "6"}}, entries(t, h))
}

func TestHashReads(t *testing.T) {
	s, ctx := newStore(t), t.Context()
	h := newHash(t, s, "h", pair{"a", "one"}, pair{"b", ""})
	v, ok, err := h.Get(ctx, "a")
	require.NoError(t, err)
	require.Equal(t, []any{"one", true}, []any{v, ok})
	v, ok, err = h.Get(ctx, "b")
	require.NoError(t, err)
	require.Equal(t, []any{"", true}, []any{v, ok})
	_, ok, err = h.Get(ctx, "x")
	require.NoError(t, err)
	require.False(t, ok)
	many, err := h.GetMany(ctx, "b", "x", "a", "a")
	require.NoError(t, err)
	require.Equal(t, []types.Maybe[string]{{"", true}, {}, {"one", true}, {"one", true}}, many)
	fields, err := h.Fields(ctx)
	require.NoError(t, err)
	require.ElementsMatch(t, []string{"a", "b"}, fields)
	values, err := h.Values(ctx)
	require.NoError(t, err)
	require.ElementsMatch(t, []string{"one", ""}, values)
	n, err := h.Len(ctx)
	require.NoError(t, err)
	require.EqualValues(t, 2, n)
	for field, size := range map[string]int64{"a": 3, "b": 0, "x": 0} {
		n, err = h.Size(ctx, field)
		require.NoError(t, err)
		require.Equal(t, size, n, field)
	}
	for field, want := range map[string]bool{"a": true, "b": true, "x": false} {
		has, err := h.Has(ctx, field)
		require.NoError(t, err)
		require.Equal(t, want, has, field)
	}
}

func TestHashRemove(t *testing.T) {
	s, ctx := newStore(t), t.Context()
	h := newHash(t, s, "h", pair{"a", "1"}, pair{"b", "2"}, pair{"c", "3"}, pair{"d", "4"})
	n, err := h.Remove(ctx, "x", "a", "d")
	require.NoError(t, err)
	require.EqualValues(t, 2, n)
	got, err := h.GetRemove(ctx, "b", "x", "a")
	require.NoError(t, err)
	require.Equal(t, []types.Maybe[string]{{"2", true}, {}, {}}, got)
	require.Equal(t, []pair{{"c", "3"}}, entries(t, h))
	_, err = h.Remove(ctx, "c")
	require.NoError(t, err)
	there, err := h.Exists(ctx)
	require.NoError(t, err)
	require.False(t, there, "removing the last field must delete the hash")
}

func TestHashAdd(t *testing.T) {
	s, ctx := newStore(t), t.Context()
	h := newHash(t, s, "h", pair{"word", "x"}, pair{"most", fmt.Sprint(int64(math.MaxInt64))}, pair{"f", "1.5"})
	for _, want := range []int64{3, 6} {
		n, err := h.Add(ctx, "n", 3)
		require.NoError(t, err)
		require.Equal(t, want, n)
	}
	_, err := h.Add(ctx, "word", 1)
	require.ErrorIs(t, err, store.ErrNotInteger)
	_, err = h.Add(ctx, "most", 1)
	require.ErrorIs(t, err, store.ErrOverflow)
	f, err := h.AddFloat(ctx, "f", 1.25)
	require.NoError(t, err)
	require.Equal(t, 2.75, f)
	f, err = h.AddFloat(ctx, "g", -1e3)
	require.NoError(t, err)
	require.Equal(t, -1000.0, f)
	_, err = h.AddFloat(ctx, "word", 1)
	require.ErrorIs(t, err, store.ErrNotFloat)
	for _, x := range []float64{math.NaN(), math.Inf(1)} {
		_, err = h.AddFloat(ctx, "f", x)
		require.ErrorIs(t, err, store.ErrInfinite)
	}
	v, _, err := h.Get(ctx, "f")
	require.NoError(t, err)
	require.Equal(t, "2.75", v)
}

func TestRejectedAddCreatesNoKey(t *testing.T) {
	s, ctx := newStore(t), t.Context()
	h := types.NewHash[bool, shortID](s, "h")

	// The fast path applies only to a stripe that has held a key.
	require.NoError(t, errorOf(h.Set(ctx, true, 1)))
	require.NoError(t, errorOf(h.Delete(ctx)))

	for _, n := range []int64{-1, math.MaxUint16 + 1} {
		require.ErrorIs(t, errorOf(h.Add(ctx, true, n)), store.ErrOverflow)
		exists, err := h.Exists(ctx)
		require.NoError(t, err)
		require.False(t, exists)
		require.NoError(t, errorOf(s.Backup(ctx, io.Discard)))
	}
}

func TestHashOfManyTypes(t *testing.T) {
	s := newStore(t)
	hashRoundTrip(t, s, job{ID: 3}, job{ID: 4})
	hashRoundTrip(t, s, 7, -1)
	hashRoundTrip(t, s, "f", []byte("bytes"))
	hashRoundTrip(t, s, true, shortID(65535))
}

func hashRoundTrip[F, V any](t *testing.T, s *store.Store, f F, v V) {
	t.Helper()
	h, ctx := types.NewHash[F, V](s, fmt.Sprintf("%T %T", f, v)), t.Context()
	_, err := h.Set(ctx, f, v)
	require.NoError(t, err)
	got, ok, err := h.Get(ctx, f)
	require.NoError(t, err)
	require.True(t, ok)
	require.Equal(t, v, got)
	list, err := h.Entries(ctx)
	require.NoError(t, err)
	require.Equal(t, []types.Pair[F, V]{{f, v}}, list)
}

func TestHashAllocs(t *testing.T) {
	s, ctx := newStore(t), t.Context()
	for name, n := range map[string]int{"small": 3, "big": 1000} {
		t.Run(name, func(t *testing.T) {
			text, num := types.NewHash[string, string](s, name), types.NewHash[int, int](s, name+" numbers")
			for i := range n {
				_, err := text.Set(ctx, fmt.Sprint(i), "some value")
				require.NoError(t, err)
				_, err = num.Set(ctx, i, i)
				require.NoError(t, err)
			}
			requireMaxAllocs(t, 1, func() { _, _, _ = text.Get(ctx, "2") })
			requireMaxAllocs(t, 0, func() { _, _, _ = text.Get(ctx, "x") })
			requireMaxAllocs(t, 0, func() { _, _, _ = num.Get(ctx, 2) })
			requireMaxAllocs(t, 0, func() { _, _ = text.Set(ctx, "2", "other value") })
			requireMaxAllocs(t, 0, func() { _, _ = num.Set(ctx, 2, 3) })
			requireMaxAllocs(t, 0, func() { _, _ = text.Has(ctx, "2") })
		})
	}
}
