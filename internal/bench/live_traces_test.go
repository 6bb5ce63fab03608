package bench

import (
	"math"
	"math/rand/v2"
	"sort"
	"time"

	"github.com/maypok86/otter/v2"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/redistest"
	"github.com/residedb/reside/types"
)

// A traceStep is one request of a liveTrace.
type traceStep struct {
	key    int
	weight int64
	ttl    time.Duration
	access access
}

// An access is the kind of a request.
type access uint8

const (
	readThrough access = iota // get the key, and set it after a miss
	readOnly
	writeOnly
	scanned // like readThrough, but not counted in the hit ratio
)

// A liveTrace is a sequence of requests for a cache of live values. One millisecond passes between requests.
type liveTrace struct {
	name     string
	weighted bool // the limit is a total weight of meanWeight per entry, instead of a number of entries
	expiring bool
	next     func(i int) traceStep
}

const meanWeight = 10

// zipfKeys returns a generator of keys in which the key of rank r has a probability proportional to 1/r^exponent.
func zipfKeys(keys int, exponent float64) func() int {
	sums, sum, r := make([]float64, keys), 0.0, rand.New(rand.NewPCG(1, 2))
	for i := range sums {
		sum += math.Pow(float64(i+1), -exponent)
		sums[i] = sum
	}
	return func() int { return sort.SearchFloat64s(sums, r.Float64()*sum) }
}

// uniformOf maps a key to a fixed pseudorandom number in (0, 1].
func uniformOf(key int) float64 {
	return float64(rand.NewPCG(uint64(key), 7).Uint64()>>11+1) / (1 << 53)
}

// liveTraces returns the traces for a cache of n entries, each to be replayed once for the given number of requests.
func liveTraces(n, requests int) []liveTrace {
	zipf, flat, r := zipfKeys(10*n, 0.99), zipfKeys(10*n, 0.7), rand.New(rand.NewPCG(3, 4))
	writeThenRead := func(distance func() int) func(int) traceStep {
		return func(i int) traceStep {
			if i%2 == 0 {
				return traceStep{key: -i / 2, access: writeOnly}
			}
			return traceStep{key: distance() - i/2, access: readOnly}
		}
	}
	soon, ms := writeThenRead(func() int { return n / 50 }), time.Duration(n)*time.Millisecond
	return []liveTrace{
		{name: "Zipf, exponent 0.99", next: func(int) traceStep { return traceStep{key: zipf()} }},
		{name: "Zipf, exponent 0.7", next: func(int) traceStep { return traceStep{key: flat()} }},
		{name: "Zipf, interrupted by scans", next: func(i int) traceStep {
			if i/n%2 == 1 {
				return traceStep{key: -i, access: scanned}
			}
			return traceStep{key: zipf()}
		}},
		{name: "Zipf, with new keys in each quarter", next: func(i int) traceStep {
			return traceStep{key: 4*zipf() + 4*i/requests}
		}},
		{name: "New keys, each requested about five times", next: func(i int) traceStep {
			return traceStep{key: i/5 - int(r.ExpFloat64()*float64(n/4))}
		}},
		{name: "Loop over 1.25 times the capacity", next: func(i int) traceStep { return traceStep{key: i % (n + n/4)} }},
		{name: "Loop over twice the capacity", next: func(i int) traceStep { return traceStep{key: i % (2 * n)} }},
		{name: "Loop over four times the capacity", next: func(i int) traceStep { return traceStep{key: i % (4 * n)} }},
		{name: "Write, read after 2% of the capacity", next: soon},
		{name: "Write, read after half of the capacity", next: writeThenRead(func() int { return n / 2 })},
		{name: "Write, read after a random delay", next: writeThenRead(func() int {
			return int(r.ExpFloat64() * float64(n/4))
		})},
		{name: "Write then read, mixed with Zipf", next: func(i int) traceStep {
			if i%2 == 0 {
				return traceStep{key: 1 + n + zipf()}
			}
			return soon(i / 2)
		}},
		{name: "Zipf, with Pareto weights", weighted: true, next: func(int) traceStep {
			key := zipf()
			return traceStep{key: key, weight: int64(min(4*math.Pow(uniformOf(key), -0.6), float64(n)))}
		}},
		{name: "Uniform, with heavy entries that are never read", weighted: true, next: func(i int) traceStep {
			if i%(n/5) == 0 {
				return traceStep{key: -i - 1, weight: int64(n), access: writeOnly}
			}
			return traceStep{key: r.IntN(n - n/20), weight: meanWeight}
		}},
		{name: "Zipf, with one TTL", expiring: true, next: func(int) traceStep {
			return traceStep{key: zipf(), ttl: 5 * ms}
		}},
		{name: "Zipf, with mixed TTLs", expiring: true, next: func(int) traceStep {
			key := zipf()
			return traceStep{key: key, ttl: time.Duration(float64(ms) * math.Pow(100, uniformOf(key)) / 4)}
		}},
	}
}

// A tracedCache is a cache that a liveTrace is replayed on.
type tracedCache struct {
	get func(key int) bool
	set func(q traceStep)
	end func()
}

// hitRatios replays the trace on types.Cache and on otter, with room for n entries each, and returns their
// fractions of hits. The first quarter of the requests warms the caches and is not counted.
func (t liveTrace) hitRatios(n, requests int) (ours, theirs float64) {
	clock := redistest.NewClock(time.Unix(1e9, 0))
	caches := [2]tracedCache{t.openReside(n, clock), t.openOtter(n, clock)}
	var reads, hits [2]float64
	for i := range requests {
		if t.expiring {
			clock.Advance(time.Millisecond)
		}
		q := t.next(i)
		for j, c := range caches {
			hit := q.access != writeOnly && c.get(q.key)
			if !hit && q.access != readOnly {
				c.set(q)
			}
			if i >= requests/4 && q.access <= readOnly {
				if reads[j]++; hit {
					hits[j]++
				}
			}
		}
	}
	caches[0].end()
	caches[1].end()
	return hits[0] / reads[0], hits[1] / reads[1]
}

func (t liveTrace) openReside(n int, clock store.Clock) tracedCache {
	s, o := store.New(store.Options{Clock: clock}), types.CacheOptions[int, traceStep]{MaxEntries: n}
	if t.weighted {
		o.MaxEntries, o.MaxWeight = 0, int64(n*meanWeight)
		o.Weigh = func(_ int, q traceStep) int64 { return q.weight }
	}
	c, err := types.NewCache(s, o)
	check(err)
	return tracedCache{
		get: func(key int) bool {
			_, ok, err := c.Get(background, key)
			check(err)
			return ok
		},
		set: func(q traceStep) { check(c.Set(background, q.key, q, q.ttl)) },
		end: func() { check(s.Close()) },
	}
}

// openOtter returns an otter cache that does its maintenance synchronously, so that it drops no record of an access.
func (t liveTrace) openOtter(n int, clock store.Clock) tracedCache {
	o := otter.Options[int, traceStep]{MaximumSize: n, Executor: func(f func()) { f() }, Clock: otterClock{clock}}
	if t.weighted {
		o.MaximumSize, o.MaximumWeight = 0, uint64(n*meanWeight)
		o.Weigher = func(_ int, q traceStep) uint32 { return uint32(q.weight) }
	}
	if t.expiring {
		o.ExpiryCalculator = otter.ExpiryWritingFunc(func(e otter.Entry[int, traceStep]) time.Duration { return e.Value.ttl })
	}
	c := otter.Must(&o)
	return tracedCache{
		get: func(key int) bool {
			_, ok := c.GetIfPresent(key)
			return ok
		},
		set: func(q traceStep) { c.Set(q.key, q) },
		end: func() { c.StopAllGoroutines() },
	}
}

// otterClock adapts a store's clock to otter, which also removes expired entries during each write.
type otterClock struct{ store.Clock }

func (c otterClock) NowNano() int64                    { return c.Now().UnixNano() }
func (otterClock) Tick(time.Duration) <-chan time.Time { return nil }
