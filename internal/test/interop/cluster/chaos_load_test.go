//go:build linux

package cluster

import (
	"context"
	"errors"
	"math/rand/v2"
	"net/rpc"
	"sync"
	"testing"
	"time"

	"github.com/residedb/reside/internal/test/history"
)

const (
	// maxOpen limits the writes to one key that are in flight or have an unknown outcome, because the cost of the check
	// grows exponentially with their number.
	maxOpen = 6
	// callersPerNode is the number of concurrent random calls on a node.
	callersPerNode = 4
)

// A recorder makes random calls and records their history. It is safe for concurrent use.
type recorder struct {
	t     testing.TB
	epoch time.Time
	tasks sync.WaitGroup

	mu        sync.Mutex
	rng       *rand.Rand
	calls     int64
	ops       []history.Operation
	open      map[string]int // see maxOpen
	nodes     map[*process]*nodeLoad
	lastWrite history.Call // the latest acknowledged write
	unknown   int          // calls that may have had an effect
	failed    int          // calls that had none
}

// nodeLoad is the state of the calls on one node.
type nodeLoad struct {
	readOnly         bool
	writing, written int // writes in flight, and acknowledged
}

func newRecorder(t testing.TB, seed uint64) *recorder {
	r := &recorder{
		t: t, epoch: time.Now(), rng: rand.New(rand.NewPCG(seed, 1)), open: map[string]int{}, nodes: map[*process]*nodeLoad{},
	}
	t.Cleanup(r.tasks.Wait)
	return r
}

func isWrite(c history.Call) bool { return c.Kind != c.Read().Kind && c.Kind != history.RolledBack }

// attach starts callers on p, unless it has them. They run until ctx is done or p has ended.
func (r *recorder) attach(ctx context.Context, p *process) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.nodes[p] != nil {
		return
	}
	r.nodes[p] = new(nodeLoad)
	for i := range callersPerNode {
		timeout := chaosTimeout / 2 << (2 * i) // some callers give up during an election, and others outlast it
		r.tasks.Go(func() {
			for pace := time.Tick(15 * time.Millisecond); ctx.Err() == nil && !p.ended.Load() && !r.t.Failed(); <-pace {
				r.run(p, r.next(p), timeout)
			}
		})
	}
}

// next returns a random call, which the caller must pass to run.
func (r *recorder) next(p *process) history.Call {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.calls++
	c := history.Random(r.rng, r.calls)
	if r.nodes[p].readOnly || r.open[c.Key] >= maxOpen {
		return c.Read()
	}
	if isWrite(c) {
		r.open[c.Key]++
		r.nodes[p].writing++
	}
	return c
}

// run makes a call and records its outcome.
func (r *recorder) run(p *process, c history.Call, timeout time.Duration) (reply Reply) {
	op := history.Operation{Call: c, Start: int64(time.Since(r.epoch))}
	if err := p.call("Run", Request{Call: c, Timeout: timeout}, &reply); err != nil {
		if errors.As(err, new(rpc.ServerError)) || !p.ended.Load() {
			r.t.Errorf("unexpected error of %+v on node %s: %v", c, p.id, err)
		}
		reply = Reply{Err: err.Error(), Unknown: true}
	}
	op.End, op.Result, op.Unknown = int64(time.Since(r.epoch)), reply.Result, reply.Unknown && isWrite(c)

	r.mu.Lock()
	defer r.mu.Unlock()
	if isWrite(c) {
		r.open[c.Key]--
		r.nodes[p].writing--
	}
	switch {
	case op.Unknown:
		r.open[c.Key]++
		r.unknown++
	case reply.Err != "":
		r.failed++
		return reply
	case isWrite(c):
		r.nodes[p].written++
		r.lastWrite = c
	}
	r.ops = append(r.ops, op)
	return reply
}

// probe starts reads on p of the key that was written last. They are stale if p wrongly acts as the leader.
func (r *recorder) probe(p *process) {
	r.mu.Lock()
	defer r.mu.Unlock()
	read := r.lastWrite.Read()
	for range callersPerNode {
		r.tasks.Go(func() { r.run(p, read, hangTimeout/2) })
	}
}

func (r *recorder) load(p *process) nodeLoad {
	r.mu.Lock()
	defer r.mu.Unlock()
	return *r.nodes[p]
}

func (r *recorder) setReadOnly(readOnly bool, nodes ...*process) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, p := range nodes {
		r.nodes[p].readOnly = readOnly
	}
}

// await waits until ok returns true for each node, given its state at the start of the wait and its current state.
func (r *recorder) await(nodes []*process, failure string, ok func(before, now nodeLoad) bool) {
	r.t.Helper()
	for _, p := range nodes {
		before := r.load(p)
		eventually(r.t, func() error {
			if !ok(before, r.load(p)) {
				return errors.New("node " + p.id + " " + failure)
			}
			return nil
		})
	}
}

// awaitProgress waits until each node has acknowledged several more writes.
func (r *recorder) awaitProgress(nodes []*process) {
	r.t.Helper()
	r.await(nodes, "acknowledges no writes", func(before, now nodeLoad) bool { return now.written > before.written+callersPerNode })
}

// stopWrites makes the nodes read-only, and waits for their writes in flight.
func (r *recorder) stopWrites(nodes []*process) {
	r.setReadOnly(true, nodes...)
	r.await(nodes, "has a write that does not return", func(_, now nodeLoad) bool { return now.writing == 0 })
}
