package cluster

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"slices"
	"strconv"
	"time"

	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/hashslot"
	"github.com/residedb/reside/store/cluster/internal/backup"
	"github.com/residedb/reside/store/cluster/internal/rpc"
	"github.com/residedb/reside/store/cluster/internal/transport"
)

// Backup writes the whole keyspace to w while the cluster keeps serving. The backup has every write that was
// acknowledged before the call. Each shard is saved at one point in time, but different shards at slightly different
// points. Backup fails if w accepts no data for a minute.
//
// The format is that of store.Store.Backup, so a single store or a cluster with any number of shards can restore it.
//
// If a shard has no leader, the error matches [ErrUnavailable], and [Node.BackupStale] may still succeed.
func (n *Node) Backup(ctx context.Context, w io.Writer) error {
	ctx, cancel := n.backupContext(ctx)
	defer cancel()

	shards := make([]io.Reader, n.opts.Shards)
	for shard := range shards {
		var err error
		deadline := time.Now().Add(cmp.Or(n.opts.RetryTimeout, 30*time.Second))
		shards[shard], err = n.openLeader(ctx, shard, deadline, idleTimeout)
		if errors.Is(err, ErrUnavailable) && n.core.Topology().BestCopy(shard) != "" {
			err = fmt.Errorf("%w; to save a copy that may be stale, use Node.BackupStale", err)
		}
		if err != nil {
			return fmt.Errorf("cluster: cannot back up shard %d: %w", shard, err)
		}
	}
	return n.merge(w, shards)
}

// BackupStale is like [Node.Backup], but needs no majority and no free disk space. If the leader of a shard does not
// answer within a few election timeouts, it saves the shard's most advanced reachable copy instead. It returns the
// indexes of those shards in Status.Shards. They may lack any number of acknowledged writes, which the backup itself
// does not record. A quarantined copy is saved only if no other is reachable.
//
// BackupStale never omits a shard. If one has no reachable copy, it writes nothing, and the error matches
// [ErrUnavailable].
func (n *Node) BackupStale(ctx context.Context, w io.Writer) (stale []int, err error) {
	err = n.backupStale(ctx, w, func(shards []int) error {
		stale = shards
		return nil
	})
	if err != nil {
		return nil, err
	}
	return stale, nil
}

// backupStale implements BackupStale. It calls report before it writes to w.
func (n *Node) backupStale(ctx context.Context, w io.Writer, report func(stale []int) error) (err error) {
	ctx, cancel := n.backupContext(ctx)
	defer cancel()

	var stale []int
	shards := make([]io.Reader, n.opts.Shards)
	deadline := time.Now().Add(n.failoverTime())
	for shard := range shards {
		shards[shard], err = n.openLeader(ctx, shard, deadline, n.failoverTime())
		if err != nil && ctx.Err() == nil {
			stale = append(stale, shard)
			shards[shard], err = n.openBestCopy(ctx, shard)
		}
		if err != nil {
			return fmt.Errorf("cluster: cannot back up shard %d: %w", shard, cmp.Or(n.Err(), err))
		}
	}

	if err := report(stale); err != nil {
		return err
	}
	return n.merge(w, shards)
}

// backupQuarantined implements rpc.BackupQuarantined. It needs no node to be stopped, which would move copies.
func (n *Node) backupQuarantined(ctx context.Context, w io.Writer) (err error) {
	ctx, cancel := n.backupContext(ctx)
	defer cancel()

	diverged := n.core.Topology().DivergedShards()
	if len(diverged) == 0 {
		return errors.New("cluster: the node has no diverged copy; the status names the nodes that have one")
	}

	shards := make([]io.Reader, n.opts.Shards)
	for shard := range shards {
		if slices.Contains(diverged, shard) {
			shards[shard], err = n.requestShard(ctx, n.opts.Addr, rpc.ShardCopy, shard, idleTimeout)
		} else {
			shards[shard], err = n.openLeader(ctx, shard, time.Now().Add(n.failoverTime()), idleTimeout)
		}
		if err != nil {
			return fmt.Errorf("cluster: cannot back up shard %d: %w", shard, err)
		}
	}

	if err := json.NewEncoder(w).Encode(diverged); err != nil {
		return err
	}
	return n.merge(w, shards)
}

// failoverTime returns a time that usually suffices to detect the failure of a node and to elect a leader.
func (n *Node) failoverTime() time.Duration { return 4 * n.opts.Timeout }

// backupContext returns a context that also ends when the node stops. Canceling it closes the backup's connections.
func (n *Node) backupContext(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	stop := context.AfterFunc(n.core.Context(), cancel)
	return ctx, func() {
		stop()
		cancel()
	}
}

func (n *Node) merge(w io.Writer, shards []io.Reader) error {
	if err := backup.Merge(w, shards, n.front.Log()); err != nil {
		return fmt.Errorf("cluster: backup failed: %w", err)
	}
	return nil
}

// openLeader returns a snapshot of a shard from its leader, which can be read until ctx is done. It retries until the
// deadline, as during an election. timeout limits each attempt.
func (n *Node) openLeader(ctx context.Context, shard int, deadline time.Time, timeout time.Duration) (io.Reader, error) {
	for {
		v := n.core.View()
		err := ErrUnavailable
		switch route := v.Shards[shard]; {
		case route.Down != "":
			return nil, cmp.Or(n.Err(), fmt.Errorf("%w: %s", ErrUnavailable, route.Down))
		case route.Leader != hashslot.None:
			leader := v.Nodes[route.Leader]
			addr := net.JoinHostPort(leader.Host, strconv.Itoa(leader.Port))
			var r io.Reader
			if r, err = n.requestShard(ctx, addr, rpc.ShardData, shard, timeout); err == nil {
				return r, nil
			}
		}
		if err := n.awaitRetry(ctx, deadline, err); err != nil {
			return nil, err
		}
	}
}

// openBestCopy is like openLeader for the most advanced reachable copy. It retries for long enough to find another copy
// if that node has just failed.
func (n *Node) openBestCopy(ctx context.Context, shard int) (io.Reader, error) {
	best := func() string { return n.core.Topology().BestCopy(shard) }
	deadline := time.Now().Add(n.failoverTime())
	for addr := best(); addr != ""; addr = best() {
		r, err := n.requestShard(ctx, addr, rpc.ShardCopy, shard, idleTimeout)
		if err == nil {
			return r, nil
		}
		if best() != addr {
			continue
		}
		if err := n.awaitRetry(ctx, deadline, err); err != nil {
			return nil, fmt.Errorf("cannot read the copy at %s: %w", addr, err)
		}
	}
	return nil, fmt.Errorf("%w: no reachable node has a copy; start a node that has one, or recover the cluster, "+
		"which leaves this shard empty", ErrUnavailable)
}

// awaitRetry pauses after an attempt that has failed with err. It returns nil if another attempt may follow.
func (n *Node) awaitRetry(ctx context.Context, deadline time.Time, err error) error {
	if time.Now().After(deadline) {
		return errors.Join(ctx.Err(), err)
	}
	select {
	case <-time.After(n.opts.tick()):
		return nil
	case <-ctx.Done():
		return errors.Join(ctx.Err(), err)
	}
}

// requestShard requests a snapshot from a node. timeout limits the wait for its first byte.
func (n *Node) requestShard(
	ctx context.Context, addr string, s transport.Service, shard int, timeout time.Duration,
) (io.Reader, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	timer := time.AfterFunc(timeout, func() { cancel(os.ErrDeadlineExceeded) })
	response, err := n.network.client().Open(ctx, addr, s, func(w io.Writer) error {
		_, err := w.Write([]byte{byte(shard)})
		return err
	})
	r := bufio.NewReader(response)
	if err == nil {
		_, err = r.Peek(1)
	}

	if !timer.Stop() {
		err = os.ErrDeadlineExceeded
	}
	if err != nil {
		cancel(err)
		return nil, err
	}
	return r, nil
}

// writeCopy writes a snapshot of this node's copy of a shard. If stale is set, the copy may be quarantined.
func (n *Node) writeCopy(ctx context.Context, shard int, stale bool, w io.Writer) error {
	var discarded bool
	data := n.core.Copy(shard)
	if data.Partial() && stale {
		fork, err := n.core.ForkQuarantined(ctx, shard)
		if err != nil {
			return err
		}
		if fork != nil {
			defer fork.Close()
			data = fork
		}
	}

	snap, err := data.Snapshot(ctx, func(*engine.Tx) { discarded = data.Partial() })
	if err != nil {
		return err
	}
	defer snap.Close()
	if discarded {
		return errors.New("the node has no copy of the shard")
	}
	return n.core.WriteSnapshot(w, snap)
}

// Restore writes the contents of a backup to the cluster, which must have no keys and no other writers. It first loads
// the whole backup into this process's memory, so a corrupt one changes nothing. It is not atomic: after any other
// failure, flush the cluster and call it again. To restore before the first write, use [Options.InitialBackup].
func (n *Node) Restore(ctx context.Context, r io.Reader) error {
	if _, err := backup.Restore(ctx, n.store, r, false); err != nil {
		return fmt.Errorf("cluster: cannot restore the backup: %w", err)
	}
	return nil
}
