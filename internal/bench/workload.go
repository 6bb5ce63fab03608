package bench

import (
	"context"
	"io"
	"math"
	"runtime"
	"slices"
	"sync"
	"time"
)

// workload is a sequence of operations on which several implementations are compared.
type workload struct {
	name  string
	impls []impl
}

// impl is one implementation of a workload: Reside or a peer. Its open function creates an empty instance and
// returns the steps, which are the same for all implementations of the workload.
type impl struct {
	name       string
	open       func(d data) (steps []step, end func())
	openNoCopy func(d data) (steps []step, end func()) // set by newPeer
}

// newImpl returns the description of an implementation to benchmark. The callback open creates an instance, and the
// callback steps returns the operations to time on it. The instance is closed afterwards if it is an io.Closer.
func newImpl[M any](name string, open func() M, steps func(M, data) []step) impl {
	return impl{name: name, open: func(d data) ([]step, func()) {
		m := open()
		return steps(m, d), func() {
			if c, ok := any(m).(io.Closer); ok {
				check(c.Close())
			}
		}
	}}
}

// step is one kind of operation.
type step struct {
	name string
	do   func(i int) // performs the operation on element i; nil if unsupported
	all  bool        // do is called once, for all elements
}

// Names of the implementations.
const (
	reside  = "Reside"
	oneMap  = "map, RWMutex"
	manyMap = "64 maps"
	syncMap = "sync.Map"
	xsyncV4 = "xsync"
	bunt    = "buntdb"
	otterV2 = "otter"

	googleTree = "google/btree"

	redisPeer = "redis-server"
)

// workloads returns all workloads, with both variants of each peer that can copy strings.
func workloads() []workload {
	all := slices.Concat([]workload{
		stringWorkload(), readsWorkload(), cacheWorkload(), counterWorkload(),
		hashWorkload(), smallHashWorkload(), oneHashWorkload(), listWorkload(), oneListWorkload(),
		setWorkload(), oneSetWorkload(), setPairWorkload(),
		zsetWorkload(), smallZSetWorkload(), largeZSetWorkload(), bigZSetWorkload(), databaseWorkload(),
	}, collectionWorkloads(), getWorkloads(), liveWorkloads())
	for i, c := range all {
		all[i] = c.withNoCopyPeers()
	}
	return all
}

// steps returns the names of the workload's steps.
func (c workload) steps() (names []string) {
	steps, end := c.impls[0].open(newData(1))
	defer end()
	for _, s := range steps {
		names = append(names, s.name)
	}
	return names
}

// result holds one run's time for each step, in nanoseconds per element. Unsupported steps are NaN.
type result struct{ ns []float64 }

// runConfig holds the settings shared by all implementations of a workload.
type runConfig struct {
	data
	workers int
	clock   func() time.Duration
}

// wallClock returns a function that reports the time elapsed since wallClock was called.
func wallClock() func() time.Duration {
	began := time.Now()
	return func() time.Duration { return time.Since(began) }
}

// runSteps runs and times all steps of an implementation.
func runSteps(e impl, t runConfig) (r result) {
	steps, end := e.open(t.data)
	defer end()
	for i, s := range steps {
		if s.do == nil {
			r.ns = append(r.ns, math.NaN())
			continue
		}
		order := t.order(uint64(i))
		if s.all {
			order = order[:1]
		}
		runtime.GC()
		r.ns = append(r.ns, float64(t.runParallel(order, s.do).Nanoseconds())/float64(t.count))
	}
	return r
}

// runParallel calls the function do for each element index in the slice order, dividing the slice among worker
// goroutines that start together. It returns the time until the last worker finishes.
func (t runConfig) runParallel(order []int32, do func(i int)) time.Duration {
	start := make(chan struct{})
	var done sync.WaitGroup
	for part := range slices.Chunk(order, (len(order)+t.workers-1)/t.workers) {
		done.Go(func() {
			<-start
			for _, i := range part {
				do(int(i))
			}
		})
	}
	began := t.clock()
	close(start)
	done.Wait()
	return t.clock() - began
}

// must panics unless ok, so that a failing operation is never measured.
func must(ok bool) {
	if !ok {
		panic("bench: a measured operation returned an unexpected result")
	}
}

// check panics if err is not nil.
func check(err error) {
	if err != nil {
		panic(err)
	}
}

// background is the context of every call.
var background = context.Background()
