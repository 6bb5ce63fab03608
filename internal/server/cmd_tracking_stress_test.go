package server

import (
	"fmt"
	"math/rand/v2"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/internal/test/testenv"
)

const stressKeys = 60

// versions records the last started and the last completed write of each key. A key's value is the number of the
// write that set it. Each key has one writer.
type versions struct {
	begun, done [stressKeys]atomic.Int64
}

// cachingClient is a client that implements client-side caching with CLIENT TRACKING.
type cachingClient struct {
	*peer
	name  string
	of    *versions
	read  string // commands that read the key %s
	skip  int    // number of replies before the reply that contains the value
	cache map[int]cacheEntry
	hits  int
}

// cacheEntry is a cached value.
type cacheEntry struct {
	version int64 // -1 for a missing key
	begun   int64 // the key's last started write when the value arrived
}

// next returns the next reply, after applying the invalidations that precede it.
func (c *cachingClient) next() oracle.Value {
	for {
		v, err := oracle.ReadValue(c.r)
		require.NoError(c.t, err)
		if v.Kind != '>' {
			return v
		}
		if v.Elems[1].Kind != '*' {
			clear(c.cache)
		}
		for _, k := range v.Elems[1].Elems {
			n, err := strconv.Atoi(k.Text)
			require.NoError(c.t, err)
			delete(c.cache, n)
		}
	}
}

// fetch reads keys in one pipeline and caches their values.
func (c *cachingClient) fetch(keys []int) {
	var lines strings.Builder
	for _, k := range keys {
		lines.WriteString(strings.ReplaceAll(c.read, "%s", strconv.Itoa(k)))
	}
	c.send(lines.String())
	for _, k := range keys {
		v := c.next()
		for range c.skip {
			v = c.next()
		}
		if v.Kind == '*' {
			v = v.Elems[len(v.Elems)-1]
		}
		c.cache[k] = cacheEntry{c.version(v), c.of.begun[k].Load()}
	}
}

func (c *cachingClient) version(v oracle.Value) int64 {
	if v.Kind == '_' {
		return -1
	}
	number, padding, ok := strings.Cut(v.Text, ":")
	require.True(c.t, ok && strings.Trim(padding, "x") == "", "%.100q", v.Text)
	n, err := strconv.ParseInt(number, 10, 64)
	require.NoError(c.t, err)
	return n
}

// check sends PING and then checks that the cache entry for k, if it is still valid, is not older than any write
// that completed before the PING.
func (c *cachingClient) check(k int) {
	done := c.of.done[k].Load()
	c.send("PING\r\n")
	require.Equal(c.t, "PONG", c.next().Text)
	x, ok := c.cache[k]
	if ok {
		c.hits++
	}
	if ok && x.version >= 0 {
		require.GreaterOrEqual(c.t, x.version, done, "key %d, %s", k, c.name)
	} else if ok {
		require.GreaterOrEqual(c.t, x.begun, done, "stale cache entry: key %d was recreated, %s", k, c.name)
	}
}

// work fetches and checks random keys for the given number of rounds.
func (c *cachingClient) work(r *rand.Rand, rounds int) {
	for range rounds {
		var keys []int
		for range 1 + r.IntN(4) {
			if k := r.IntN(stressKeys); c.cache[k] == (cacheEntry{}) {
				keys = append(keys, k)
			}
		}
		c.fetch(keys)
		c.check(r.IntN(stressKeys))
	}
}

// cachingModes are the tracking modes under test. Each has its CLIENT TRACKING options, its read commands, and the
// number of replies to skip.
var cachingModes = map[string]struct {
	on, read string
	skip     int
}{
	"default":     {"", "GET %s\r\n", 0},
	"transaction": {"OPTIN", "CLIENT CACHING YES\r\nMULTI\r\nPTTL %s\r\nGET %s\r\nEXEC\r\n", 4},
	"optin":       {"OPTIN NOLOOP", "CLIENT CACHING YES\r\nGET %s\r\n", 1},
	"broadcast":   {"BCAST", "GET %s\r\n", 0},
	"prefixes":    {"BCAST PREFIX 1 PREFIX 2 PREFIX 3 PREFIX 4 PREFIX 5 PREFIX 6 PREFIX 7 PREFIX 8 PREFIX 9 PREFIX 0", "GET %s\r\n", 0},
}

// write performs the next write of key k by calling do with the new value. do reports whether it changed the key.
func (v *versions) write(r *rand.Rand, k int, do func(value string) bool) {
	n := v.begun[k].Add(1)
	padding := r.IntN(10)
	if r.IntN(50) == 0 {
		padding = 200_000
	}
	if do(fmt.Sprint(n, ":", strings.Repeat("x", padding))) {
		v.done[k].Store(n)
	}
}

// byClient returns a function that sets or deletes key k through the connection p.
func byClient(p *peer, r *rand.Rand, k int) func(value string) bool {
	return func(value string) bool {
		words := [][]string{{"SET", strconv.Itoa(k), value}, {"SET", strconv.Itoa(k), value, "PX", strconv.Itoa(1 + r.IntN(20))}, {"DEL", strconv.Itoa(k)}}[r.IntN(3)]
		p.send(wireCommand(words...))
		v, err := oracle.ReadValue(p.r)
		assert.NoError(p.t, err)
		return v.Text != "0"
	}
}

// inProcess returns a function that sets key k directly in the engine, as a typed handle does.
func inProcess(t *testing.T, e *engine.Engine, k int) func(value string) bool {
	return func(value string) bool {
		key := engine.KeyOf([]byte(strconv.Itoa(k)))
		tx := e.Begin(engine.Plan{Keys: []engine.Key{key}})
		assert.NoError(t, tx.PutString(key, []byte(value), 0))
		tx.Commit()
		return true
	}
}

// TestCachesAreNeverStale checks client-side caches while other clients write, keys expire and are evicted, and the
// tracking table overflows.
func TestCachesAreNeverStale(t *testing.T) {
	testenv.Slow(t)
	s, addr := start(t, Options{})
	s.eng.Configure(func(c *engine.Config) { c.MaxMemory, c.Policy = 256<<10, engine.AllKeysRandom })
	admin := dial(t, addr)
	admin.do("CONFIG SET tracking-table-max-keys 40", "+OK\r\n")
	var v versions
	var writers, readers sync.WaitGroup
	var over atomic.Bool
	for w := range 3 {
		p, r := dial(t, addr), rand.New(rand.NewPCG(uint64(w), 1))
		writers.Go(func() {
			for !over.Load() {
				k := r.IntN(stressKeys/3)*3 + w
				if w == 2 {
					v.write(r, k, inProcess(t, s.eng, k))
				} else {
					v.write(r, k, byClient(p, r, k))
				}
			}
		})
	}
	rounds := testenv.Short(300, 120)
	var all []*cachingClient
	for name, how := range cachingModes {
		p := dial3(t, addr, "")
		p.do("CLIENT TRACKING ON "+how.on, "+OK\r\n")
		c := &cachingClient{p, name, &v, how.read, how.skip, map[int]cacheEntry{}, 0}
		all = append(all, c)
		readers.Go(func() { c.work(rand.New(rand.NewPCG(2, uint64(len(name)))), rounds) })
	}
	readers.Wait()
	over.Store(true)
	writers.Wait()
	st := s.eng.Stats()
	require.True(t, st.Expired > 0 && st.Evicted > 0, "%+v", st)
	admin.do("CONFIG SET maxmemory 0 tracking-table-max-keys 0", "+OK\r\n")
	// Every client reads every key. Some of the keys have not expired yet.
	for k := range stressKeys {
		admin.do("SET "+strconv.Itoa(k)+" 0: PX "+strconv.Itoa(1+k%2*30), "+OK\r\n")
		for _, c := range all {
			c.fetch([]int{k})
		}
	}
	until(t, func() bool { return admin.ask("DBSIZE") == ":0" })
	for _, c := range all {
		require.NotZero(t, c.hits)
		c.send("PING\r\n")
		require.Equal(t, "PONG", c.next().Text)
		for k, x := range c.cache {
			require.EqualValues(t, -1, x.version, "key %d, %s", k, c.name)
		}
	}
}

// TestConcurrentWriteInvalidatesRead races reads against writes. It checks that a client that reads the old value
// receives an invalidation without sending another command.
func TestConcurrentWriteInvalidatesRead(t *testing.T) {
	if runtime.GOMAXPROCS(0) < 2 {
		t.Skip("needs at least two processors")
	}
	s, addr := start(t, Options{})
	c := dial3(t, addr, "")
	c.do("CLIENT TRACKING ON", "+OK\r\n")
	const keys, enough, most = 16, 2000, 100_000
	begin, done := make(chan int), make(chan struct{})
	defer close(begin)
	go func() {
		r := rand.New(rand.NewPCG(3, 3))
		for n := range begin {
			for spin := r.IntN(50_000); spin > 0; spin-- {
			}
			for k := range keys {
				inProcess(t, s.eng, k)(strconv.Itoa(n))
			}
			done <- struct{}{}
		}
	}()
	begin <- 0
	<-done
	var gets strings.Builder
	for k := range keys {
		fmt.Fprintf(&gets, "GET %d\r\n", k)
	}
	old, fresh := 0, 0
	for n := 1; min(old, fresh) < enough; n++ {
		require.Less(t, n, most,
			"the reads did not race with the writes often enough: %d old values, %d new ones", old, fresh)
		c.send(gets.String())
		begin <- n
		<-done
		untold := map[string]bool{}
		for at := 0; at < keys || len(untold) > 0; {
			v, err := oracle.ReadValue(c.r)
			require.NoError(t, err, "the keys %v were not invalidated", untold)
			if v.Kind == '>' {
				delete(untold, v.Elems[1].Elems[0].Text)
				continue
			}
			if v.Text != strconv.Itoa(n) {
				require.Equal(t, strconv.Itoa(n-1), v.Text)
				untold[strconv.Itoa(at)] = true
				old++
			} else {
				fresh++
			}
			at++
		}
	}
}
