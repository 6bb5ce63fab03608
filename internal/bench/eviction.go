package bench

import (
	"math"
	"math/rand/v2"
	"sort"
	"strconv"
	"strings"
	"time"

	"github.com/maypok86/otter/v2"

	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

// cached is the value of every key.
var cached = strings.Repeat("v", 2*textLen)

// cache is a cache under test. Its hits method looks up keys in order, inserts the missing ones, and reports which
// were hits.
type cache interface {
	hits(keys []string) []bool
	len() int // number of cached keys
	close()
}

// trace is a sequence of key requests.
type trace struct {
	name string
	keys []string
	scan []bool // whether each request is part of a scan, which requests a key only once
}

// zipfTrace returns n requests with a Zipf distribution of exponent 0.99: the key of rank r is requested 1/r^0.99
// times as often as the first.
func zipfTrace(n, keys int) trace {
	sums := make([]float64, keys)
	for i := range sums {
		sums[i] = math.Pow(float64(i+1), -0.99)
		if i > 0 {
			sums[i] += sums[i-1]
		}
	}
	r := rand.New(rand.NewPCG(1, 2))
	t := trace{"Zipf", make([]string, 0, n), make([]bool, n)}
	for range n {
		t.keys = append(t.keys, "zipf:"+strconv.Itoa(sort.SearchFloat64s(sums, r.Float64()*sums[keys-1])))
	}
	return t
}

// withScans returns t with a scan inserted after every interval requests. Each scan requests interval new keys,
// which are never used again.
func (t trace) withScans(interval int) trace {
	s := trace{name: t.name + " with scans"}
	for i, k := range t.keys {
		if i%interval == 0 && i > 0 {
			for range interval {
				s.keys = append(s.keys, "scan:"+strconv.Itoa(len(s.keys)))
				s.scan = append(s.scan, true)
			}
		}
		s.keys = append(s.keys, k)
		s.scan = append(s.scan, false)
	}
	return s
}

// batch is the number of keys requested at a time.
const batch = 50

// hitRatio replays the trace on c and returns the fraction of hits. It does not count scans or the first quarter of
// the trace, which warms the cache.
func (t trace) hitRatio(c cache) float64 {
	asked := 0
	had := 0
	for at := 0; at < len(t.keys); at += batch {
		end := min(at+batch, len(t.keys))
		for i, hit := range c.hits(t.keys[at:end]) {
			if t.scan[at+i] || at < len(t.keys)/4 {
				continue
			}
			asked++
			if hit {
				had++
			}
		}
	}
	return float64(had) / float64(asked)
}

// each passes each key to the callback ask, and returns whether each was a cache hit.
func each(keys []string, ask func(key string) (hit bool)) (hits []bool) {
	for _, k := range keys {
		hits = append(hits, ask(k))
	}
	return hits
}

// traceClock is a fake clock that advances with each request, so that time-based eviction policies see the same
// intervals as they did on redis-server.
type traceClock struct {
	now  time.Time
	step time.Duration // per request
}

func (p *traceClock) Now() time.Time { return p.now }

// AfterFunc returns a timer that never fires, because no key expires during a trace.
func (p *traceClock) AfterFunc(time.Duration, func()) store.Timer { return noopTimer{} }

type noopTimer struct{}

func (noopTimer) Stop() bool { return true }

// resideCache is a store whose memory limit fits a given number of keys.
type resideCache struct {
	*store.Store
	clock *traceClock
}

func newResideCache(p store.Policy, n int, clock traceClock) resideCache {
	r := resideCache{store.New(store.Options{Clock: &clock, Seed: 1, Eviction: p}), &clock}
	for i := range n {
		r.put("fill:" + strconv.Itoa(i))
	}
	r.SetMaxMemory(r.Stats().Memory, p)
	return r
}

// put sets key with a TTL, so that the volatile policies can evict it too.
func (r resideCache) put(key string) {
	_, err := types.NewString[string](r, key).SetWith(background, cached, types.SetOptions{Expiry: types.After(24 * time.Hour)})
	check(err)
}

func (r resideCache) hits(keys []string) []bool {
	return each(keys, func(key string) bool {
		r.clock.now = r.clock.now.Add(r.clock.step)
		_, hit, err := types.NewString[string](r, key).Get(background)
		check(err)
		if !hit {
			r.put(key)
		}
		return hit
	})
}

func (r resideCache) len() int {
	n, err := r.Len(background)
	check(err)
	return int(n)
}

func (r resideCache) close() { check(r.Close()) }

// otterCache is an otter cache with a maximum number of keys.
type otterCache struct {
	*otter.Cache[string, string]
	copying // applies to get and set
}

func newOtterCache(n int, c copying) otterCache {
	o := otter.Options[string, string]{MaximumSize: n, Executor: func(f func()) { f() }}
	return otterCache{otter.Must(&o), c}
}

func (o otterCache) hits(keys []string) []bool {
	return each(keys, func(key string) bool {
		_, hit := o.GetIfPresent(key)
		if !hit {
			o.Set(key, cached)
		}
		return hit
	})
}

func (o otterCache) len() int { return o.EstimatedSize() }
func (o otterCache) close()   { o.StopAllGoroutines() }

// redisCache is a redis-server whose memory limit fits a given number of keys. Lookups are batched in a Lua script,
// because one round trip per key would take minutes.
type redisCache struct{ *oracle.Client }

const askRedis = `local hits = {}
for i = 2, #ARGV do
	if redis.call('GET', ARGV[i]) then hits[#hits + 1] = i - 2 else redis.call('SET', ARGV[i], ARGV[1], 'EX', 86400) end
end
return hits`

func newRedisCache(addr, policy string, n int) redisCache {
	c, err := oracle.Dial(addr, 2)
	check(err)
	r := redisCache{c}
	r.do("CONFIG", "SET", "maxmemory-policy", policy)
	r.hits([]string{"warm"}) // load the script first, so that its memory is not counted for the keys
	r.do("EVAL", "for i = 1, ARGV[1] do redis.call('SET', 'fill:' .. i, ARGV[2], 'EX', 86400) end", "0", strconv.Itoa(n), cached)
	for line := range strings.Lines(r.do("INFO", "memory").Text) {
		if used, ok := strings.CutPrefix(line, "used_memory:"); ok {
			r.do("CONFIG", "SET", "maxmemory", strings.TrimSpace(used))
		}
	}
	return r
}

func (r redisCache) do(words ...string) oracle.Value {
	v, err := r.Do(words...)
	check(err)
	must(v.Kind != '-')
	return v
}

func (r redisCache) hits(keys []string) []bool {
	hits := make([]bool, len(keys))
	for _, at := range r.do(append([]string{"EVAL", askRedis, "0", cached}, keys...)...).Elems {
		i, err := strconv.Atoi(at.Text)
		check(err)
		hits[i] = true
	}
	return hits
}

func (r redisCache) len() int {
	n, err := strconv.Atoi(r.do("DBSIZE").Text)
	check(err)
	return n
}

func (r redisCache) close() { r.Close() }
