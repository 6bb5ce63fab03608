// Package pacer keeps stored data from multiplying the garbage of the process.
//
// Go starts a collection when the heap has grown by GOGC percent, so every stored byte entitles the program to a byte
// of garbage. That is meant to pay for scanning the heap, but most stored data has no pointers and is never scanned.
// The pacer starts a collection at the point where the runtime would if that data were not on the heap:
//
//	the runtime   | data                  | rest | garbage                      |
//	the pacer     | data                  | rest | garbage |
//
// It also returns memory to the system after a large deletion, which takes the runtime minutes in an idle process.
//
// The pacer changes no setting of the runtime, and only the collector frees memory, so a mistake here costs time or
// space but cannot corrupt anything. It never waits for a collection, so goroutines that allocate while one runs exceed
// its allowance. Its callbacks run no code of the program or of a store, and cannot panic.
//
// Only keys and values count as data. The values in a types.Cache are the program's own objects, of unknown size and
// often with pointers, so they keep their garbage. So do buffers, and the stores' free blocks.
//
// The runtime has no notification of heap growth, so the pacer polls its metrics. It has no timer while the stores are
// small or closed, or GOGC is off. All decisions are in policy.go, which has no access to the runtime or to a clock.
package pacer

import (
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"sync"
	"sync/atomic"
	"time"
)

// resolution is the change of a store's size that it must report. Small stores and most writes thus take no lock.
const resolution = 1 << 20

// A Share is one store's part of the data of the process. It stops counting when it is closed, or when the object that
// contains it becomes unreachable. The zero value is ready for use. A Share is safe for concurrent use, and its callers
// may hold any lock or be in a synctest bubble.
type Share struct {
	reported atomic.Int64

	// These fields are guarded by process.mu.
	account *account // nil before the first report
	closed  bool
}

// An account holds the bytes that a share has added to the total. It is a separate object, so that the share's cleanup
// can use it without retaining the store.
type account struct {
	bytes  int64
	closed bool
}

// Stale reports whether size differs so much from the last report that the caller must call Report.
func (s *Share) Stale(size int64) bool {
	return uint64(size-s.reported.Load()+resolution) > 2*resolution
}

// Report sets the share to the value of size, in bytes. These bytes must be on the heap and belong to no other share,
// or the pacer takes some of the program's own memory for stored data.
func (s *Share) Report(size *atomic.Int64) {
	process.mu.Lock()
	defer process.mu.Unlock()

	// A concurrent writer that compared its size with the previous report may not report, so check again after the store.
	for s.Stale(size.Load()) {
		s.reported.Store(size.Load())
	}
	if s.closed {
		return
	}

	if s.account == nil {
		s.account = new(account)
		process.accounts++
		runtime.AddCleanup(s, (*account).close, s.account)
	}
	bytes := s.reported.Load()
	process.data += bytes - s.account.bytes
	s.account.bytes = bytes
	process.startAfterCollection()
}

// Bytes returns the size that the share adds to the data of the process.
func (s *Share) Bytes() int64 {
	process.mu.Lock()
	defer process.mu.Unlock()
	if s.closed || s.account == nil {
		return 0
	}
	return s.account.bytes
}

// Close removes the share from the data of the process, and makes later reports have no effect. Closing the last share
// stops the pacer's timer. Close does not wait for a collection that has begun.
func (s *Share) Close() {
	process.mu.Lock()
	s.closed = true
	a := s.account
	process.mu.Unlock()

	if a != nil {
		a.close()
	}
}

func (a *account) close() {
	process.mu.Lock()
	defer process.mu.Unlock()
	if a.closed {
		return
	}
	a.closed = true
	process.data -= a.bytes
	process.accounts--
	if process.accounts == 0 {
		process.stop()
	}
}

// process is the only pacer, because all stores share one heap.
var process pacer

type pacer struct {
	mu       sync.Mutex
	data     int64   // the bytes of all open accounts
	accounts int     // the number of open accounts
	waiting  bool    // a cleanup calls start after the next collection
	poller   *poller // nil unless the pacer polls
}

// A poller is a sequence of polls, each of which schedules the next.
type poller struct {
	timer   *time.Timer
	policy  policy
	samples [len(metricNames)]metrics.Sample // reused, so that a poll does not allocate
}

// startAfterCollection makes the pacer poll from the next collection on, if there is enough data. p.mu must be held.
//
// The caller may be in a synctest bubble, where a timer would follow virtual time and a goroutine would keep the bubble
// from ending. A cleanup never runs in a bubble.
func (p *pacer) startAfterCollection() {
	if p.data < minData || p.poller != nil || p.waiting {
		return
	}
	p.waiting = true

	// The object has a pointer, so that the allocator does not combine it with others that stay reachable.
	runtime.AddCleanup(new(*byte), (*pacer).start, p)
}

func (p *pacer) start() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.waiting = false
	if p.data < minData {
		return
	}
	current := new(poller)
	current.timer = time.AfterFunc(0, func() { p.poll(current) })
	p.poller = current
}

// stop ends the polling. p.mu must be held.
func (p *pacer) stop() {
	if p.poller != nil {
		p.poller.timer.Stop()
		p.poller = nil
	}
}

func (p *pacer) poll(current *poller) {
	// Reading the metrics can wait for another reader, and writers must not wait for that.
	now := current.observe()

	p.mu.Lock()
	defer p.mu.Unlock()
	if p.poller != current { // the timer had fired when it was stopped
		return
	}
	now.data = p.data
	next, pause := current.policy.decide(now)

	// These calls get their own goroutines, because they yield after each span that they sweep. In a busy process they do
	// not return before the next collection begins.
	switch next {
	case collect:
		startCollection()
	case release:
		go debug.FreeOSMemory()
	case stop:
		p.stop()
		p.startAfterCollection()
		return
	}
	current.timer.Reset(pause)
}

// startCollection starts a collection, and does not wait for it.
//
// The goroutine must start in package runtime, without a closure. It then counts as one of the runtime's own, so leak
// detectors do not report it if it outlasts the last store.
func startCollection() { go runtime.GC() }

var metricNames = [...]string{
	"/gc/gogc:percent",
	"/gc/cycles/total:gc-cycles",
	"/gc/heap/allocs:bytes",
	"/gc/heap/live:bytes",
	"/gc/heap/goal:bytes",
	"/gc/scan/heap:bytes",
	"/gc/scan/stack:bytes",
	"/gc/scan/globals:bytes",
	"/sched/goroutines/runnable:goroutines",
	"/sched/gomaxprocs:threads",
}

// observe returns the state of the runtime. If the runtime lacks a metric, it reports that GOGC is off.
func (p *poller) observe() observation {
	for i, name := range metricNames {
		p.samples[i].Name = name
	}
	metrics.Read(p.samples[:])

	o := observation{time: time.Now()}
	fields := [len(metricNames)]*int64{
		&o.percent, &o.cycles, &o.allocated, &o.live, &o.goal,
		&o.scannable, &o.stacks, &o.globals, &o.runnable, &o.processors,
	}
	for i, sample := range p.samples {
		if sample.Value.Kind() != metrics.KindUint64 {
			return observation{percent: -1}
		}
		*fields[i] = int64(sample.Value.Uint64())
	}
	return o
}
