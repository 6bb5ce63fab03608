package remote

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/residedb/reside/internal/base/asynclog"
	"github.com/residedb/reside/store"
)

const (
	// overdueMargin is added to twice the average latency of writes, to get the time after which a reply is overdue.
	overdueMargin = 10 * time.Millisecond
	// probeDelay is how long writes are held before their shard is probed. It keeps short stalls from opening connections.
	probeDelay = 50 * time.Millisecond
)

var errOverdue = asynclog.Errorf("the write was not sent, because the node has not answered earlier calls")

// A gate holds back the writes to one node of an embedded store's cluster while a reply from that node is overdue.
// If the node has failed, they can then go to the next leader, instead of failing with ErrUnknown.
//
// The gate tracks pipelined calls and the commits of transactions, but no blocking calls. Any reply to them opens it.
// The overdue call may have been canceled, or may wait for another shard than a held write. So the gate also probes the
// shard of each held write with a read.
type gate struct {
	embedded *embedded
	addr     string
	created  time.Time

	cached  atomic.Int64 // a recent value of now, or 0
	pending atomic.Int64 // the number of tracked calls in progress
	since   atomic.Int64 // the value of now when the wait for the next reply began, or 0 if none is expected
	latency atomic.Int64 // the moving average for writes, in nanoseconds
	holding atomic.Bool  // holds may have entries

	mu    sync.Mutex
	holds map[int]hold // by shard
}

// A hold is the wait of one shard's writes. Its cause is context.Canceled if the gate has opened, and otherwise the
// failure of its probe.
type hold struct {
	context.Context
	end context.CancelCauseFunc
}

func newGate(e *embedded, addr string) *gate {
	return &gate{embedded: e, addr: addr, created: time.Now(), holds: map[int]hold{}}
}

// now returns a positive monotonic time in nanoseconds. Under load, it reads the clock only once per millisecond.
func (g *gate) now() int64 {
	const many = 4
	now := g.cached.Load()
	if now == 0 {
		now = int64(time.Since(g.created)) + 1
		if g.pending.Load() >= many && g.cached.CompareAndSwap(0, now) {
			time.AfterFunc(time.Millisecond, func() { g.cached.Store(0) })
		}
	}
	return now
}

// begin records that a call is being sent. The caller must pass the result to end. Both do nothing if g is nil.
func (g *gate) begin() (sent int64) {
	if g == nil {
		return 0
	}
	sent = g.now()
	g.pending.Add(1)
	if g.since.Load() == 0 {
		g.since.Store(sent)
	}
	return sent
}

// end records the result of a call. Concurrent calls may overwrite each other's updates of since and latency. At worst,
// that lets one more write through or causes a needless probe.
func (g *gate) end(sent int64, write bool, err error) {
	if g == nil {
		return
	}
	others := g.pending.Add(-1)
	if !answered(err) {
		return
	}
	now := g.now()
	if write && err == nil {
		average := g.latency.Load()
		g.latency.Store(average + (now-sent-average)/8)
	}
	if others == 0 {
		now = 0
	}
	g.since.Store(now)
	if g.holding.Load() {
		g.open()
	}
}

// answered reports whether an attempt that returned err has received a reply.
func answered(err error) bool {
	if err == nil {
		return true
	}
	f := failureOf(err)
	return f.outcome == refused || f.outcome == executed || f.err == errLeaderLost
}

func (g *gate) overdue() bool {
	since := g.since.Load()
	return since != 0 && g.now()-since > 2*g.latency.Load()+int64(overdueMargin)
}

// open releases all held writes.
func (g *gate) open() {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, h := range g.holds {
		h.end(nil)
	}
	clear(g.holds)
	g.holding.Store(false)
}

// admit waits until a write to a shard may be sent, which is at once if g is nil. Its error is a *failure with the
// outcome notSent, and is a redirect if the shard has a new leader.
func (g *gate) admit(ctx context.Context, shard int) error {
	if g == nil || !g.overdue() {
		return nil
	}
	held := g.hold(shard)
	for {
		v := g.embedded.view()
		if leader := v.leader(shard); leader != g.addr {
			return &failure{outcome: notSent, err: errOverdue, transient: true, redirect: leader}
		}
		switch cause := context.Cause(held); {
		case cause == context.Canceled, !g.overdue():
			return nil
		case cause != nil:
			return unavailable(fmt.Errorf("%w: %w", errOverdue, failureOf(cause).err))
		}
		select {
		case <-held.Done():
		case <-v.Changed:
		case <-ctx.Done():
			return unavailable(errOverdue) // retry adds the context's error
		case <-g.embedded.servers.local.Done():
			return unsent(store.ErrClosed)
		}
	}
}

// hold returns the hold of a shard. If there is none, it creates one and starts its probe.
func (g *gate) hold(shard int) hold {
	g.mu.Lock()
	defer g.mu.Unlock()
	if h, ok := g.holds[shard]; ok && h.Err() == nil {
		return h
	}
	s := g.embedded.servers
	ctx, end := context.WithCancelCause(s.lifetime)
	g.holds[shard] = hold{ctx, end}
	g.holding.Store(true)
	go func() { end(s.local.Contain("probing a shard", func() error { return g.probe(ctx, shard) })) }()
	return g.holds[shard]
}

// probe sends a read, which a leader answers only if it can commit. It fails if no reply arrives.
func (g *gate) probe(ctx context.Context, shard int) error {
	s := g.embedded.servers
	if g.pending.Load() == 0 { // the overdue calls have given up, so their replies would go unnoticed
		c, err := s.sharedConn(ctx, endpoint{g.addr, 0, pipelined})
		if err != nil {
			return err
		}
		return g.probeOn(ctx, c, shard)
	}
	if !s.sleep(ctx, probeDelay) {
		return s.stopReason(ctx)
	}
	d, err := s.acquireAt(ctx, 0, route{addr: g.addr})
	if err != nil {
		return err
	}
	defer d.release()
	return g.probeOn(ctx, d.conn, shard)
}

func (g *gate) probeOn(ctx context.Context, c *conn, shard int) error {
	sent := g.begin()
	_, err := attemptConn{conn: c, prefix: shardPrefix(shard)}.send(ctx, stringArgs("DBSIZE"))
	g.end(sent, false, err)
	return err
}
