package heapsize

import (
	"container/list"
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"reflect"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"
	"unique"
	"unsafe"
	"weak"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/testenv"
)

type address struct{ street, city string }

type user struct {
	ID      int64
	Name    string
	email   string
	Created time.Time
	Home    *address
	Tags    []string
}

type node struct {
	left, right, parent *node
	key                 int
	name                string
}

// A generator builds values whose memory is all newly allocated.
type generator struct{ *rand.Rand }

func newGenerator() generator { return generator{rand.New(rand.NewPCG(1, 2))} }

// text returns a string of varying length. It avoids tiny objects, which the race detector allocates differently.
func (g generator) text() string { return strings.Repeat("x", 12+int(g.ExpFloat64()*30)) }

func (g generator) user() *user {
	return &user{1, g.text(), g.text(), time.Unix(1, 0), &address{g.text(), g.text()}, sliceOf(g.IntN(4), g.text)}
}

// searchTree returns an unbalanced tree with parent pointers, as n insertions in random order would build it.
func (g generator) searchTree(n int, parent *node) *node {
	if n == 0 {
		return nil
	}
	root := &node{parent: parent, key: n}
	smaller := g.IntN(n)
	root.left = g.searchTree(smaller, root)
	root.right = g.searchTree(n-1-smaller, root)
	return root
}

func (g generator) document(items int) any {
	item := func() string {
		return fmt.Sprintf(`{"identifier": %d, "description": %q, "available": true, "categories": [%q, %q],
			"dimensions": {"net_weight": 1.5, "measured_in": %q}}`, g.Int32(), g.text(), g.text(), g.text(), g.text())
	}
	var v any
	if err := json.Unmarshal([]byte(`{"items": [`+strings.Join(sliceOf(items, item), ",")+`]}`), &v); err != nil {
		panic(err)
	}
	return v
}

func sliceOf[T any](n int, f func() T) []T {
	s := make([]T, n)
	for i := range s {
		s[i] = f()
	}
	return s
}

func mapOf[K comparable, V any](n int, key func() K, value func() V) map[K]V {
	m := map[K]V{}
	for len(m) < n {
		m[key()] = value()
	}
	return m
}

func zero[T any]() (v T) { return v }

func liveHeap() int64 {
	// The second collection empties the pools.
	runtime.GC()
	runtime.GC()
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	return int64(stats.HeapAlloc)
}

// compare checks the estimate against the growth of the heap. It builds values until they outweigh the runtime's noise.
func compare[T any](t *testing.T, name string, build func() T) {
	t.Run(name, func(t *testing.T) {
		const enough = 1 << 20
		values := make([]T, 0, enough/16)
		before := liveHeap()
		var estimate int64
		for estimate < enough && len(values) < cap(values) {
			v := build()
			values = append(values, v)
			estimate += Referenced(v)
		}
		actual := liveHeap() - before
		runtime.KeepAlive(values)
		t.Logf("%.2f times the actual %d bytes", float64(estimate)/float64(actual), actual/int64(len(values)))
		require.InEpsilon(t, actual, estimate, 0.25)
	})
}

func TestEstimateMatchesHeapGrowth(t *testing.T) {
	testenv.Sequential(t)
	g := newGenerator()
	key := func() string { return fmt.Sprintf("key:%d", g.Int64()) }
	compare(t, "string", g.text)
	compare(t, "spare bytes", func() []byte { return make([]byte, 10, 1100) })
	compare(t, "spare strings", func() []string { return append(make([]string, 0, 50), g.text()) })
	compare(t, "pointer", g.user)
	compare(t, "struct", func() user { return *g.user() })
	compare(t, "boxed struct", func() any { return *g.user() })
	compare(t, "array", func() *[1000]string { return (*[1000]string)(sliceOf(1000, g.text)) })
	compare(t, "empty map", func() map[int]int { return map[int]int{} })
	compare(t, "large elements", func() map[int][200]byte { return mapOf(20, g.Int, zero[[200]byte]) })
	for _, n := range []int{1, 8, 9, 100, 896, 897, 5000, 57_344} {
		compare(t, fmt.Sprint("set of ", n), func() map[int64]struct{} { return mapOf(n, g.Int64, zero[struct{}]) })
	}
	for _, n := range []int{3, 300, testenv.Long(1_000_000, 30_000)} {
		compare(t, fmt.Sprint("strings ", n), func() []string { return sliceOf(n, g.text) })
		compare(t, fmt.Sprint("users ", n), func() []*user { return sliceOf(n, g.user) })
		compare(t, fmt.Sprint("string map ", n), func() map[string]string { return mapOf(n, key, g.text) })
		compare(t, fmt.Sprint("JSON ", n/3), func() any { return g.document(n / 3) })
	}
	compare(t, "nested slices", func() [][]string {
		return sliceOf(1000, func() []string { return sliceOf(g.IntN(600), g.text) })
	})
	compare(t, "map of slices", func() map[string][]*user {
		return mapOf(1000, key, func() []*user { return sliceOf(g.IntN(60), g.user) })
	})
	compare(t, "periodic elements", func() []string {
		s := make([]string, 64*maxSamples)
		for i := 1; i < len(s); i += 2 {
			s[i] = strings.Repeat("x", 100)
		}
		return s
	})
	compare(t, "list", func() *list.List {
		l := list.New()
		for range 20_000 {
			l.PushBack(g.text())
		}
		return l
	})
	compare(t, "tree", func() *node { return g.searchTree(500_000, nil) })
	compare(t, "tree with a sentinel", func() *node {
		sentinel := new(node)
		var grow func(depth int) *node
		grow = func(depth int) *node {
			if depth == 0 {
				return sentinel
			}
			n := &node{left: grow(depth - 1), right: grow(depth - 1)}
			if depth == 10 {
				n.parent = sentinel // many nodes of one level reach it before it is scanned
			}
			return n
		}
		return grow(19)
	})
}

func TestSharedObjectsAreNotExtrapolated(t *testing.T) {
	testenv.Sequential(t)
	g := newGenerator()
	type row struct{ owner, editor *user }
	rows := func(n int) []row {
		owner := &user{Name: strings.Repeat("x", 10_000)}
		return sliceOf(n, func() row { return row{owner: owner} })
	}
	compare(t, "by all elements", func() []row { return rows(100_000) })
	compare(t, "by each inner slice", func() [][]row { return sliceOf(1000, func() []row { return rows(100) }) })
	compare(t, "within an element", func() []row {
		return sliceOf(10_000, func() row {
			u := g.user()
			return row{u, u}
		})
	})
	compare(t, "parts of a buffer", func() [][]byte {
		buffer := make([]byte, 10_000)
		return [][]byte{buffer[9000:], buffer[:10], buffer[10:20]}
	})
	compare(t, "parts of a slice", func() [][]string {
		all := sliceOf(30, g.text)
		return [][]string{all[:1], all[:10], all[10:]}
	})
	compare(t, "linked elements", func() []*node {
		var last *node
		return sliceOf(10_000, func() *node {
			last = &node{left: last, name: g.text()}
			return last
		})
	})
	compare(t, "graph", func() *node {
		nodes := sliceOf(60_000, func() *node { return new(node) })
		for i, n := range nodes {
			n.left = nodes[(i+1)%len(nodes)]
			n.right = nodes[g.IntN(len(nodes))]
		}
		return nodes[0]
	})
}

func TestCyclesCountOnce(t *testing.T) {
	a := new(node)
	a.left = &node{left: a, right: a}
	require.Equal(t, 2*Allocated(unsafe.Sizeof(*a)), Referenced(a))

	type slice []slice
	s := make(slice, 1)
	s[0] = s
	require.Equal(t, Allocated(unsafe.Sizeof(s)), Referenced(s))

	m := map[int]any{0: nil}
	want := Referenced(m)
	m[0] = m
	require.Equal(t, want, Referenced(m))
}

func TestWorkIsBounded(t *testing.T) {
	testenv.Sequential(t)
	type link struct{ next *link }
	type box struct{ left, right any }
	var chain *link
	var boxes, doubling any
	for range 1_000_000 {
		chain = &link{chain}
		boxes = box{left: boxes}
	}
	for range 1000 {
		doubling = box{doubling, doubling}
	}
	for name, c := range map[string]struct {
		value any
		steps int
	}{
		"list":             {chain, maxSteps},
		"nested boxes":     {boxes, maxSteps},
		"shared boxes":     {doubling, maxSteps},
		"nested arrays":    {new([100][100][100]*int), maxSteps},
		"strings":          {make([]string, 1_000_000), maxSamples + 1},
		"map":              {mapOf(10_000, newGenerator().Int, zero[string]), maxSamples + 1},
		"numbers":          {make([]int, 1_000_000), 1},
		"array of numbers": {new([1_000_000]int), 1},
	} {
		var w walker
		require.Positive(t, w.measure(reflect.ValueOf(c.value), layoutOf(reflect.TypeOf(c.value))), name)
		require.LessOrEqual(t, w.steps, c.steps+10, name)
	}
}

func TestSharedResourcesCountAsZero(t *testing.T) {
	type key struct{}
	text := strings.Repeat("x", 1000)
	ctx := context.WithValue(t.Context(), key{}, text)
	require.Zero(t, Referenced(ctx))
	require.Zero(t, Referenced[any](ctx))
	require.Zero(t, Referenced(time.Now().In(time.FixedZone(text, 1))))
	require.Zero(t, Referenced[any](reflect.TypeFor[user]()))
	require.Zero(t, Referenced(unique.Make(text)))
	require.Zero(t, Referenced(netip.MustParseAddr("fe80::1%eth0")))
	require.Zero(t, Referenced(weak.Make(&text)))
	require.Zero(t, Referenced(unsafe.Pointer(&text)))
	require.Zero(t, Referenced(make(chan int, 100)))
	require.Zero(t, Referenced[any](func() string { return text }))
	require.Zero(t, Referenced[any](nil))
}

type guarded[Lock any] struct {
	lock Lock
	data map[int]string
}

func requireOnlyOwnBytes[Lock any](t *testing.T) {
	t.Helper()
	g := &guarded[Lock]{data: map[int]string{1: "one"}}
	require.Equal(t, Allocated(unsafe.Sizeof(*g)), Referenced(g))
}

func TestSynchronizedStructsCountOnlyTheirOwnBytes(t *testing.T) {
	requireOnlyOwnBytes[sync.RWMutex](t)
	requireOnlyOwnBytes[*sync.Mutex](t)
	requireOnlyOwnBytes[sync.Locker](t)
	requireOnlyOwnBytes[atomic.Pointer[user]](t)
	requireOnlyOwnBytes[struct{ stripes [4]sync.Mutex }](t)

	session := &guarded[sync.Mutex]{data: map[int]string{}}
	var group sync.WaitGroup
	group.Go(func() {
		for i := range 10_000 {
			session.lock.Lock()
			session.data[i%100] = "value"
			session.lock.Unlock()
		}
	})
	var sizes [2]int64
	for i := range sizes {
		group.Go(func() {
			for range 1000 {
				sizes[i] = max(sizes[i], Referenced(session))
			}
		})
	}
	group.Wait()
	want := Allocated(unsafe.Sizeof(*session))
	require.Equal(t, [2]int64{want, want}, sizes)
}

func TestProtobufMessagesCountWithoutTheirDescriptor(t *testing.T) {
	type messageState struct {
		_                 [0]sync.Mutex
		atomicMessageInfo *guarded[sync.Mutex]
	}
	type message struct {
		state messageState
		Name  string
	}
	m := &message{messageState{atomicMessageInfo: new(guarded[sync.Mutex])}, strings.Repeat("x", 1024)}
	require.Equal(t, Allocated(unsafe.Sizeof(*m))+1024, Referenced(m))
}

func TestSmallValuesDoNotAllocate(t *testing.T) {
	if testenv.Race(true, false) {
		t.Skip("the race detector makes sync.Pool drop items")
	}
	u := newGenerator().user()
	users := sliceOf(20, newGenerator().user)
	data := make([]byte, 100)
	require.Zero(t, testing.AllocsPerRun(100, func() {
		Referenced(u.ID)
		Referenced(u.Name)
		Referenced(u.Created)
		Referenced(data)
		Referenced(*u)
		Referenced[any](u)
		Referenced(users)
	}))
}

func TestReferencedDoesNotRetainItsArgument(t *testing.T) {
	u := newGenerator().user()
	home := weak.Make(u.Home)
	Referenced(*u)
	runtime.GC()
	require.Nil(t, home.Value())
}

func TestAllocatedMatchesSizeClasses(t *testing.T) {
	for size := 16; size < 100_000; size += 1 + size/100 {
		// Append rounds the capacity up to the size class.
		class := cap(append([]byte(nil), make([]byte, size)...))
		require.EqualValues(t, class, Allocated(uintptr(size)), "size %d", size)
	}
	for size, want := range map[uintptr]int64{0: 0, 1: 1, 4: 4, 7: 8, 8: 8, 9: 16} {
		require.Equal(t, want, Allocated(size), "size %d", size)
	}
}

func benchmark[T any](b *testing.B, name string, v T) {
	b.Run(name, func(b *testing.B) {
		b.ReportAllocs()
		for b.Loop() {
			Referenced(v)
		}
	})
}

func BenchmarkReferenced(b *testing.B) {
	g := newGenerator()
	benchmark(b, "int", 1)
	benchmark(b, "time", time.Unix(1, 0))
	benchmark(b, "string", g.text())
	benchmark(b, "address", address{g.text(), g.text()})
	benchmark(b, "user", g.user())
	benchmark(b, "100 users", sliceOf(100, g.user))
	benchmark(b, "100000 users", sliceOf(100_000, g.user))
	benchmark(b, "map of 10", mapOf(10, g.text, g.text))
	benchmark(b, "JSON of 10", g.document(10))
	benchmark(b, "JSON of 10000", g.document(10_000))
	benchmark(b, "tree of 1000000", g.searchTree(1_000_000, nil))
}

func TestCounterDoesNotHideOtherFields(t *testing.T) {
	type page struct {
		hits atomic.Int64
		body []byte
	}
	p := &page{body: make([]byte, 4096)}
	p.hits.Add(1)
	require.Greater(t, Referenced(p), int64(4096))
}
