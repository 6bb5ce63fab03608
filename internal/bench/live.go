package bench

import (
	"time"

	"github.com/maypok86/otter/v2"
	"github.com/maypok86/otter/v2/stats"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

// profile is the value type of the types.Cache workloads.
type profile struct {
	name string
	age  int
}

// liveMap is the interface of the types.Cache workloads.
type liveMap interface {
	get(key string) bool
	set(key string, p *profile)
}

// liveWorkloads returns the workloads that compare types.Cache with otter, both sized to hold all the data. In the
// first, both have TTLs and statistics. In the second, neither has TTLs, and otter's statistics are off.
func liveWorkloads() []workload {
	of := func(name string, ttl time.Duration) workload {
		return workload{name, []impl{
			{name: reside, open: func(d data) ([]step, func()) {
				c := newLiveCache(d.count, ttl)
				return liveSteps(c, d), c.close
			}},
			{name: otterV2, open: func(d data) ([]step, func()) {
				c := newLiveOtter(d.count, ttl)
				return liveSteps(c, d), func() { c.StopAllGoroutines() }
			}},
		}}
	}
	return []workload{of("live values", time.Hour), of("live values, bare", 0)}
}

func liveSteps(m liveMap, d data) []step {
	often := zipf(d.count)
	kept := textsOf("key", d.count)
	p := &profile{"Ada", 36}
	return []step{
		{name: "set new", do: func(i int) { m.set(kept.at(i), p) }},
		{name: "get, hit", do: func(i int) { must(m.get(d.keys.at(i))) }},
		{name: "get, Zipf", do: func(i int) { must(m.get(d.keys.at(int(often[i])))) }},
		{name: "get, one key", do: func(int) { must(m.get(d.keys.at(0))) }},
		{name: "get, miss", do: func(i int) { must(!m.get(d.absent.at(i))) }},
		{name: "set existing", do: func(i int) { m.set(d.keys.at(i), p) }},
		{name: "set and evict", do: func(i int) { m.set(d.others.at(i), p) }},
	}
}

// liveCache is a types.Cache with a maximum number of entries.
type liveCache struct {
	*types.Cache[string, *profile]
	store *store.Store
}

func newLiveCache(n int, ttl time.Duration) liveCache {
	s := store.New(store.Options{})
	c, err := types.NewCache(s, types.CacheOptions[string, *profile]{MaxEntries: n, TTL: ttl})
	check(err)
	return liveCache{c, s}
}

func (c liveCache) get(key string) bool {
	_, ok, err := c.Get(background, key)
	check(err)
	return ok
}

func (c liveCache) set(key string, p *profile) { check(c.Set(background, key, p, 0)) }
func (c liveCache) close()                     { check(c.store.Close()) }

type liveOtter struct{ *otter.Cache[string, *profile] }

func newLiveOtter(n int, ttl time.Duration) liveOtter {
	o := otter.Options[string, *profile]{MaximumSize: n}
	if ttl > 0 {
		o.ExpiryCalculator = otter.ExpiryWriting[string, *profile](ttl)
		o.StatsRecorder = stats.NewCounter()
	}
	return liveOtter{otter.Must(&o)}
}

func (o liveOtter) get(key string) bool {
	_, ok := o.GetIfPresent(key)
	return ok
}

func (o liveOtter) set(key string, p *profile) { o.Set(key, p) }
