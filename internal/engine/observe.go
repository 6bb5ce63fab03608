package engine

import (
	"bytes"
	"context"
	"runtime"
	"slices"
	"time"
	"unsafe"
)

// This file counts and times the calls of the typed Go API for a CallObserver. Without an observer, a call costs one
// atomic load. Durations are measured by the system clock, even if the engine has another.
//
//	transaction      StartCall ▸ locks, op, wait for the log ▸ CallTimer.Stop
//	write fast path  StartFastWrite ▸ change ▸ FinishFastWrite
//	read fast path   read ▸ FinishFastRead
//
// A fast path never waits for a stripe: it falls back to a transaction, which is timed. It can wait only for the
// journal, so it reads the clock only if there is one.

// MaxSlowKey is the number of bytes of a key that a SlowCall retains.
const MaxSlowKey = 256

// maxSlowStack is the number of stack frames that a SlowCall retains.
const maxSlowStack = 32

// SlowCall describes a typed call that reached an observer's threshold.
type SlowCall struct {
	Time     time.Time     // when the call ended
	Duration time.Duration // excludes the time for which a blocking call waited for data
	DB       int           // the database of the key
	Key      []byte        // the first MaxSlowKey bytes of the call's first key
	KeyLen   int           // the length of that key, or -1 if the call names no key
	Stack    []uintptr     // as returned by runtime.Callers
}

// A CallObserver counts the typed calls of an engine and receives the slow ones.
type CallObserver struct {
	eng       *Engine
	threshold time.Duration
	report    func(SlowCall)
	counts    []readCounters
}

// observers is an immutable list of the observers of an engine.
type observers struct {
	all       []*CallObserver
	threshold time.Duration  // the lowest of all
	counts    []readCounters // the first counter of each shard counts calls
	epoch     time.Time      // the origin of CallTimer.start; always in the past
}

// ObserveCalls starts counting typed calls, and passes each call that takes threshold or longer to report. report runs
// in the goroutine of that call, which may be in a transaction; it must not block or modify the SlowCall's slices.
// The caller must call Stop.
func (e *Engine) ObserveCalls(threshold time.Duration, report func(SlowCall)) *CallObserver {
	e.observersMu.Lock()
	defer e.observersMu.Unlock()
	var next observers
	if old := e.observers.Load(); old != nil {
		next = *old
	} else {
		next.counts = newReadCounters()
		next.epoch = time.Now().Add(-time.Second)
	}
	o := &CallObserver{eng: e, threshold: threshold, report: report, counts: next.counts}
	e.setObservers(next, append(slices.Clone(next.all), o))
	return o
}

// Stop removes the observer. Calls that have already started may still be reported. Stop may be called more than once.
func (o *CallObserver) Stop() {
	e := o.eng
	e.observersMu.Lock()
	defer e.observersMu.Unlock()
	if old := e.observers.Load(); old != nil {
		e.setObservers(*old, slices.DeleteFunc(slices.Clone(old.all), func(x *CallObserver) bool { return x == o }))
	}
}

// setObservers publishes next with the observers in all. The caller must hold e.observersMu.
func (e *Engine) setObservers(next observers, all []*CallObserver) {
	if len(all) == 0 {
		e.observers.Store(nil)
		return
	}
	next.all = all
	next.threshold = all[0].threshold
	for _, o := range all {
		next.threshold = min(next.threshold, o.threshold)
	}
	e.observers.Store(&next)
}

// Calls returns the number of typed calls that have ended since the engine last had no observer.
func (o *CallObserver) Calls() (n int64) {
	for i := range o.counts {
		n += o.counts[i][0].Load()
	}
	return n
}

// count counts one call. It chooses a shard as Engine.counters does.
func (o *observers) count() {
	var here byte
	shard := uint64(uintptr(unsafe.Pointer(&here))) >> 10 * 0x9e3779b97f4a7c15 >> 32
	o.counts[shard&uint64(len(o.counts)-1)][0].Add(1)
}

// now returns the time since the epoch.
func (o *observers) now() time.Duration { return time.Since(o.epoch) }

// A CallTimer measures one typed call. The zero value, which an engine without observers returns, does nothing.
type CallTimer struct {
	observers *observers
	start     time.Duration // 0 if the call is only counted
}

// StartCall starts timing a typed call. The caller must call Stop or StopKeys once it holds no stripe's lock.
func (e *Engine) StartCall() (t CallTimer) {
	if e.observers.Load() != nil {
		t = e.startCall(true)
	}
	return t
}

// startCall is separate so that its callers are inlined. Unless always is set, it reads the clock only if the engine
// has a journal.
//
//go:noinline
func (e *Engine) startCall(always bool) CallTimer {
	t := CallTimer{observers: e.observers.Load()}
	if t.observers != nil && (always || e.Logging()) {
		t.start = t.observers.now()
	}
	return t
}

// Exclude calls wait, and does not count its duration as part of the call.
func (t *CallTimer) Exclude(wait func()) {
	if t.observers == nil {
		wait()
		return
	}
	from := t.observers.now()
	wait()
	t.start += t.observers.now() - from
}

// Stop ends a call on the key k.
func (t CallTimer) Stop(k *Key) {
	if t.observers != nil {
		t.stop(k)
	}
}

// StopKeys ends a call on any number of keys.
func (t CallTimer) StopKeys(keys []Key) {
	switch {
	case t.observers == nil:
	case len(keys) == 0:
		t.stop(nil)
	default:
		t.stop(&keys[0])
	}
}

// stop counts the call and reports it if it was slow. k may be nil.
func (t CallTimer) stop(k *Key) {
	t.observers.count()
	if t.start == 0 {
		return
	}
	if d := t.observers.now() - t.start; d >= t.observers.threshold {
		t.observers.reportSlow(d, k)
	}
}

func (o *observers) reportSlow(d time.Duration, k *Key) {
	c := SlowCall{Time: time.Now(), Duration: d, KeyLen: -1, Stack: make([]uintptr, maxSlowStack)}
	c.Stack = c.Stack[:runtime.Callers(2, c.Stack)]
	if k != nil {
		c.DB = k.DB
		c.Key = bytes.Clone(k.B[:min(len(k.B), MaxSlowKey)])
		c.KeyLen = len(k.B)
	}
	for _, x := range o.all {
		if d >= x.threshold {
			x.report(c)
		}
	}
}

// StartFastWrite starts a typed call that tries a write fast path. If the fast path applies, the caller must call
// FinishFastWrite. Otherwise it drops the timer.
func (e *Engine) StartFastWrite() (t CallTimer) {
	if e.observers.Load() != nil {
		t = e.startCall(false)
	}
	return t
}

// Active reports whether the call is observed.
func (t CallTimer) Active() bool { return t.observers != nil }

// FinishFastWrite is AwaitCommit for a typed call that has changed k on a fast path. It also stops t.
func (e *Engine) FinishFastWrite(ctx context.Context, t CallTimer, k *Key, point CommitPoint) error {
	err := e.AwaitCommit(ctx, point)
	t.Stop(k)
	return err
}

// Observed reports whether the engine has a CallObserver.
func (e *Engine) Observed() bool { return e.observers.Load() != nil }

// FinishFastRead is AwaitCommit for a typed call that has read k on a fast path. It also counts the call, and times
// the wait.
func (e *Engine) FinishFastRead(ctx context.Context, k *Key, position int64) error {
	point := CommitPoint{Position: position}
	t := CallTimer{observers: e.observers.Load()}
	if t.observers != nil && position != 0 && e.MustWait(point) {
		t.start = t.observers.now()
	}
	return e.FinishFastWrite(ctx, t, k, point)
}
