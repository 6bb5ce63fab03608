package cache

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/testenv"
)

// A probe has each kind of multiword value. All its parts derive from its key and its serial number, and have sizes that
// depend on them, so that a mixture of two writes or a freed object is noticed.
type probe struct {
	key     string
	serial  int
	text    string
	pointer *int
	boxed   any
	numbers []int
	again   int
}

func newProbe(key string, serial int) probe {
	p := probe{key: strings.Clone(key), serial: serial, pointer: &serial, again: serial}
	p.text = strings.Repeat(strconv.Itoa(serial%10), serial%40)
	p.numbers = make([]int, 1+serial%5)
	p.numbers[len(p.numbers)-1] = serial
	switch serial % 3 {
	case 0:
		p.boxed = serial
	case 1:
		p.boxed = &serial
	}
	return p
}

func (p *probe) isIntact(key string) bool {
	var boxed bool
	switch b := p.boxed.(type) {
	case int:
		boxed = p.serial%3 == 0 && b == p.serial
	case *int:
		boxed = p.serial%3 == 1 && *b == p.serial
	case nil:
		boxed = p.serial%3 == 2
	}
	return boxed && p.key == key && p.again == p.serial && *p.pointer == p.serial &&
		len(p.text) == p.serial%40 && strings.Trim(p.text, strconv.Itoa(p.serial%10)) == "" &&
		len(p.numbers) == 1+p.serial%5 && p.numbers[len(p.numbers)-1] == p.serial
}

// TestReadsAreNeverTorn overwrites and reuses entries while other goroutines read them in every way, and the garbage
// collector runs constantly. Each key has one writer, so a reader must also never get an older value than the last one
// that was stored before its call. With more threads than processors, the system also interrupts them at any instruction.
func TestReadsAreNeverTorn(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(16))
	weigh := func(_ string, p probe) int64 { return 1 + int64(p.serial/64%2) }
	for name, o := range map[string]Options[string, probe]{
		"overwriting": {TTL: time.Hour},
		"evicting":    {MaxEntries: 4},
		"LRU":         {MaxEntries: 4, LRU: true},
		"weighted":    {MaxWeight: 8, Weigh: weigh},
	} {
		t.Run(name, func(t *testing.T) {
			stressEntries(t, newCache(t, o), testenv.Race(2000, testenv.Long(3_000_000, testenv.Short(200_000, 30_000))))
		})
	}
}

func stressEntries(t *testing.T, c *Cache[string, probe], writes int) {
	const writers, keysPerWriter, readers = 4, 2, 8
	ctx := t.Context()
	var keys [writers * keysPerWriter]string
	var stored [len(keys)]atomic.Int64
	for i := range keys {
		keys[i] = strings.Repeat("k", 7*i) + strconv.Itoa(i)
	}

	var done atomic.Bool
	var writing, others sync.WaitGroup
	for w := range writers {
		writing.Go(func() {
			r := rand.New(rand.NewPCG(1, uint64(w)))
			for serial := 1; serial <= writes && !t.Failed(); serial++ {
				i := w*keysPerWriter + r.IntN(keysPerWriter)
				if err := c.Set(ctx, strings.Clone(keys[i]), newProbe(keys[i], serial), 0); err != nil {
					t.Error(err)
				}
				stored[i].Store(int64(serial))
			}
		})
	}
	for reader := range readers {
		others.Go(func() {
			r := rand.New(rand.NewPCG(2, uint64(reader)))
			for !done.Load() {
				i := r.IntN(len(keys))
				oldest := int(stored[i].Load())
				if p, ok := readAnyWay(t, c, r, keys[i]); ok && (!p.isIntact(keys[i]) || p.serial < oldest) {
					t.Errorf("key %d: the value is torn, foreign or older than %d; its serial is %d", i, oldest, p.serial)
					return
				}
			}
		})
	}
	others.Go(func() {
		for !done.Load() {
			runtime.GC()
		}
	})
	writing.Wait()
	done.Store(true)
	others.Wait()
}

func readAnyWay(t *testing.T, c *Cache[string, probe], r *rand.Rand, key string) (p probe, ok bool) {
	var err error
	switch op := r.IntN(2000); {
	case op == 0:
		p, ok = maps.Collect(c.All())[key]
	case op == 1:
		p, ok, err = c.Compute(t.Context(), key, 0, func(old probe, _ bool) (probe, ComputeOp) { return old, ComputeKeep })
	case op < 1000:
		p, ok, err = c.Peek(t.Context(), key)
	default:
		p, ok, err = c.Get(t.Context(), key)
	}
	if err != nil {
		t.Error(err)
	}
	return p, ok
}

// stored returns the entry for key.
func stored(c *Cache[int, int], key int) *header {
	hash := hashKey(&c.core.hasher, key)
	return find(c.core.shardFor(hash).table.Load(), hash, key).entry
}

func skipWithoutSeqlocks(t *testing.T) {
	if !seqlocks {
		t.Skip("this build has only immutable entries")
	}
}

// TestVersionsNeverRepeat checks that a reader which pauses between its two loads of the state cannot be deceived.
func TestVersionsNeverRepeat(t *testing.T) {
	skipWithoutSeqlocks(t)
	c := newCache(t, Options[int, int]{})
	require.NoError(t, c.Set(t.Context(), 0, 0, 0))
	e := stored(c, 0)
	overwrites := 0
	for last := e.loadState(); e.has(mutable); last = e.loadState() {
		_ = c.Set(t.Context(), 0, 1, 0)
		overwrites++
		if e.loadState() <= last {
			t.Fatalf("state %x follows %x", e.loadState(), last)
		}
	}
	require.Greater(t, overwrites, 100_000)

	require.NoError(t, c.Set(t.Context(), 0, 2, 0))
	require.Equal(t, 1, entryOf[int, int](e).value)
}

func TestReaderWaitsForBusyEntry(t *testing.T) {
	skipWithoutSeqlocks(t)
	c := newCache(t, Options[int, int]{MaxEntries: 1})
	require.NoError(t, c.Set(t.Context(), 0, 1, 0))
	e := entryOf[int, int](stored(c, 0))

	c.core.shards[0].mu.Lock()
	e.header.beginWrite()
	e.value = -1
	var reader sync.WaitGroup
	reader.Go(func() {
		v, _, _ := c.Get(t.Context(), 0)
		assert.Equal(t, 2, v)
	})
	for range 1000 {
		runtime.Gosched()
	}
	e.value = 2
	e.header.endWrite()
	c.core.shards[0].mu.Unlock()
	reader.Wait()
}

// TestLoopsOutliveReuseOfEntries writes in the middle of the calls that hold entries without a lock.
func TestLoopsOutliveReuseOfEntries(t *testing.T) {
	const n = 20
	for name, loop := range map[string]func(*Cache[int, int], func(key, v int)){
		"All": func(c *Cache[int, int], visit func(key, v int)) {
			for key, v := range c.All() {
				visit(key, v)
			}
		},
		"DeleteFunc": func(c *Cache[int, int], visit func(key, v int)) {
			_, _ = c.DeleteFunc(t.Context(), func(key, v int) bool {
				visit(key, v)
				return false
			})
		},
	} {
		c := newCache(t, Options[int, int]{MaxEntries: n, LRU: true})
		want := map[int]int{}
		for key := range n {
			require.NoError(t, c.Set(t.Context(), key, key, 0))
			want[key] = key
		}
		got := map[int]int{}
		loop(c, func(key, v int) {
			got[key] = v
			for other := range 2 * n {
				require.NoError(t, c.Set(t.Context(), other, -1, 0))
			}
		})
		require.Equal(t, want, got, name)
	}
}

func TestSetDoesNotAllocate(t *testing.T) {
	skipWithoutSeqlocks(t)
	for _, o := range []Options[int, int]{{MaxEntries: 100}, {MaxEntries: 100, TTL: time.Hour, LRU: true}} {
		t.Run(fmt.Sprint("LRU ", o.LRU), func(t *testing.T) {
			c := newCache(t, o)
			key := 0
			evict := func() {
				key++
				_ = c.Set(t.Context(), key, key, 0)
			}
			for range 1000 {
				evict()
			}
			require.Zero(t, testing.AllocsPerRun(100, evict))
			require.Zero(t, testing.AllocsPerRun(100, func() { _ = c.Set(t.Context(), key, 0, 0) }))
		})
	}
}
