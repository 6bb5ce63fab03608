package types_test

import (
	"context"
	"iter"
	"math"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

// mixed holds the same values in a collection of each type, with an undecodable element after the second value.
type mixed[T comparable] struct {
	s      *store.Store
	values []T
	list   types.List[T]
	set    types.Set[T]
	zset   types.ZSet[T]
	hash   types.Hash[string, T]
}

func mix[T comparable](t *testing.T, values ...T) *mixed[T] {
	s, ctx := newStore(t), t.Context()
	m := &mixed[T]{s, values, types.NewList[T](s, "list"), types.NewSet[T](s, "set"), types.NewZSet[T](s, "zset"), types.NewHash[string, T](s, "hash")}
	for i, v := range values {
		if i == 2 {
			_, err := types.NewList[string](s, "list").PushBack(ctx, unreadable)
			require.NoError(t, err)
			_, err = types.NewHash[string, string](s, "hash").Set(ctx, "?", unreadable)
			require.NoError(t, err)
		}
		_, err := m.list.PushBack(ctx, v)
		require.NoError(t, err)
		_, err = m.set.Add(ctx, v)
		require.NoError(t, err)
		_, err = m.zset.Add(ctx, v, float64(i))
		require.NoError(t, err)
		_, err = m.hash.Set(ctx, string(rune('a'+i)), v)
		require.NoError(t, err)
	}

	// An undecodable member would fail later additions, so it comes last.
	if len(values) > 2 {
		_, err := types.NewSet[string](s, "set").Add(ctx, unreadable)
		require.NoError(t, err)
		_, err = types.NewZSet[string](s, "zset").Add(ctx, unreadable, 1.5)
		require.NoError(t, err)
	}
	return m
}

func ofScored[T any](scored []types.Scored[T]) (vs []T) {
	for _, m := range scored {
		vs = append(vs, m.Member)
	}
	return vs
}

// removingCalls returns the calls that remove and return several elements.
func removingCalls[T comparable](ctx context.Context, m *mixed[T]) map[string]func() ([]T, error) {
	const all = 10
	return map[string]func() ([]T, error){
		"List.PopFrontN": func() ([]T, error) { return m.list.PopFrontN(ctx, all) },
		"List.PopBackN":  func() ([]T, error) { return m.list.PopBackN(ctx, all) },
		"PopFirst": func() ([]T, error) {
			_, vs, err := types.PopFirst(ctx, types.Front, all, m.list)
			return vs, err
		},
		"WaitPopFirst": func() ([]T, error) {
			_, vs, err := types.WaitPopFirst(ctx, types.Front, all, m.list)
			return vs, err
		},
		"Set.PopN": func() ([]T, error) { return m.set.PopN(ctx, all) },
		"ZSet.PopMinN": func() ([]T, error) {
			vs, err := m.zset.PopMinN(ctx, all)
			return ofScored(vs), err
		},
		"ZSet.PopMaxN": func() ([]T, error) {
			vs, err := m.zset.PopMaxN(ctx, all)
			return ofScored(vs), err
		},
		"PopFirstScored": func() ([]T, error) {
			_, vs, err := types.PopFirstScored(ctx, types.Lowest, all, m.zset)
			return ofScored(vs), err
		},
		"WaitPopFirstScored": func() ([]T, error) {
			_, vs, err := types.WaitPopFirstScored(ctx, types.Lowest, all, m.zset)
			return ofScored(vs), err
		},
		"Hash.GetRemove": func() (vs []T, err error) {
			values, err := m.hash.GetRemove(ctx, "a", "?", "b", "none", "c", "d")
			for _, v := range values {
				if v.OK {
					vs = append(vs, v.V)
				}
			}
			return vs, err
		},
	}
}

// TestPopReturnsDecodableElements checks that if one removed element cannot be decoded, the others are returned
// with the error.
func TestPopReturnsDecodableElements(t *testing.T) {
	t.Run("numbers", func(t *testing.T) { checkRemovingCalls(t, 1, 2, 3, 4) })
	t.Run("structs", func(t *testing.T) { checkRemovingCalls(t, job{ID: 1}, job{ID: 2}, job{ID: 3}, job{ID: 4}) })
}

func checkRemovingCalls[T comparable](t *testing.T, values ...T) {
	for name := range removingCalls(t.Context(), mix(t, values...)) {
		t.Run(name, func(t *testing.T) {
			m := mix(t, values...)
			vs, err := removingCalls(t.Context(), m)[name]()
			require.ErrorIs(t, err, types.ErrDecode)
			require.NotContains(t, err.Error(), unreadable)
			require.ElementsMatch(t, values, vs)
		})
	}
}

// TestIteratorsStopAtDecodeError checks that the elements before the undecodable one are yielded.
func TestIteratorsStopAtDecodeError(t *testing.T) {
	t.Run("numbers", func(t *testing.T) { yieldBefore(t, 1, 2, 3, 4, 5) })
	t.Run("structs", func(t *testing.T) { yieldBefore(t, job{ID: 1}, job{ID: 2}, job{ID: 3}, job{ID: 4}, job{ID: 5}) })
}

func yieldBefore[T comparable](t *testing.T, a, b, c, d, e T) {
	m, ctx := mix(t, a, b, c, d, e), t.Context()
	require.Equal(t, []T{a, b}, until(t, m.list.All(ctx)))
	require.Equal(t, []T{e, d, c}, until(t, m.list.Backward(ctx)))
	require.Equal(t, []T{a, b}, ofScored(until(t, m.zset.All(ctx))))
	require.Equal(t, []T{e, d, c}, ofScored(until(t, m.zset.Backward(ctx))))
	require.Subset(t, m.values, until(t, m.set.All(ctx)))
	until(t, m.zset.Scan(ctx, ""))
	until(t, m.hash.All(ctx))
	_, err := types.NewSet[string](m.s, "more").Add(ctx, "1", "x", "2")
	require.NoError(t, err)
	require.Equal(t, []int{1}, until(t, types.NewSet[int](m.s, "more").All(ctx)),
		"a small set must yield its members in insertion order, up to the first undecodable one")
}

// until returns the elements that all yields, and requires it to end with ErrDecode.
func until[E any](t *testing.T, all iter.Seq2[E, error]) (list []E) {
	t.Helper()
	var last error
	for e, err := range all {
		require.NoError(t, last)
		if last = err; err == nil {
			list = append(list, e)
		}
	}
	require.ErrorIs(t, last, types.ErrDecode)
	return list
}

// TestMultiKeyErrorNamesKey checks that GetMany and SetMany name the key whose value cannot be decoded or encoded.
func TestMultiKeyErrorNamesKey(t *testing.T) {
	s, ctx := newStore(t), t.Context()
	require.NoError(t, types.SetMany(ctx, s, types.Pair[string, string]{Key: "a", Value: "1"}, types.Pair[string, string]{Key: "token", Value: unreadable}))
	values, err := types.GetMany[int](ctx, s, "none", "a", "token", "a")
	requireRedacted(t, err, types.ErrDecode)
	require.Equal(t, []types.Maybe[int]{{}, {V: 1, OK: true}, {}, {V: 1, OK: true}}, values)
	err = types.SetMany(ctx, s, types.Pair[string, any]{Key: "a", Value: 2}, types.Pair[string, any]{Key: "token", Value: math.Sqrt})
	requireRedacted(t, err, types.ErrEncode)
	one, _, err := types.NewString[int](s, "a").Get(ctx)
	require.NoError(t, err)
	require.Equal(t, 1, one)
}

// TestEmptyIsNotMissing checks that small and large collections preserve empty elements.
func TestEmptyIsNotMissing(t *testing.T) {
	for _, size := range []int{0, 1000} {
		m, ctx := mix[string](t), t.Context()
		want := []string{""}
		for i := range size {
			want = append(want, string(rune('a'+i)))
		}
		for i, v := range want {
			_, err := m.list.PushBack(ctx, v)
			require.NoError(t, err)
			_, err = m.set.Add(ctx, v)
			require.NoError(t, err)
			_, err = m.zset.Add(ctx, v, float64(i))
			require.NoError(t, err)
			_, err = m.hash.Set(ctx, v, "")
			require.NoError(t, err)
		}
		values, err := m.hash.GetMany(ctx, "")
		require.NoError(t, err)
		require.Equal(t, []types.Maybe[string]{{OK: true}}, values)
		pairs, err := m.hash.Entries(ctx)
		require.NoError(t, err)
		require.Len(t, pairs, len(want))
		vs, err := m.set.PopN(ctx, 2000)
		require.NoError(t, err)
		require.ElementsMatch(t, want, vs)
		scored, err := m.zset.PopMinN(ctx, 2000)
		require.NoError(t, err)
		require.Equal(t, want, ofScored(scored))
		vs, err = m.list.PopFrontN(ctx, 2000)
		require.NoError(t, err)
		require.Equal(t, want, vs)
	}
}

func TestListWithSeveralUndecodableElements(t *testing.T) {
	s, ctx := newStore(t), t.Context()
	newList(t, s, "list", "1", "x", "2", "y", "z", "3", "4")
	numbers := types.NewList[int](s, "list")
	require.Equal(t, []int{1}, until(t, numbers.All(ctx)))
	require.Equal(t, []int{4, 3}, until(t, numbers.Backward(ctx)))
	all, err := numbers.Range(ctx, 0, -1)
	require.ErrorIs(t, err, types.ErrDecode)
	require.Equal(t, []int{1, 2, 3, 4}, all)
}

func TestLimitsOfNumericTypes(t *testing.T) {
	requireLimit[int8](t, -128, "-128", "-129")
	requireLimit[int16](t, 32767, "32767", "32768")
	requireLimit[int32](t, -2147483648, "-2147483648", "-2147483649")
	requireLimit[int64](t, 9223372036854775807, "9223372036854775807", "9223372036854775808")
	requireLimit[uint8](t, 255, "255", "256")
	requireLimit[uint32](t, 4294967295, "4294967295", "4294967296")
	requireLimit[float32](t, 3e38, "3e+38", "4e+38")
}

func TestIntegersAreStoredAsDecimalText(t *testing.T) {
	s, ctx := newStore(t), t.Context()
	for _, n := range []int64{0, 1, 9, 10, 100, 1203, 1e14 - 1, 1e14, 0, -1, math.MaxInt64, math.MinInt64} {
		require.NoError(t, types.NewString[int64](s, "k").Set(ctx, n))
		text, _, err := types.NewString[string](s, "k").Get(ctx)
		require.NoError(t, err)
		require.Equal(t, strconv.FormatInt(n, 10), text)
	}
}

func TestHashGetReportsInvalidNumber(t *testing.T) {
	s, ctx := newStore(t), t.Context()
	require.NoError(t, errorOf(types.NewHash[string, string](s, "k").Set(ctx, "f", "text")))
	n, ok, err := types.NewHash[string, int](s, "k").Get(ctx, "f")
	require.ErrorIs(t, err, types.ErrDecode)
	require.False(t, ok)
	require.Zero(t, n)
}

// requireLimit checks that limit is stored as text, and that beyond is out of T's range.
func requireLimit[T any](t *testing.T, limit T, text, beyond string) {
	t.Helper()
	s := newStore(t)
	form("limit", limit, text).check(t, s)
	require.NoError(t, putValue(t, s, nil, "beyond", beyond))
	v, _, err := getValue[T](t, s, nil, "beyond")
	require.ErrorIs(t, err, types.ErrDecode)
	require.Zero(t, v)
}
