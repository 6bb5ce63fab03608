package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/residedb/reside/store/cluster/internal/node"
	"github.com/residedb/reside/store/cluster/internal/protocol"
)

// Leave moves the node's copies to other nodes, and waits until it has none. Call it before removing a node for good.
// The node's stores keep working until Close. If Leave fails, the node remains a member.
func (n *Node) Leave(ctx context.Context) error {
	blocked := func(t *node.Topology) bool {
		tooFewNodes := t.Copies() > 0 && t.Others() < n.opts.Copies
		return tooFewNodes || t.LacksDisk()
	}

	limit := n.core.Topology().Now() + 2*node.ElectionTimeout // a node that has just joined may not have reported yet
	topo, err := n.await(ctx, func(t *node.Topology) bool { return t.Now() > limit || !blocked(t) })
	if err == nil && !blocked(topo) {
		n.announce(func() { n.leavers++ })
		stays := true
		defer func() {
			if stays { // also if ctx panics
				n.announce(func() { n.leavers-- })
			}
		}()
		topo, err = n.await(ctx, func(t *node.Topology) bool {
			// The loop applies the state later. Until then, even a node without copies is offered new ones.
			left := t.State() == protocol.Leaving && t.Copies() == 0
			return left || blocked(t)
		})
		if err == nil && !blocked(topo) {
			stays = false
			return nil
		}
	}

	switch {
	case err != nil:
		return fmt.Errorf("cluster: cannot leave with %d copies still on this node: %w", topo.Copies(), err)
	case topo.Others() >= n.opts.Copies:
		return fmt.Errorf("%w: a vote never moves from a disk to memory; add a node with a directory first", ErrNoSpare)
	}
	return fmt.Errorf("%w: each shard needs %d nodes, and only %d others are up; start or add a node first",
		ErrNoSpare, n.opts.Copies, topo.Others())
}

// announce calls change under the node's lock, and announces the resulting state to the peers.
func (n *Node) announce(change func()) {
	// SetState is called under the lock, so that concurrent calls reach the loop in the order of their changes.
	n.mu.Lock()
	defer n.mu.Unlock()
	change()
	switch {
	case n.leavers > 0, n.closing && n.opts.Dir == "":
		n.core.SetState(protocol.Leaving)
	case n.closing:
		n.core.SetState(protocol.Closing)
	default:
		n.core.SetState(protocol.Up)
	}
}

// handoverTimeout is how long a closing node waits for progress.
const handoverTimeout = 20 * time.Second

// Close stops the node gracefully. It first hands over the leadership of its shards. A node without a directory also
// hands over its copies. A node with a directory does so only for shards that would otherwise lose their majority, and
// only to other nodes with directories. If no node can take over, as when the whole cluster stops, Close does not wait,
// and warns Options.Logger if that loses data or leaves running nodes without a majority. Those nodes log the outage.
//
// Close gives up after 20 seconds without progress, and then returns [ErrHandover] if a shard is left without a
// majority. It also returns an error if files in the directory have been removed or replaced. In any case the node has
// stopped. Close may be called more than once.
func (n *Node) Close() error { return n.Shutdown(context.Background()) }

// Shutdown is like Close, but also gives up the handover when ctx is done, even if another call has begun it. An
// ErrHandover then wraps the context's error too.
func (n *Node) Shutdown(ctx context.Context) error {
	// This is outside closeOnce, so that a second caller can end the handover that it is waiting for.
	stop := context.AfterFunc(ctx, func() { n.giveUp(ctx.Err()) })
	defer stop()

	n.closeOnce.Do(func() {
		// The handover needs the loop and the network, which release stops. The copies are closed last, when no task
		// applies entries to them any more.
		err := n.handOver()
		n.release()
		for shard := range n.opts.Shards {
			n.core.Copy(shard).Close()
		}
		n.closeErr = errors.Join(err, n.closeErr)
	})
	return n.closeErr
}

// handOver waits until no shard needs the node, and ends the calls in progress.
func (n *Node) handOver() error {
	ctx := n.handover
	n.announce(func() { n.closing = true })

	// This wait ignores ctx. With a topology in which the node is still up, CheckHandover would find no shard at risk.
	_, _ = n.await(context.Background(), func(t *node.Topology) bool { return t.State() != protocol.Up })
	if t, err := n.await(ctx, (*node.Topology).MayStop); err == nil && t.Others() > 0 {
		select {
		case <-time.After(n.linger()):
		case <-ctx.Done():
		}
		_, _ = n.await(ctx, (*node.Topology).MayStop) // another node may have begun to close meanwhile
	}

	// Calls are served for as long as the handover lasts. Draining them takes time, so the topology is checked again.
	n.drain()
	t, _ := n.await(ctx, (*node.Topology).MayStop)
	err := n.core.CheckHandover(t)
	if err != nil && ctx.Err() != nil {
		return fmt.Errorf("%w: %w", err, context.Cause(ctx))
	}
	return err
}

// linger returns how long a closing node keeps redirecting calls after the handover.
func (n *Node) linger() time.Duration {
	if n.hadClients.Load() { // rueidis reloads the slots up to a second after a redirection
		return 2*n.opts.tick() + 1500*time.Millisecond
	}
	return 2 * n.opts.tick()
}

// drain rejects new calls, and lets those in progress finish. It may be called more than once.
func (n *Node) drain() {
	// A remote store's Close does not fail.
	_ = n.local.Close()
	_ = n.store.Close()

	ctx, cancel := context.WithTimeout(n.handover, n.opts.Timeout)
	defer cancel()
	_ = n.server.Shutdown(ctx)
}

// onClose registers a function for release to call.
func (n *Node) onClose(f func()) { n.cleanups = append(n.cleanups, f) }

// release stops the parts of the node in the reverse order of their creation.
func (n *Node) release() {
	// The transport may deliver a stream even after its Close. The flag keeps serveStream from starting a task that
	// n.tasks.Wait would miss, and that could write to the directory after it is unlocked.
	n.mu.Lock()
	n.released = true
	n.mu.Unlock()

	for _, f := range slices.Backward(n.cleanups) {
		f()
	}
}
