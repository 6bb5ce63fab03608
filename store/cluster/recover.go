package cluster

import (
	"context"
	"fmt"
	"slices"

	"github.com/residedb/reside/store/cluster/internal/node"
)

// A RecoveredShard describes a shard that Recover has restarted.
type RecoveredShard struct {
	Shard int    // the shard's index in Status.Shards
	From  string // the ID of the node whose copy was used; empty if no copy was reachable, so that the shard is now empty
}

// Recover restarts each shard that has lost the majority of its voters, from its most advanced reachable copy. It
// returns those shards once they are available. Other shards are not affected, and neither is a healthy cluster.
//
// Recover loses the acknowledged writes that only the missing nodes have. If those nodes return, they discard their
// copies. Call it only when they are stopped and their data is lost for good, and after starting all nodes that still
// have data.
func (n *Node) Recover(ctx context.Context) ([]RecoveredShard, error) {
	observed := n.core.Topology().Now() + 2*node.ElectionTimeout // a node that has just died still counts as reachable
	t, err := n.await(ctx, func(t *node.Topology) bool { return t.Now() >= observed && t.Decided() })
	if err != nil {
		return nil, fmt.Errorf("cluster: cannot recover: %w", err)
	}
	var shards []RecoveredShard
	var lastRequest node.Ticks
	losses := t.Losses()
	_, err = n.await(ctx, func(t *node.Topology) bool {
		losses = slices.DeleteFunc(losses, func(l node.Loss) bool {
			serving, recovered := t.Recovered(l)
			if serving && recovered {
				shards = append(shards, recoveredShard(l))
			}
			return serving
		})
		if t.Now() > lastRequest {
			lastRequest = t.Now()
			n.core.Recover(slices.Clone(losses))
		}
		return len(losses) == 0
	})
	slices.SortFunc(shards, func(a, b RecoveredShard) int { return a.Shard - b.Shard })
	if err != nil {
		return shards, fmt.Errorf("cluster: recovery of %d shards is incomplete: %w", len(losses), err)
	}
	return shards, nil
}

func recoveredShard(l node.Loss) RecoveredShard {
	if l.Empty {
		return RecoveredShard{Shard: l.Shard}
	}
	return RecoveredShard{l.Shard, l.Survivor.String()}
}
