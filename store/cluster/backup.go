package cluster

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strconv"
	"time"

	"github.com/residedb/reside/internal/cluster"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/store/cluster/internal/backup"
	"github.com/residedb/reside/store/cluster/internal/rpc"
)

// Backup writes the whole keyspace to w while the cluster keeps serving. The backup has every write that was
// acknowledged before the call. Each shard is saved at one point in time, but different shards at slightly different
// points. Backup fails if w accepts no data for a minute.
//
// The format is that of store.Store.Backup, so a single store or a cluster with any number of shards can restore it.
func (n *Node) Backup(ctx context.Context, w io.Writer) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel() // closes the connections
	defer context.AfterFunc(n.core.Context(), cancel)()
	shards := make([]io.Reader, n.opts.Shards)
	for shard := range shards {
		var err error
		if shards[shard], err = n.openShard(ctx, shard); err != nil {
			return fmt.Errorf("cluster: cannot back up shard %d: %w", shard, err)
		}
	}
	if err := backup.Merge(w, shards, n.front.Log()); err != nil {
		return fmt.Errorf("cluster: backup failed: %w", err)
	}
	return nil
}

// openShard returns a snapshot of a shard from its leader, which can be read until ctx is done. It retries during an
// election.
func (n *Node) openShard(ctx context.Context, shard int) (io.Reader, error) {
	for deadline := time.Now().Add(cmp.Or(n.opts.RetryTimeout, 30*time.Second)); ; {
		v, err := n.core.View(), ErrUnavailable
		switch route := v.Shards[shard]; {
		case route.Down != "":
			return nil, cmp.Or(n.Err(), fmt.Errorf("%w: %s", ErrUnavailable, route.Down))
		case route.Leader != cluster.None:
			var r io.Reader
			if r, err = n.requestShard(ctx, v.Nodes[route.Leader], shard); err == nil {
				return r, nil
			}
		}
		if time.Now().After(deadline) {
			return nil, err
		}
		select {
		case <-time.After(n.opts.tick()):
		case <-ctx.Done():
			return nil, errors.Join(ctx.Err(), err)
		}
	}
}

func (n *Node) requestShard(ctx context.Context, leader cluster.Node, shard int) (io.Reader, error) {
	addr := net.JoinHostPort(leader.Host, strconv.Itoa(leader.Port))
	response, err := n.network.client().Open(ctx, addr, rpc.ShardData, func(w io.Writer) error {
		_, err := w.Write([]byte{byte(shard)})
		return err
	})
	if err != nil {
		return nil, err
	}
	r := bufio.NewReader(response)
	if _, err := r.Peek(1); err != nil {
		_ = response.Close()
		return nil, err
	}
	return r, nil
}

// writeShard writes a current snapshot of a shard that this node leads.
func (n *Node) writeShard(ctx context.Context, shard int, w io.Writer) error {
	if err := n.core.Barrier(ctx, shard); err != nil {
		return err
	}
	var discarded bool
	data := n.core.Copy(shard)
	snap, err := data.SnapshotWith(ctx, func(*engine.Tx) { discarded = data.Partial() })
	if err != nil {
		return err
	}
	defer snap.Close()
	if discarded {
		return engine.ErrNotLeader
	}
	return n.core.WriteSnapshot(w, snap)
}

// Restore writes the contents of a backup to the cluster, which must have no keys and no other writers. It first loads
// the whole backup into this process's memory, so a corrupt one changes nothing. It is not atomic: after any other
// failure, flush the cluster and call it again.
func (n *Node) Restore(ctx context.Context, r io.Reader) error {
	if _, err := backup.Restore(ctx, n.store, r, false); err != nil {
		return fmt.Errorf("cluster: cannot restore the backup: %w", err)
	}
	return nil
}
