package bench

import (
	"math/rand/v2"

	"github.com/puzpuzpuz/xsync/v4"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

// readMap is the interface of the read workloads.
type readMap interface {
	get(key string) (string, bool)
	set(key, value string)
	// getMany reads the values of keys and returns the number of keys found.
	getMany(keys []string) int
}

// readsWorkload returns a workload of read patterns: skewed, mixed with writes, and batched.
func readsWorkload() workload {
	return workload{"reads", []impl{
		newImpl(reside, func() readMap { return resideStrings{store.New(store.Options{})} }, readSteps),
		newPeer(manyMap, func(c copying) readMap { return mapStrings{newMaps[string](shardCount, c)} }, readSteps),
		newPeer(xsyncV4, func(c copying) readMap { return xsyncStrings{xsync.NewMap[string, string](), c} }, readSteps),
	}}
}

// cacheWorkload returns the read workload for caches, which record every access.
func cacheWorkload() workload {
	return workload{"cache", []impl{
		newImpl(reside, func() readMap {
			return resideStrings{store.New(store.Options{MaxMemory: 1 << 40, Eviction: store.AllKeysTinyLFU})}
		}, readSteps),
		newPeer(otterV2, func(c copying) readMap { return newOtterCache(1<<30, c) }, readSteps),
	}}
}

func readSteps(m readMap, d data) []step {
	often := zipf(d.count)
	get := func(i int) {
		_, ok := m.get(d.keys.at(i))
		must(ok)
	}
	return []step{
		{name: "set new", do: func(i int) { m.set(d.keys.at(i), d.values.at(i)) }},
		{name: "get, one key", do: func(int) { get(0) }},
		{name: "get, Zipf", do: func(i int) { get(int(often[i])) }},
		{name: "9 gets and a set, Zipf", do: func(i int) {
			k := int(often[i])
			if i%10 == 0 {
				m.set(d.keys.at(k), d.others.at(k))
			} else {
				get(k)
			}
		}},
		{name: "get, 16 at once", do: batchGet(m, d, 16)},
		{name: "get, 100 at once", do: batchGet(m, d, 100)},
	}
}

// zipf returns n element indexes with a Zipf distribution (s = 1.1). The popular elements are scattered at random.
func zipf(n int) []int32 {
	r := rand.New(rand.NewPCG(1, 1))
	z := rand.NewZipf(r, 1.1, 1, uint64(n-1))
	place := r.Perm(n)
	list := make([]int32, n)
	for i := range list {
		list[i] = int32(place[z.Uint64()])
	}
	return list
}

// batchGet returns a benchmark step that reads n random keys in one batch at every nth call, and does nothing at
// the other calls. The mean time per call is thus the time per key.
func batchGet(m readMap, d data, n int) func(i int) {
	order := d.order(uint64(n))
	return func(i int) {
		if i%n != 0 {
			return
		}
		keys := make([]string, 0, 100)
		for j := i; j < i+n; j++ {
			keys = append(keys, d.keys.at(int(order[j%d.count])))
		}
		must(m.getMany(keys) == n)
	}
}

func (r resideStrings) getMany(keys []string) (n int) {
	list, err := types.GetMany[string](background, r, keys...)
	check(err)
	for i := range list {
		if list[i].OK {
			n++
		}
	}
	return n
}

func (m mapStrings) getMany(keys []string) int   { return oneByOne(m, keys) }
func (m xsyncStrings) getMany(keys []string) int { return oneByOne(m, keys) }

func (o otterCache) get(key string) (string, bool) { return o.cloneResult(o.GetIfPresent(key)) }
func (o otterCache) set(key, value string)         { o.Set(o.clone(key), o.clone(value)) }
func (o otterCache) getMany(keys []string) int     { return oneByOne(o, keys) }

// Close stops the cache's goroutines.
func (o otterCache) Close() error {
	o.close()
	return nil
}

// oneByOne implements getMany with single lookups, for maps that have no batch operation.
func oneByOne(m readMap, keys []string) (n int) {
	values := make([]string, len(keys))
	for i, k := range keys {
		v, ok := m.get(k)
		values[i] = v
		if ok {
			n++
		}
	}
	return n
}
