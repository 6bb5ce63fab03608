package cluster

import (
	"context"
	"errors"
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
// Recover loses the acknowledged writes that only the missing nodes have. Call it only when they are stopped and their
// data is lost for good, and after starting all nodes that still have data. The missing nodes should return only with
// empty directories: one that returns alone discards its copy, but a majority serves its old data again, which the
// status reports as a conflict.
func (n *Node) Recover(ctx context.Context) ([]RecoveredShard, error) {
	losses, err := n.findLosses(ctx)
	if err != nil {
		return nil, fmt.Errorf("cluster: cannot recover: %w", err)
	}

	var shards []RecoveredShard
	var lastRequest node.Ticks
	_, err = n.await(ctx, func(t *node.Topology) bool {
		losses = slices.DeleteFunc(losses, func(l node.Loss) bool {
			serving, recovered := t.Recovered(l)
			if serving && recovered {
				shards = append(shards, recoveredShard(l))
			}
			return serving
		})

		// A request may be lost, or find the survivor busy, so it is repeated at each tick. The loop reads the list
		// later, and so gets its own copy.
		if t.Now() > lastRequest {
			lastRequest = t.Now()
			n.core.Recover(slices.Clone(losses))
		}
		return !slices.ContainsFunc(losses, t.Survives)
	})
	if err == nil && len(losses) > 0 {
		err = errors.New("the node with the most advanced copy has become unreachable; restart it, or recover again")
	}

	slices.SortFunc(shards, func(a, b RecoveredShard) int { return a.Shard - b.Shard })
	if err != nil {
		return shards, fmt.Errorf("cluster: recovery of %d shards is incomplete: %w", len(losses), err)
	}
	return shards, nil
}

// findLosses returns the shards that have lost their majority. It first waits for nodes that have just died to time out,
// and for elections.
func (n *Node) findLosses(ctx context.Context) ([]node.Loss, error) {
	start := n.core.Topology().Now()
	t, err := n.await(ctx, func(t *node.Topology) bool {
		waited := t.Now() - start
		if waited > 10*node.ElectionTimeout {
			return true
		}
		return waited > 2*node.ElectionTimeout && t.Decided()
	})
	if err == nil && !t.Decided() {
		err = errors.New("a shard has no leader although most of its voters are reachable; " +
			"nothing was changed, and the status may show the cause")
	}
	return t.Losses(), err
}

func recoveredShard(l node.Loss) RecoveredShard {
	if l.Empty {
		return RecoveredShard{Shard: l.Shard}
	}
	return RecoveredShard{l.Shard, l.Survivor.String()}
}
