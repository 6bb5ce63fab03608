package bench

import (
	"context"
	"fmt"
	"iter"
	"runtime"
	"testing"
	"time"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

// batchElements is the number of elements that one round of BenchmarkBatches handles, in batches of any size.
const batchElements = 10_000

// A batchData holds the elements of one batch, and a collection of each type for them.
type batchData struct {
	store     *store.Store
	n         int64
	names     []string // keys, fields and members
	pairs     []types.Pair[string, string]
	scored    []types.Scored[string]
	locations []types.Location[string]

	hash  types.Hash[string, string]
	list  types.List[string]
	set   types.Set[string]
	other types.Set[string] // has the same members as set
	zset  types.ZSet[string]
	geo   types.Geo[string]
	bloom types.BloomFilter[string]
	hll   types.HyperLogLog[string]
	cache *types.Cache[string, string]
}

func newBatchData(s *store.Store, cache *types.Cache[string, string], id, n int) *batchData {
	key := fmt.Sprint(id)
	d := &batchData{
		store: s, n: int64(n), cache: cache,
		hash:  types.NewHash[string, string](s, "hash"+key),
		list:  types.NewList[string](s, "list"+key),
		set:   types.NewSet[string](s, "set"+key),
		other: types.NewSet[string](s, "other"+key),
		zset:  types.NewZSet[string](s, "zset"+key),
		geo:   types.NewGeo[string](s, "geo"+key),
		bloom: types.NewBloomFilter[string](s, "bloom"+key),
		hll:   types.NewHyperLogLog[string](s, "hll"+key),
	}
	for i := range n {
		random := uint32(id*n+i) * 2654435761
		name := fmt.Sprintf("member:%08x", random)
		at := types.Point{Lon: float64(random>>16) / 1e6, Lat: float64(random&0xffff) / 1e6}
		d.names = append(d.names, name)
		d.pairs = append(d.pairs, types.Pair[string, string]{Key: name, Value: "a value of 24 characters"})
		d.scored = append(d.scored, types.Scored[string]{Member: name, Score: float64(random)})
		d.locations = append(d.locations, types.Location[string]{Member: name, At: at})
	}
	return d
}

// A batchRow compares a call on all elements of a batchData with a call on each.
type batchRow struct {
	name   string
	fill   func(d *batchData) // runs before the first round
	refill bool               // the calls undo fill, so it runs before every round
	whole  bool               // the batch covers the whole store or cache, so all rounds use one batchData
	batch  func(d *batchData)
	single func(d *batchData, i int)
}

func succeed[T any](_ T, err error) { check(err) }

func succeed2[T, U any](_ T, _ U, err error) { check(err) }

func exhaust[T any](seq iter.Seq2[T, error]) {
	for _, err := range seq {
		check(err)
	}
}

func keyBatches(ctx context.Context) []batchRow {
	str := func(d *batchData, i int) types.String[string] { return types.NewString[string](d.store, d.names[i]) }
	fill := func(d *batchData) { check(types.SetMany(ctx, d.store, d.pairs...)) }
	empty := func(d *batchData) { succeed(d.store.Delete(ctx, d.names...)) }
	get := func(d *batchData, i int) { succeed2(str(d, i).Get(ctx)) }
	set := func(d *batchData, i int) { check(str(d, i).Set(ctx, d.pairs[i].Value)) }
	exists := func(d *batchData, i int) { succeed(str(d, i).Exists(ctx)) }
	return []batchRow{
		{name: "GetMany", fill: fill, single: get,
			batch: func(d *batchData) { succeed(types.GetMany[string](ctx, d.store, d.names...)) }},
		{name: "SetMany", fill: fill, batch: fill, single: set},
		{name: "SetMany,new", fill: empty, refill: true, batch: fill, single: set},
		{name: "SetManyWith,TTL", fill: fill,
			batch:  func(d *batchData) { check(types.SetManyWith(ctx, d.store, nil, types.After(time.Hour), d.pairs...)) },
			single: func(d *batchData, i int) { check(str(d, i).SetFor(ctx, d.pairs[i].Value, time.Hour)) }},
		{name: "SetManyIfAbsent", fill: empty, refill: true,
			batch: func(d *batchData) { succeed(types.SetManyIfAbsent(ctx, d.store, d.pairs...)) },
			single: func(d *batchData, i int) {
				succeed(str(d, i).SetWith(ctx, d.pairs[i].Value, types.SetOptions{If: types.IfAbsent}))
			}},
		{name: "Store.Delete", fill: fill, refill: true, batch: empty,
			single: func(d *batchData, i int) { succeed(str(d, i).Delete(ctx)) }},
		{name: "Store.Exists", fill: fill, single: exists,
			batch: func(d *batchData) { succeed(d.store.Exists(ctx, d.names...)) }},
		{name: "Store.Touch", fill: fill,
			batch:  func(d *batchData) { succeed(d.store.Touch(ctx, d.names...)) },
			single: func(d *batchData, i int) { succeed(d.store.Touch(ctx, d.names[i])) }},
		{name: "Store.Keys", fill: fill, whole: true, single: exists,
			batch: func(d *batchData) { succeed(d.store.Keys(ctx, "*")) }},
		{name: "Store.Scan", fill: fill, whole: true, single: exists,
			batch: func(d *batchData) { exhaust(d.store.Scan(ctx, store.ScanOptions{})) }},
	}
}

func hashBatches(ctx context.Context) []batchRow {
	fill := func(d *batchData) { succeed(d.hash.SetMany(ctx, d.pairs...)) }
	empty := func(d *batchData) { succeed(d.hash.Delete(ctx)) }
	expire := func(d *batchData) { succeed(d.hash.ExpireFields(ctx, time.Hour, store.Always, d.names...)) }
	fillExpiring := func(d *batchData) {
		fill(d)
		expire(d)
	}
	get := func(d *batchData, i int) { succeed2(d.hash.Get(ctx, d.names[i])) }
	set := func(d *batchData, i int) { succeed(d.hash.Set(ctx, d.names[i], d.pairs[i].Value)) }
	random := func(d *batchData, _ int) { succeed2(d.hash.Random(ctx)) }
	ttl := func(d *batchData, i int) { succeed2(d.hash.FieldTTL(ctx, d.names[i])) }
	hour := types.After(time.Hour)
	return []batchRow{
		{name: "Hash.SetMany", fill: fill, batch: fill, single: set},
		{name: "Hash.SetMany,new", fill: empty, refill: true, batch: fill, single: set},
		{name: "Hash.SetWith", fill: fill,
			batch:  func(d *batchData) { succeed(d.hash.SetWith(ctx, types.HSetOptions{Expiry: hour}, d.pairs...)) },
			single: func(d *batchData, i int) { succeed(d.hash.SetWith(ctx, types.HSetOptions{Expiry: hour}, d.pairs[i])) }},
		{name: "Hash.Remove", fill: fill, refill: true,
			batch:  func(d *batchData) { succeed(d.hash.Remove(ctx, d.names...)) },
			single: func(d *batchData, i int) { succeed(d.hash.Remove(ctx, d.names[i])) }},
		{name: "Hash.GetMany", fill: fill, single: get, batch: func(d *batchData) { succeed(d.hash.GetMany(ctx, d.names...)) }},
		{name: "Hash.GetRemove", fill: fill, refill: true,
			batch:  func(d *batchData) { succeed(d.hash.GetRemove(ctx, d.names...)) },
			single: func(d *batchData, i int) { succeed(d.hash.GetRemove(ctx, d.names[i])) }},
		{name: "Hash.GetExpire", fill: fill,
			batch:  func(d *batchData) { succeed(d.hash.GetExpire(ctx, hour, d.names...)) },
			single: func(d *batchData, i int) { succeed(d.hash.GetExpire(ctx, hour, d.names[i])) }},
		{name: "Hash.Entries", fill: fill, single: get, batch: func(d *batchData) { succeed(d.hash.Entries(ctx)) }},
		{name: "Hash.Fields", fill: fill, single: get, batch: func(d *batchData) { succeed(d.hash.Fields(ctx)) }},
		{name: "Hash.Values", fill: fill, single: get, batch: func(d *batchData) { succeed(d.hash.Values(ctx)) }},
		{name: "Hash.All", fill: fill, single: get, batch: func(d *batchData) { exhaust(d.hash.All(ctx)) }},
		{name: "Hash.ScanFields", fill: fill, single: get, batch: func(d *batchData) { exhaust(d.hash.ScanFields(ctx, "m*")) }},
		{name: "Hash.Sample", fill: fill, single: random, batch: func(d *batchData) { succeed(d.hash.Sample(ctx, d.n)) }},
		{name: "Hash.SampleRepeating", fill: fill, single: random,
			batch: func(d *batchData) { succeed(d.hash.SampleRepeating(ctx, d.n)) }},
		{name: "Hash.ExpireFields", fill: fill, batch: expire,
			single: func(d *batchData, i int) { succeed(d.hash.ExpireFields(ctx, time.Hour, store.Always, d.names[i])) }},
		{name: "Hash.PersistFields", fill: fillExpiring, refill: true,
			batch:  func(d *batchData) { succeed(d.hash.PersistFields(ctx, d.names...)) },
			single: func(d *batchData, i int) { succeed(d.hash.PersistFields(ctx, d.names[i])) }},
		{name: "Hash.FieldTTLs", fill: fillExpiring, single: ttl,
			batch: func(d *batchData) { succeed(d.hash.FieldTTLs(ctx, d.names...)) }},
		{name: "Hash.FieldExpireTimes", fill: fillExpiring, single: ttl,
			batch: func(d *batchData) { succeed(d.hash.FieldExpireTimes(ctx, d.names...)) }},
	}
}

func listBatches(ctx context.Context) []batchRow {
	fill := func(d *batchData) { succeed(d.list.PushBack(ctx, d.names...)) }
	empty := func(d *batchData) { succeed(d.list.Delete(ctx)) }
	index := func(d *batchData, i int) { succeed2(d.list.Index(ctx, int64(i))) }
	return []batchRow{
		{name: "List.PushBack", fill: empty, refill: true, batch: fill,
			single: func(d *batchData, i int) { succeed(d.list.PushBack(ctx, d.names[i])) }},
		{name: "List.PushFront", fill: empty, refill: true,
			batch:  func(d *batchData) { succeed(d.list.PushFront(ctx, d.names...)) },
			single: func(d *batchData, i int) { succeed(d.list.PushFront(ctx, d.names[i])) }},
		{name: "List.PushBackCapped", fill: fill,
			batch:  func(d *batchData) { succeed(d.list.PushBackCapped(ctx, d.n, d.names...)) },
			single: func(d *batchData, i int) { succeed(d.list.PushBackCapped(ctx, d.n, d.names[i])) }},
		{name: "List.PopFrontN", fill: fill, refill: true,
			batch:  func(d *batchData) { succeed(d.list.PopFrontN(ctx, d.n)) },
			single: func(d *batchData, _ int) { succeed2(d.list.PopFront(ctx)) }},
		{name: "List.PopBackN", fill: fill, refill: true,
			batch:  func(d *batchData) { succeed(d.list.PopBackN(ctx, d.n)) },
			single: func(d *batchData, _ int) { succeed2(d.list.PopBack(ctx)) }},
		{name: "List.Range", fill: fill, single: index, batch: func(d *batchData) { succeed(d.list.Range(ctx, 0, -1)) }},
		{name: "List.All", fill: fill, single: index, batch: func(d *batchData) { exhaust(d.list.All(ctx)) }},
		{name: "List.Backward", fill: fill, single: index, batch: func(d *batchData) { exhaust(d.list.Backward(ctx)) }},
	}
}

func setBatches(ctx context.Context) []batchRow {
	fill := func(d *batchData) { succeed(d.set.Add(ctx, d.names...)) }
	fillBoth := func(d *batchData) {
		fill(d)
		succeed(d.other.Add(ctx, d.names...))
	}
	empty := func(d *batchData) { succeed(d.set.Delete(ctx)) }
	add := func(d *batchData, i int) { succeed(d.set.Add(ctx, d.names[i])) }
	contains := func(d *batchData, i int) { succeed(d.set.Contains(ctx, d.names[i])) }
	containsBoth := func(d *batchData, i int) {
		contains(d, i)
		succeed(d.other.Contains(ctx, d.names[i]))
	}
	random := func(d *batchData, _ int) { succeed2(d.set.Random(ctx)) }
	return []batchRow{
		{name: "Set.Add", fill: fill, batch: fill, single: add},
		{name: "Set.Add,new", fill: empty, refill: true, batch: fill, single: add},
		{name: "Set.Remove", fill: fill, refill: true,
			batch:  func(d *batchData) { succeed(d.set.Remove(ctx, d.names...)) },
			single: func(d *batchData, i int) { succeed(d.set.Remove(ctx, d.names[i])) }},
		{name: "Set.ContainsEach", fill: fill, single: contains,
			batch: func(d *batchData) { succeed(d.set.ContainsEach(ctx, d.names...)) }},
		{name: "Set.Members", fill: fill, single: contains, batch: func(d *batchData) { succeed(d.set.Members(ctx)) }},
		{name: "Set.All", fill: fill, single: contains, batch: func(d *batchData) { exhaust(d.set.All(ctx)) }},
		{name: "Set.Inter", fill: fillBoth, single: containsBoth, batch: func(d *batchData) { succeed(d.set.Inter(ctx, d.other)) }},
		{name: "Set.Union", fill: fillBoth, single: containsBoth, batch: func(d *batchData) { succeed(d.set.Union(ctx, d.other)) }},
		{name: "Set.Diff", fill: fillBoth, single: containsBoth, batch: func(d *batchData) { succeed(d.set.Diff(ctx, d.other)) }},
		{name: "Set.PopN", fill: fill, refill: true,
			batch:  func(d *batchData) { succeed(d.set.PopN(ctx, d.n)) },
			single: func(d *batchData, _ int) { succeed2(d.set.Pop(ctx)) }},
		{name: "Set.Sample", fill: fill, single: random, batch: func(d *batchData) { succeed(d.set.Sample(ctx, d.n)) }},
		{name: "Set.SampleRepeating", fill: fill, single: random,
			batch: func(d *batchData) { succeed(d.set.SampleRepeating(ctx, d.n)) }},
	}
}

func zsetBatches(ctx context.Context) []batchRow {
	fill := func(d *batchData) { succeed(d.zset.AddMany(ctx, d.scored...)) }
	empty := func(d *batchData) { succeed(d.zset.Delete(ctx)) }
	add := func(d *batchData, i int) { succeed(d.zset.Add(ctx, d.names[i], d.scored[i].Score)) }
	remove := func(d *batchData, i int) { succeed(d.zset.Remove(ctx, d.names[i])) }
	score := func(d *batchData, i int) { succeed2(d.zset.Score(ctx, d.names[i])) }
	random := func(d *batchData, _ int) { succeed2(d.zset.Random(ctx)) }
	all := types.ByRank(0, -1)
	return []batchRow{
		{name: "ZSet.AddMany", fill: fill, batch: fill, single: add},
		{name: "ZSet.AddMany,new", fill: empty, refill: true, batch: fill, single: add},
		{name: "ZSet.Remove", fill: fill, refill: true, single: remove,
			batch: func(d *batchData) { succeed(d.zset.Remove(ctx, d.names...)) }},
		{name: "ZSet.RemoveRange", fill: fill, refill: true, single: remove,
			batch: func(d *batchData) { succeed(d.zset.RemoveRange(ctx, all)) }},
		{name: "ZSet.Scores", fill: fill, single: score, batch: func(d *batchData) { succeed(d.zset.Scores(ctx, d.names...)) }},
		{name: "ZSet.Range", fill: fill, single: score, batch: func(d *batchData) { succeed(d.zset.Range(ctx, all)) }},
		{name: "ZSet.All", fill: fill, single: score, batch: func(d *batchData) { exhaust(d.zset.All(ctx)) }},
		{name: "ZSet.Backward", fill: fill, single: score, batch: func(d *batchData) { exhaust(d.zset.Backward(ctx)) }},
		{name: "ZSet.Scan", fill: fill, single: score, batch: func(d *batchData) { exhaust(d.zset.Scan(ctx, "")) }},
		{name: "ZSet.PopMinN", fill: fill, refill: true,
			batch:  func(d *batchData) { succeed(d.zset.PopMinN(ctx, d.n)) },
			single: func(d *batchData, _ int) { succeed2(d.zset.PopMin(ctx)) }},
		{name: "ZSet.PopMaxN", fill: fill, refill: true,
			batch:  func(d *batchData) { succeed(d.zset.PopMaxN(ctx, d.n)) },
			single: func(d *batchData, _ int) { succeed2(d.zset.PopMax(ctx)) }},
		{name: "ZSet.Sample", fill: fill, single: random, batch: func(d *batchData) { succeed(d.zset.Sample(ctx, d.n)) }},
		{name: "ZSet.SampleRepeating", fill: fill, single: random,
			batch: func(d *batchData) { succeed(d.zset.SampleRepeating(ctx, d.n)) }},
	}
}

func otherBatches(ctx context.Context) []batchRow {
	fillGeo := func(d *batchData) { succeed(d.geo.Add(ctx, d.locations...)) }
	position := func(d *batchData, i int) { succeed2(d.geo.Position(ctx, d.names[i])) }
	fillBloom := func(d *batchData) { succeed(d.bloom.AddEach(ctx, d.names...)) }
	fillHLL := func(d *batchData) { succeed(d.hll.Add(ctx, d.names...)) }
	fillCache := func(d *batchData) {
		for _, p := range d.pairs {
			check(d.cache.Set(ctx, p.Key, p.Value, time.Hour))
		}
	}
	cached := func(d *batchData, i int) { succeed2(d.cache.Get(ctx, d.names[i])) }
	return []batchRow{
		{name: "Geo.Add", fill: fillGeo, batch: fillGeo,
			single: func(d *batchData, i int) { succeed(d.geo.Add(ctx, d.locations[i])) }},
		{name: "Geo.Remove", fill: fillGeo, refill: true,
			batch:  func(d *batchData) { succeed(d.geo.Remove(ctx, d.names...)) },
			single: func(d *batchData, i int) { succeed(d.geo.Remove(ctx, d.names[i])) }},
		{name: "Geo.Positions", fill: fillGeo, single: position,
			batch: func(d *batchData) { succeed(d.geo.Positions(ctx, d.names...)) }},
		{name: "Geo.Search", fill: fillGeo, single: position,
			batch: func(d *batchData) { succeed(d.geo.Search(ctx, types.Point{}, types.Circle(20_000))) }},
		{name: "Bloom.AddEach", fill: fillBloom, batch: fillBloom,
			single: func(d *batchData, i int) { succeed(d.bloom.Add(ctx, d.names[i])) }},
		{name: "Bloom.ContainsEach", fill: fillBloom,
			batch:  func(d *batchData) { succeed(d.bloom.ContainsEach(ctx, d.names...)) },
			single: func(d *batchData, i int) { succeed(d.bloom.Contains(ctx, d.names[i])) }},
		{name: "HyperLogLog.Add", fill: fillHLL, batch: fillHLL,
			single: func(d *batchData, i int) { succeed(d.hll.Add(ctx, d.names[i])) }},
		{name: "Cache.GetMany", fill: fillCache, single: cached,
			batch: func(d *batchData) { succeed(d.cache.GetMany(ctx, d.names...)) }},
		{name: "Cache.All", fill: fillCache, whole: true, single: cached, batch: func(d *batchData) {
			for key := range d.cache.All() {
				must(key != "")
			}
		}},
		{name: "Cache.DeleteFunc", fill: fillCache, whole: true, single: cached,
			batch: func(d *batchData) { succeed(d.cache.DeleteFunc(ctx, func(_, _ string) bool { return false })) }},
	}
}

// BenchmarkBatches compares each bulk call and iterator with single calls on the same elements. It reports the CPU time
// per element of both, and their ratio, which should not exceed 1. Run it with -cpu 1.
func BenchmarkBatches(b *testing.B) {
	for _, rows := range []func(context.Context) []batchRow{
		keyBatches, hashBatches, listBatches, setBatches, zsetBatches, otherBatches,
	} {
		for _, row := range rows(context.Background()) {
			for _, n := range []int{10, 100, batchElements} {
				b.Run(fmt.Sprintf("%s/%d", row.name, n), func(b *testing.B) { row.run(b, n) })
			}
		}
	}
}

func (r batchRow) run(b *testing.B, n int) {
	s := store.New(store.Options{})
	defer func() { check(s.Close()) }()
	cache, err := types.NewCache(s, types.CacheOptions[string, string]{})
	check(err)
	all := make([]*batchData, batchElements/n)
	for id := range all {
		if r.whole && id > 0 {
			all[id] = all[0]
			continue
		}
		all[id] = newBatchData(s, cache, id, n)
		r.fill(all[id])
	}
	singles := func(d *batchData) {
		for i := range n {
			r.single(d, i)
		}
	}
	round := func(call func(*batchData)) time.Duration {
		start := processorTime()
		for _, d := range all {
			call(d)
		}
		elapsed := processorTime() - start
		for i := 0; r.refill && i < len(all); i++ {
			r.fill(all[i])
		}
		return elapsed
	}

	// Each side has a few rounds in a row, so that it pays for most of its own garbage.
	const rounds = 4
	var batch, single time.Duration
	runtime.GC()
	for b.Loop() {
		for range rounds {
			batch += round(r.batch)
		}
		for range rounds {
			single += round(singles)
		}
	}
	elements := float64(b.N * rounds * batchElements)
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(float64(batch)/elements, "batch-ns/element")
	b.ReportMetric(float64(single)/elements, "single-ns/element")
	b.ReportMetric(float64(batch)/float64(single), "batch/single")
}
