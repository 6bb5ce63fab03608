package cache

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/residedb/reside/internal/base/asynclog"
	"github.com/residedb/reside/internal/base/clocks"
	"github.com/residedb/reside/internal/base/ctxcall"
	"github.com/residedb/reside/internal/base/errs"
	"github.com/residedb/reside/internal/base/tracing"
)

// A call is the part of a load that does not depend on the cache's types. It goes through three steps:
//
//   - It begins when its loader is started in a goroutine.
//   - It ends when the loader returns, or when the watchdog abandons it.
//   - It is finished when its supervisor has stored the results. The supervisor is the first caller for as long as that
//     waits, and otherwise another goroutine.
//
// A call is also the loader's context. It creates the channel and the timer of a context only if the loader asks.
type call struct {
	task      task
	keys      int
	inTx      bool         // the first caller is in a transaction of the store
	refresh   bool         // it replaces stale entries in the background
	outdated  bool         // it is a Refresh whose result must not be stored; guarded by the lock of its key's shard
	waiters   atomic.Int64 // the keys that callers have claimed and not left; canceled once it must not be joined
	abandoned atomic.Bool  // a caller has stopped waiting
	span      tracing.Span // nil unless the store has a tracer
	began     time.Time    // by the cache's clock

	values   context.Context // the first caller's context, without its cancellation
	deadline time.Time       // by the system clock
	timed    atomic.Pointer[timedContext]

	ended    chan struct{} // nil until the call begins
	err      error         // valid once ended is closed
	timedOut bool          // likewise
	watch    watch

	mu       sync.Mutex
	finished bool
	done     chan struct{} // see whenFinished
}

type timedContext struct {
	ctx    context.Context
	cancel context.CancelFunc
}

func (l *call) Deadline() (time.Time, bool) { return l.deadline, true }
func (l *call) Done() <-chan struct{}       { return l.timedContext().Done() }
func (l *call) Err() error                  { return l.timedContext().Err() }

// String keeps package fmt from printing the fields, which other goroutines change.
func (l *call) String() string { return "cache.Loader" }

func (l *call) Value(key any) any {
	if key == (taskKey{}) {
		return &l.task
	}

	// Package context asks for a value of its own to link a derived context without a goroutine.
	if t := l.timed.Load(); t != nil {
		return t.ctx.Value(key)
	}
	return l.values.Value(key)
}

// timedContext returns a context that is done at the deadline, or when the call is finished.
func (l *call) timedContext() context.Context {
	if t := l.timed.Load(); t != nil {
		return t.ctx
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.timed.Load() == nil {
		ctx, cancel := context.WithDeadline(l.values, l.deadline)
		l.timed.Store(&timedContext{ctx, cancel})
		if l.finished {
			cancel()
		}
	}
	return l.timed.Load().ctx
}

// beginCall prepares l for the start of its loader. Canceling ctx does not cancel l, because other callers may be
// waiting for it. If the tracer or the clock panics, l has not begun.
func (c *core) beginCall(ctx context.Context, l *call) {
	if t := c.host.Handles.Tracer(); t != nil {
		ctx, l.span = t.StartLoad(ctx, tracing.Load{Cache: c.opts.name, Keys: l.keys, Refresh: l.refresh})
	}
	l.values = context.WithoutCancel(ctx)
	now := time.Now()
	l.began = now
	if !c.hasSystemClock() {
		l.began = c.clock.Clock().Now()
	}
	l.ended = make(chan struct{})
	c.watchdog.start(l, now)
}

func (c *core) hasSystemClock() bool {
	_, ok := c.clock.Clock().(clocks.System)
	return ok
}

var (
	// errGoexit is the result of a loader that has called runtime.Goexit.
	errGoexit = errors.New("reside: cache loader exited its goroutine without returning (runtime.Goexit)")
	// errAborted is the result of a load that a panic outside its loader has interrupted.
	errAborted = errors.New("reside: cache load aborted by a panic outside the loader")
)

// endCall ends l in the goroutine of its loader, which has returned err, or has panicked if thrown is not nil. The
// loader's results, which may be nil, are released unless they will be stored.
func (c *core) endCall(l *call, results []*header, err error, thrown any) {
	if thrown != nil {
		// No caller may be waiting for the panic.
		p := ctxcall.Recovered(thrown)
		c.host.Log.EmitPanic(c.taskName("cache loader"), p)
		err = p
	} else if l.inTx && errors.Is(err, errs.ErrInTx) {
		text := fmt.Sprintf("reside: the loader of cache %q cannot use the store inside a transaction: "+
			"read the cache before the transaction, or use Peek and read a missing value through tx", c.name())
		err = errs.Reword(text, err)
	}

	inTime := c.watchdog.stop(l, err)
	if !inTime || err != nil {
		c.discard(results...)
	}
}

// discard calls Options.OnRemove for loaded entries that are not stored. They may be nil.
func (c *core) discard(entries ...*header) {
	var w write
	for _, e := range entries {
		c.release(&w, e, EventDeleted)
	}
	c.commit(&w)
}

// awaitEnd waits until l has ended. It reports false if interrupt, which may be nil, was closed first.
func (l *call) awaitEnd(interrupt <-chan struct{}) bool {
	if interrupt == nil { // a receive is faster than a select
		<-l.ended
		return true
	}
	select {
	case <-l.ended:
		return true
	case <-interrupt:
		return false
	}
}

// recordCall traces, counts and logs a call that has ended.
func (c *core) recordCall(l *call) {
	if l.span != nil {
		l.span.End(l.err)
	}
	var took time.Duration
	if c.hasSystemClock() {
		took = time.Since(l.began) // it reads one clock, whereas Now reads two
	} else {
		took = c.clock.Clock().Now().Sub(l.began)
	}
	c.totals.loadTime.Add(int64(max(took, 0)))
	c.totals.countLoad(l.err)

	switch {
	case l.err == nil || c.isClosed():
	case l.refresh:
		c.Log(slog.LevelWarn, "background refresh failed", "keys", l.keys, "error", l.err)
	case l.abandoned.Load():
		level := asynclog.WarnIf(!errors.Is(l.err, context.Canceled))
		c.Log(level, "load failed after its caller had returned", "keys", l.keys, "error", l.err)
	}
}

// finish wakes the callers that share l, and cancels the loader's context.
func (l *call) finish() {
	l.mu.Lock()
	l.finished = true
	if l.done != nil {
		close(l.done)
	}
	l.mu.Unlock()

	// After a timeout, the context must report its deadline and not a cancellation.
	if t := l.timed.Load(); t != nil && !l.timedOut {
		t.cancel()
	}
}

// whenFinished returns a channel that is closed once l is finished. Most calls have no second caller, and never create
// it.
func (l *call) whenFinished() <-chan struct{} {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.done == nil {
		l.done = make(chan struct{})
		if l.finished {
			close(l.done)
		}
	}
	return l.done
}

// canceled is the value of call.waiters from which a call cannot be joined.
const canceled = -1

// join counts a caller that will wait for one key of l. It reports false if l has been canceled.
func (l *call) join() bool {
	for {
		n := l.waiters.Load()
		if n == canceled {
			return false
		}
		if l.waiters.CompareAndSwap(n, n+1) {
			return true
		}
	}
}

// leave undoes join for a caller that returns without the result.
func (c *core) leave(l *call) {
	if l.waiters.Add(-1) > 0 || l.refresh { // Options.MaxRefreshes limits the refreshes
		return
	}
	if kept := c.watchdog.keepOrphan(l); !kept {
		c.Log(slog.LevelWarn,
			"load canceled: too many loads have outlasted their callers; check the source, or lower LoadTimeout")
	}
}

// await waits until l is finished or ctx is done, and returns the result. caller is the task of ctx.
func (c *core) await(ctx context.Context, l *call, caller *task) error {
	if err := caller.beginWait(&l.task); err != nil {
		c.leave(l)
		return err
	}
	defer caller.endWait(&l.task)
	select {
	case <-ctx.Done():
		l.abandoned.Store(true)
		c.leave(l)
		return ctx.Err()
	case <-l.whenFinished():
		return l.result()
	}
}

// result returns the error of the finished call. If the loader panicked, result panics too.
func (l *call) result() error {
	if thrown, ok := errors.AsType[*ctxcall.PanicError](l.err); ok {
		panic(thrown)
	}
	return l.err
}
