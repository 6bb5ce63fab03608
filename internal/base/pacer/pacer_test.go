package pacer

import (
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/residedb/reside/internal/test/testenv"
)

func TestMain(m *testing.M) {
	debug.SetGCPercent(100)
	goleak.VerifyTestMain(m)
}

const storeSize = 128 * mb

// A store holds data without pointers.
type store struct {
	data  []byte
	size  atomic.Int64
	share Share
}

func newStore() *store {
	s := &store{data: make([]byte, storeSize)}
	s.add(storeSize)
	return s
}

func (s *store) add(bytes int64) {
	if s.share.Stale(s.size.Add(bytes)) {
		s.share.Report(&s.size)
	}
}

func metric(name string) int64 {
	sample := []metrics.Sample{{Name: name}}
	metrics.Read(sample)
	return int64(sample[0].Value.Uint64())
}

func forcedCollections() int64 { return metric("/gc/cycles/forced:gc-cycles") }

// eventually waits for a condition, which it evaluates under the pacer's lock.
func eventually(t *testing.T, condition func() bool) {
	t.Helper()
	require.Eventually(t, func() bool {
		process.mu.Lock()
		defer process.mu.Unlock()
		return condition()
	}, testenv.HangTimeout, time.Millisecond)
}

// awaitPolling runs a collection, and waits until the pacer has observed it.
func awaitPolling(t *testing.T) {
	t.Helper()
	runtime.GC()
	cycles := metric("/gc/cycles/total:gc-cycles")
	eventually(t, func() bool { return process.poller != nil && process.poller.policy.last.cycles >= cycles })
}

var garbage []byte

// requirePacing checks that garbage of a third of the store's size causes a collection.
func requirePacing(t *testing.T) {
	t.Helper()
	awaitPolling(t)
	before := forcedCollections()
	garbage = make([]byte, storeSize/3)
	garbage = nil
	eventually(t, func() bool { return forcedCollections() > before })
}

func TestCollectsBeforeHeapDoubles(t *testing.T) {
	s := newStore()
	defer s.share.Close()
	requirePacing(t)
}

func TestPacesStoreFromBubble(t *testing.T) {
	var s *store
	synctest.Test(t, func(*testing.T) {
		s = newStore()
		runtime.GC()
	})
	requirePacing(t)
	synctest.Test(t, func(*testing.T) { s.share.Close() })
}

func TestReturnsMemoryAfterDeletion(t *testing.T) {
	s := newStore()
	defer s.share.Close()
	awaitPolling(t)

	before := forcedCollections()
	s.data = nil
	s.add(-storeSize)
	eventually(t, func() bool {
		held := metric("/memory/classes/total:bytes") - metric("/memory/classes/heap/released:bytes")
		return process.poller == nil && held < storeSize/4
	})
	require.GreaterOrEqual(t, forcedCollections(), before+2)
}

func TestLastCloseStopsTimer(t *testing.T) {
	first, second := newStore(), newStore()
	awaitPolling(t)
	first.share.Close()
	first.share.Close()
	first.add(storeSize)

	process.mu.Lock()
	data, current := process.data, process.poller
	process.mu.Unlock()
	require.Equal(t, int64(storeSize), data)
	require.NotNil(t, current)

	second.share.Close()
	process.poll(current) // as if the timer had just fired
	require.False(t, current.timer.Stop())
}

func TestCloseBeforeFirstCollectionStartsNoTimer(t *testing.T) {
	defer debug.SetGCPercent(debug.SetGCPercent(-1))
	newStore().share.Close()
	process.start()

	process.mu.Lock()
	defer process.mu.Unlock()
	require.Nil(t, process.poller)
}

func TestUnreachableStoreStopsCounting(t *testing.T) {
	s := newStore()
	awaitPolling(t)
	runtime.KeepAlive(s)

	runtime.GC()
	eventually(t, func() bool { return process.data == 0 && process.poller == nil })
}

func TestPausesWhileCollectorIsOff(t *testing.T) {
	s := newStore()
	defer s.share.Close()
	awaitPolling(t)

	percent := debug.SetGCPercent(-1)
	eventually(t, func() bool { return process.poller == nil })
	debug.SetGCPercent(percent)
	requirePacing(t)
}

func TestShareFollowsConcurrentWriters(t *testing.T) {
	s := new(store)
	defer s.share.Close()
	var writers sync.WaitGroup
	for range 4 {
		writers.Go(func() {
			for range 1000 {
				s.add(5 * mb)
				s.add(-5 * mb)
			}
			s.add(mb)
		})
	}
	writers.Wait()
	require.InDelta(t, 4*mb, s.share.Bytes(), resolution)
}

func TestCollectionIsNoLeakedGoroutine(t *testing.T) {
	before := forcedCollections()
	startCollection()
	stacks := make([]byte, mb)
	require.NotContains(t, string(stacks[:runtime.Stack(stacks, true)]), "startCollection")
	eventually(t, func() bool { return forcedCollections() > before })
}

func TestObserveReadsRuntime(t *testing.T) {
	p := new(poller)
	runtime.GC()
	o := p.observe()
	require.Equal(t, int64(100), o.percent)
	require.Equal(t, int64(runtime.GOMAXPROCS(0)), o.processors)
	require.Greater(t, o.goal, o.live)
	require.Greater(t, o.live, o.scannable)
	require.Zero(t, testing.AllocsPerRun(100, func() { p.observe() }))
}
