package types_test

import (
	"context"
	"fmt"
	"iter"
	"runtime"
	"strings"
	"testing"
	"unsafe"
	"weak"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

// maxShared is the documented size of the largest allocation that returned values share.
const maxShared = 256

// bulkReads runs every call that returns several strings or byte slices on n values of the given length. It passes
// each result to check.
func bulkReads[T string | []byte](t *testing.T, n, length int, check func(call string, values []T)) {
	ctx := t.Context()
	s := newStore(t)
	hash := types.NewHash[string, T](s, "hash")
	list := types.NewList[T](s, "list")
	set := types.NewSet[T](s, "set")
	zset := types.NewZSet[T](s, "zset")
	geo := types.NewGeo[T](s, "geo")
	stream := types.NewStream[T](s, "stream")
	noSet := types.NewSet[T](s, "missing")
	keys := make([]string, n)
	values := make([]T, n)
	pairs := make([]types.Pair[string, T], n)
	scored := make([]types.Scored[T], n)
	for i := range n {
		keys[i] = fmt.Sprintf("key:%016d", i)
		values[i] = T(fmt.Sprintf("v%0*d", length-1, i))
		pairs[i] = types.Pair[string, T]{Key: keys[i], Value: values[i]}
		scored[i] = types.Scored[T]{Member: values[i], Score: float64(i)}
		okValue(geo.Add(ctx, types.Location[T]{Member: values[i]}))
		okValue(stream.Add(ctx, values[i]))
	}
	require.NoError(t, types.SetMany(ctx, s, pairs...))
	okValue(hash.SetMany(ctx, pairs...))
	okValue(list.PushBack(ctx, values...))
	okValue(set.Add(ctx, values...))
	okValue(zset.AddMany(ctx, scored...))

	// take checks the values of type T in a result, whatever its elements are.
	take := func(call string, result any) {
		var found []T
		switch result := result.(type) {
		case []T:
			found = result
		case []types.Maybe[T]:
			found = project(result, func(m types.Maybe[T]) T { return m.V })
		case []types.Pair[string, T]:
			found = project(result, func(p types.Pair[string, T]) T { return p.Value })
		case []types.Scored[T]:
			found = project(result, func(m types.Scored[T]) T { return m.Member })
		case []types.Nearby[T]:
			found = project(result, func(m types.Nearby[T]) T { return m.Member })
		case []types.Entry[T]:
			found = project(result, func(e types.Entry[T]) T { return e.V })
		default:
			return // keys and fields are strings, and Sort returns byte slices
		}
		require.NotEmpty(t, found, call)
		check(call, found)
	}
	all := int64(n)
	part := all / 4
	var o types.CombineOptions
	take("GetMany", okValue(types.GetMany[T](ctx, s, keys...)))
	require.NoError(t, s.View(ctx, func(ctx context.Context, tx *store.Tx) error {
		take("GetMany in a transaction", okValue(types.GetMany[T](ctx, tx, keys...)))
		return nil
	}, keys...))
	take("Store.Keys", okValue(s.Keys(ctx, "key:*")))
	take("Store.Scan", okValues(s.Scan(ctx, store.ScanOptions{Prefix: "key:"})))
	take("Store.Sort", okValue(s.Sort(ctx, "list", store.SortOptions{Alpha: true})))
	take("Hash.All", okValues(hash.All(ctx)))
	take("Hash.Entries", okValue(hash.Entries(ctx)))
	take("Hash.Fields", okValue(hash.Fields(ctx)))
	take("Hash.ScanFields", okValues(hash.ScanFields(ctx, "")))
	take("Hash.Values", okValue(hash.Values(ctx)))
	take("Hash.Sample", okValue(hash.Sample(ctx, all)))
	take("Hash.SampleRepeating", okValue(hash.SampleRepeating(ctx, all)))
	take("Hash.GetMany", okValue(hash.GetMany(ctx, keys...)))
	take("Hash.GetExpire", okValue(hash.GetExpire(ctx, types.Expiry{}, keys...)))
	take("Hash.GetRemove", okValue(hash.GetRemove(ctx, keys...)))
	take("List.All", okValues(list.All(ctx)))
	take("List.Backward", okValues(list.Backward(ctx)))
	take("List.Range", okValue(list.Range(ctx, 0, -1)))
	take("List.PopFrontN", okValue(list.PopFrontN(ctx, part)))
	take("List.PopBackN", okValue(list.PopBackN(ctx, part)))
	_, popped, err := types.PopFirst(ctx, types.Front, part, list)
	take("PopFirst", okValue(popped, err))
	take("Set.All", okValues(set.All(ctx)))
	take("Set.Members", okValue(set.Members(ctx)))
	take("Set.Inter", okValue(set.Inter(ctx, set)))
	take("Set.Union", okValue(set.Union(ctx, noSet)))
	take("Set.Diff", okValue(set.Diff(ctx, noSet)))
	take("Set.Sample", okValue(set.Sample(ctx, all)))
	take("Set.SampleRepeating", okValue(set.SampleRepeating(ctx, all)))
	take("Set.PopN", okValue(set.PopN(ctx, all)))
	take("ZSet.All", okValues(zset.All(ctx)))
	take("ZSet.Backward", okValues(zset.Backward(ctx)))
	take("ZSet.Scan", okValues(zset.Scan(ctx, "")))
	take("ZSet.Range", okValue(zset.Range(ctx, types.ByRank(0, -1))))
	take("ZSet.Range, short", okValue(zset.Range(ctx, types.ByRank(0, 15))))
	take("ZSet.Union", okValue(zset.Union(ctx, o)))
	take("ZSet.Inter", okValue(zset.Inter(ctx, o)))
	take("ZSet.Diff", okValue(zset.Diff(ctx)))
	take("ZSet.Sample", okValue(zset.Sample(ctx, all)))
	take("ZSet.SampleRepeating", okValue(zset.SampleRepeating(ctx, all)))
	take("ZSet.PopMinN", okValue(zset.PopMinN(ctx, part)))
	take("ZSet.PopMaxN", okValue(zset.PopMaxN(ctx, part)))
	_, lowest, err := types.PopFirstScored(ctx, types.Lowest, part, zset)
	take("PopFirstScored", okValue(lowest, err))
	take("Geo.Search", okValue(geo.Search(ctx, types.Point{}, types.Circle(1000))))
	take("Geo.SearchAround", okValue(geo.SearchAround(ctx, values[0], types.Circle(1000))))
	take("Stream.Range", okValue(stream.Range(ctx, types.EntryID{}, types.LastID, all)))
	take("Stream.After", okValues(stream.After(ctx, types.EntryID{})))
	take("Stream.Backward", okValues(stream.Backward(ctx)))
}

func okValue[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func okValues[T any](seq iter.Seq2[T, error]) (list []T) {
	for v, err := range seq {
		list = append(list, okValue(v, err))
	}
	return list
}

func project[E, T any](list []E, part func(E) T) (parts []T) {
	for _, e := range list {
		parts = append(parts, part(e))
	}
	return parts
}

func TestBulkResultsShareLittleMemory(t *testing.T) {
	for _, length := range []int{20, 300} {
		t.Run(fmt.Sprint("strings of ", length), func(t *testing.T) { testRetention[string](t, length) })
		t.Run(fmt.Sprint("byte slices of ", length), func(t *testing.T) { testRetention[[]byte](t, length) })
	}
}

// testRetention retains one value of each result, and counts the others that survive a garbage collection.
func testRetention[T string | []byte](t *testing.T, length int) {
	type result struct {
		retained T
		all      []weak.Pointer[byte]
	}
	results := map[string]result{}
	bulkReads(t, 60, length, func(call string, values []T) {
		// The first word of a string or a slice points to its bytes.
		pointer := func(v T) weak.Pointer[byte] { return weak.Make(*(**byte)(unsafe.Pointer(&v))) }
		results[call] = result{values[len(values)/2], project(values, pointer)}
	})
	runtime.GC()
	for call, r := range results {
		live := 0
		for _, p := range r.all {
			if p.Value() != nil {
				live += len(r.retained)
			}
		}
		require.LessOrEqual(t, live, max(maxShared, len(r.retained)), call)
		runtime.KeepAlive(r.retained)
	}
}

func TestBulkByteSlicesDoNotOverwriteEachOther(t *testing.T) {
	const length = 20
	bulkReads(t, 60, length, func(call string, values [][]byte) {
		for _, v := range values {
			_ = append(v, '!')
		}
		for _, v := range values {
			require.Len(t, v, length, call)
			require.False(t, strings.Contains(string(v), "!"), call)
		}
	})
}
