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

// workload is what entrants are compared in.
type workload struct {
	name  string
	impls []impl
}

// impl is one implementation. open makes an empty one and returns the steps,
// which are the same for all entrants of a contest.
type impl struct {
	name string
	open func(d data) (steps []step, end func())
}

// newImpl makes an entrant of an implementation of what a contest asks for.
func newImpl[M any](name string, open func() M, steps func(M, data) []step) impl {
	return impl{name, func(d data) ([]step, func()) {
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
	do   func(i int) // the operation on element i; nil if the entrant has none
	all  bool        // do is called once, for all elements
}

// The names of entrants.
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

// workloads are all there are.
func workloads() []workload {
	return append([]workload{stringWorkload(), readsWorkload(), cacheWorkload(), counterWorkload(), hashWorkload(), smallHashWorkload(), oneHashWorkload(),
		listWorkload(), oneListWorkload(), setWorkload(), oneSetWorkload(), setPairWorkload(),
		zsetWorkload(), smallZSetWorkload(), largeZSetWorkload(), bigZSetWorkload(), databaseWorkload()}, slices.Concat(getWorkloads(), liveWorkloads())...)
}

// steps are the names of the contest's steps.
func (c workload) steps() (names []string) {
	steps, end := c.impls[0].open(newData(1))
	defer end()
	for _, s := range steps {
		names = append(names, s.name)
	}
	return names
}

// result is what an entrant took for its steps: nanoseconds for an element, NaN where
// it has no such step.
type result struct{ ns []float64 }

// runConfig are what the entrants of a contest have in common.
type runConfig struct {
	data
	workers int
	clock   func() time.Duration
}

// wallClock is the time since some moment.
func wallClock() func() time.Duration {
	began := time.Now()
	return func() time.Duration { return time.Since(began) }
}

// runSteps runs an entrant through its steps.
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
		r.ns = append(r.ns, float64(t.runParallel(order, s.do).Nanoseconds())/float64(t.n))
	}
	return r
}

// runParallel divides the order among workers that start together, and takes the time
// until the last one is done.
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

// must ends the run: an operation that fails is not measured.
func must(ok bool) {
	if !ok {
		panic("bench: a measured operation returned an unexpected result")
	}
}

// check is must for errors.
func check(err error) {
	if err != nil {
		panic(err)
	}
}

// background is the context of every call.
var background = context.Background()
