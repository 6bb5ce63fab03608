package node

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"

	pb "go.etcd.io/raft/v3/raftpb"

	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/store/cluster/internal/protocol"
)

// A replica is a node's copy of one shard's data. It runs the jobs that the loop gives it in order, in the background.
// A job therefore sees exactly the entries that were submitted before it.
type replica struct {
	node    *Node
	shard   int
	eng     *engine.Engine
	applier *engine.Applier
	backlog atomic.Int64   // bytes of the entries that have been submitted but not applied
	hidden  *engine.Engine // the data of a quarantined copy, or nil; belongs to the jobs

	mu      sync.Mutex
	jobs    []func() error
	running bool
}

func newReplica(n *Node, shard int) *replica {
	e := engine.New(engine.Options{Databases: 1, Clock: n.cfg.Front.Clock(), Replica: true, Seed: n.cfg.Rand.Uint64()})

	// Until the copy has data, a local read must go to the leader instead of finding that its key does not exist.
	e.SetKeyFilter(noKeys)
	return &replica{node: n, shard: shard, eng: e, applier: engine.NewApplier(e)}
}

func noKeys(int, []byte) bool { return false }

// submit queues a job. If it fails, the node stops and no later job runs.
func (r *replica) submit(job func() error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.jobs = append(r.jobs, job)

	// At most one task runs the jobs, which keeps them in order.
	if !r.running {
		r.running = true
		r.node.spawn(r.run)
	}
}

func (r *replica) run() error {
	for {
		// running is cleared under the same lock that finds the queue empty. Otherwise submit could add a job in
		// between, and start no task for it.
		r.mu.Lock()
		jobs := r.jobs
		r.jobs = nil
		r.running = len(jobs) > 0
		r.mu.Unlock()
		if len(jobs) == 0 {
			return nil
		}

		for _, job := range jobs {
			if err := job(); err != nil {
				// The data may be half changed, so local reads must not see it. running stays set, which keeps submit
				// from starting another task.
				_ = r.clear()
				return fmt.Errorf("cluster: shard %d: %w", r.shard, err)
			}
		}
	}
}

// apply submits the records in entries.
func (r *replica) apply(entries []*pb.Entry) { r.applyAndSum(entries, nil) }

// applyAndSum is like apply, and also adds the entries to sums unless that is nil.
func (r *replica) applyAndSum(entries []*pb.Entry, sums *checksums) {
	size := sizeOf(entries)
	r.backlog.Add(size)
	r.submit(func() error {
		defer r.backlog.Add(-size)
		for _, e := range entries {
			if sums != nil {
				sums.add(e)
			}
			if err := r.applyEntry(e); err != nil {
				return fmt.Errorf("cannot apply log entry %d, which may come from a newer version: %w",
					e.GetIndex(), err)
			}
		}
		return nil
	})
}

func (r *replica) applyEntry(e *pb.Entry) error {
	if e.GetType() != pb.EntryNormal {
		return nil
	}
	for record, err := range protocol.Records(e.GetData()) {
		if err == nil {
			err = r.applier.Apply(record)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// install submits the replacement of all data with that of temp, a result of NewTemp.
func (r *replica) install(temp *engine.Engine) {
	r.submit(func() error {
		// A snapshot that was accepted before a quarantine may become durable after it, and must stay hidden too.
		if r.hidden != nil {
			r.hidden = temp
			return nil
		}
		return r.serve(temp)
	})
}

func (r *replica) serve(data *engine.Engine) error {
	// The filter is lifted after the swap, or a local read could take the empty copy for the shard's data.
	defer r.eng.SetKeyFilter(nil)
	r.hidden = nil
	return r.eng.SwapData(context.Background(), data, nil)
}

// discard submits the deletion of all data.
func (r *replica) discard() {
	r.submit(func() error {
		r.hidden = nil
		return r.clear()
	})
}

func (r *replica) clear() error {
	// The filter is set before the swap, or a local read could find that an existing key is missing.
	r.eng.SetKeyFilter(noKeys)
	return r.eng.SwapData(context.Background(), r.eng.NewTemp(), nil)
}

// hide is like discard, but keeps the data for unhide.
func (r *replica) hide() {
	r.submit(func() error {
		// Readers hold on to r.eng, so the data moves to another engine and r.eng stays in place.
		r.hidden = r.eng.Fork(r.eng.Clock())
		return r.clear()
	})
}

func (r *replica) unhide() { r.submit(func() error { return r.serve(r.hidden) }) }

// ForkQuarantined returns a fork of this node's copy of a shard if that is quarantined, and otherwise nil. The caller
// must close the fork.
func (n *Node) ForkQuarantined(ctx context.Context, shard int) (*engine.Engine, error) {
	// The buffer keeps the copy from blocking if this call has given up. A fork is needed because a recovery may take
	// the hidden data away.
	done := make(chan *engine.Engine, 1)
	r := n.copies[shard]
	n.post(func() {
		r.submit(func() error {
			if r.hidden != nil {
				done <- r.hidden.Fork(r.eng.Clock())
			}
			close(done)
			return nil
		})
	})

	select {
	case fork := <-done:
		return fork, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	case <-n.ctx.Done():
		return nil, context.Cause(n.ctx)
	}
}
