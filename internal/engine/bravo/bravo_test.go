package bravo

import (
	"runtime"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// TestGateMutualExclusion runs readers against writers that increment two numbers in turn, and checks that no
// reader sees them differ.
func TestGateMutualExclusion(t *testing.T) {
	var g Gate
	var first, second, alone int64
	var together atomic.Int64
	write := func(open bool) {
		first++
		runtime.Gosched()
		if second++; open {
			g.UnlockOpen()
		} else {
			g.Unlock()
		}
	}
	read := func() {
		r := g.TryRLock()
		if r == nil {
			runtime.Gosched()
			return
		}
		a := first
		if together.Add(1)%16 == 0 {
			runtime.Gosched()
		}
		assert.Equal(t, a, second)
		r.RUnlock(&g, 1, 0)
	}
	var all sync.WaitGroup
	for i := range 2 {
		all.Go(func() {
			for n := 0; together.Load() < 20_000; n++ {
				if i == 0 {
					g.Lock()
				} else if _, ok := g.TryLock(); !ok {
					runtime.Gosched()
					continue
				}
				alone++
				write(n%2 == 0)
				runtime.Gosched() // let readers in
			}
		})
		all.Go(func() {
			for together.Load() < 20_000 {
				read()
			}
		})
	}
	all.Wait()
	g.Lock()
	require.Equal(t, first, second)
	require.Equal(t, alone, first)
	require.Positive(t, alone)
}

// TestGateAllowsConcurrentReaders also checks that Lock keeps new readers out and waits for the last active one.
func TestGateAllowsConcurrentReaders(t *testing.T) {
	var g Gate
	require.Nil(t, g.TryRLock(), "a zero Gate must be closed to readers")
	require.Nil(t, g.Lock())
	g.UnlockOpen()
	a, b := g.TryRLock(), g.TryRLock()
	require.NotNil(t, a)
	require.Same(t, a, b)

	locked := make(chan *Readers)
	go func() { locked <- g.Lock() }()
	for g.open.Load() != nil {
		runtime.Gosched()
	}
	require.Nil(t, g.TryRLock(), "a pending Lock must close the gate")
	require.False(t, g.mu.TryLock())
	a.RUnlock(&g, 1, 0)
	for range 100 {
		runtime.Gosched()
	}
	select {
	case <-locked:
		require.Fail(t, "Lock returned while a reader held the gate")
	default:
	}
	b.RUnlock(&g, 0, 1)
	out := <-locked
	require.Same(t, a, out)
	n, hits, misses := out.Total()
	require.Equal(t, []int64{2, 1, 1}, []int64{n, hits, misses})
	g.Unlock()
	require.Nil(t, g.TryRLock())
}

// TestTryLockWaitsForReaders checks that TryLock waits for readers, which never block, but fails if the lock is
// held exclusively.
func TestTryLockWaitsForReaders(t *testing.T) {
	var g Gate
	g.Lock()
	_, ok := g.TryLock()
	require.False(t, ok)
	g.UnlockOpen()
	r := g.TryRLock()
	done := make(chan bool)
	go func() {
		_, ok := g.TryLock()
		done <- ok
	}()
	for g.open.Load() != nil {
		runtime.Gosched()
	}
	r.RUnlock(&g, 1, 0)
	require.True(t, <-done)
}

// TestStaleReaderCannotJoin checks that a reader that saw the gate open cannot join after it was closed and
// reopened.
func TestStaleReaderCannotJoin(t *testing.T) {
	var g Gate
	g.Lock()
	g.UnlockOpen()
	old := g.open.Load()
	require.Same(t, old, g.Lock())
	g.UnlockOpen()
	require.Nil(t, g.tryJoin(old))
	require.Zero(t, g.open.Load().count.Load()&activeMask)
	g.Lock()
	require.Nil(t, g.tryJoin(old))
}

// TestLoneReaderRevokesGate checks that a reader closes the gate at the end of a round without overlapping readers,
// and that any reader does so before the arrival count overflows.
func TestLoneReaderRevokesGate(t *testing.T) {
	var g Gate
	g.Lock()
	g.UnlockOpen()
	for range roundLength - 1 {
		g.TryRLock().RUnlock(&g, 1, 0)
	}
	require.Nil(t, g.TryRLock())
	n, hits, _ := g.Lock().Total()
	require.Equal(t, []int64{roundLength - 1, roundLength - 1}, []int64{n, hits}, "a rejected reader must not be counted")

	g.UnlockOpen()
	first := g.TryRLock()
	for range 3 * roundLength / 2 {
		r := g.TryRLock()
		require.NotNil(t, r, "the gate must stay open while readers overlap")
		r.RUnlock(&g, 1, 0)
	}
	first.RUnlock(&g, 1, 0)
	for range roundLength/2 - 2 {
		g.TryRLock().RUnlock(&g, 1, 0)
	}
	require.NotNil(t, g.TryRLock(), "the gate must stay open if readers overlapped for half of the round")
	first.count.Store(maxArrivals<<activeBits - arrival + 1)
	first.overlaps.Store(minOverlaps)
	require.Nil(t, g.TryRLock(), "TryRLock must fail when the arrival counter is full")
}

// TestHitsAreCountedOnce checks the totals for readers that make different numbers of lookups.
func TestHitsAreCountedOnce(t *testing.T) {
	var g Gate
	g.Lock()
	g.UnlockOpen()
	for _, hits := range []int64{1, 0, 3, 1} {
		g.TryRLock().RUnlock(&g, hits, 2)
	}
	n, hits, misses := g.Lock().Total()
	require.Equal(t, []int64{4, 5, 8}, []int64{n, hits, misses})
}

// TestRLockSlowOpensGateForWaiters checks that a waiting reader opens the gate only if another reader waits after
// it.
func TestRLockSlowOpensGateForWaiters(t *testing.T) {
	var g Gate
	var j Contention
	wait := func(n int32) chan *Readers {
		in := make(chan *Readers)
		for range n {
			go func() { in <- g.RLockSlow(&j, func() (int64, bool) { return 0, true }) }()
		}
		for j.waiting.Load() != n {
			runtime.Gosched()
		}
		return in
	}
	g.Lock()
	in := wait(1)
	g.Unlock()
	require.Nil(t, <-in, "a single waiter must get the exclusive lock")

	in = wait(2)
	g.Unlock()
	a, b := <-in, <-in
	require.NotNil(t, a)
	require.Same(t, a, b, "the second waiter must share the gate with the first")
	require.Same(t, a, g.TryRLock())
	require.EqualValues(t, 3, a.count.Load()&activeMask)
	for range 3 {
		a.RUnlock(&g, 1, 0)
	}
	require.Same(t, a, g.Lock())
	j.RecordReaders(0)
	in = wait(2)
	g.Unlock()
	require.Nil(t, <-in, "a waiter must get the exclusive lock if the last opening had few readers")
	g.Unlock()
	require.Nil(t, <-in, "the last waiter must get the exclusive lock")
}

// TestFrequentWaitsOpenGate checks that two readers open the gate if they contend often, but not if they contend
// rarely.
func TestFrequentWaitsOpenGate(t *testing.T) {
	var j Contention
	waits := func(every int64) (n int, opens bool) {
		for n = range 1000 {
			if j.recordWait(false, int64(n)*every) {
				return n + 1, true
			}
		}
		return n, false
	}
	n, opens := waits(maxWindowLookups / waitsPerWindow)
	require.True(t, opens)
	require.Equal(t, waitsPerWindow, n)
	j = Contention{}
	for n := range int64(1000) {
		require.False(t, j.recordWait(false, 1000+n*2*maxWindowLookups/waitsPerWindow))
	}
}

// TestContentionBacksOff checks that the threshold doubles after each opening that few readers used, and resets
// after a useful one.
func TestContentionBacksOff(t *testing.T) {
	var j Contention
	crowds := func() (n int) {
		for n = 1; !j.recordWait(true, 0); n++ {
		}
		return n
	}
	require.Equal(t, 1, crowds())
	j.RecordReaders(minUsefulReaders - 1)
	require.Equal(t, 2, crowds())
	require.Equal(t, 2, crowds())
	j.RecordReaders(0)
	require.Equal(t, 4, crowds())
	for range 40 {
		j.RecordReaders(0)
	}
	require.Equal(t, maxThreshold, crowds())
	j.RecordReaders(minUsefulReaders)
	require.Equal(t, 1, crowds())
}
