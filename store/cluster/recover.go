package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/residedb/reside/store/cluster/internal/node"
)

// A RecoveredShard describes a shard that Recover has restarted, or whose quarantined copies it has discarded.
type RecoveredShard struct {
	Shard int    // the shard's index in Status.Shards
	From  string // the ID of the node whose copy was used; empty if no copy was reachable, so that the shard is now empty

	// Discarded is the number of quarantined copies that were deleted in favor of a working majority. If it is not 0,
	// the shard was not restarted, and From is its leader.
	Discarded int `json:",omitempty"`
}

// Recover restarts each shard that has lost the majority of its voters, from its most advanced reachable copy. It
// returns those shards once they are available. A healthy cluster is not affected.
//
// Recover also ends the quarantine of copies that have diverged from their leader. It deletes them, with the writes
// that only they have, unless no other copy is reachable. Save them first with
// "reside-cluster backup --quarantined".
//
// Recover loses the acknowledged writes that only the missing nodes have. Call it only when they are stopped and their
// data is lost for good, and after starting all nodes that still have data. The missing nodes should return only with
// empty directories: one that returns alone discards its copy, but a majority serves its old data again, which the
// status reports as a conflict.
func (n *Node) Recover(ctx context.Context) ([]RecoveredShard, error) {
	decided, err := n.awaitDecided(ctx)
	if err != nil {
		return nil, fmt.Errorf("cluster: cannot recover: %w", err)
	}

	losses := decided.Losses()
	if err := decided.Restoring(); err != nil && slices.ContainsFunc(losses, func(l node.Loss) bool { return l.Empty }) {
		return nil, fmt.Errorf("cluster: cannot recover, because shards would start without the backup: %w", err)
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

	if err != nil {
		err = fmt.Errorf("cluster: recovery of %d shards is incomplete: %w", len(losses), err)
	} else {
		shards, err = n.discardDiverged(ctx, shards, decided.Divergences())
	}
	slices.SortFunc(shards, func(a, b RecoveredShard) int { return a.Shard - b.Shard })
	return shards, err
}

// discardDiverged deletes the given copies, and appends their shards to shards.
func (n *Node) discardDiverged(
	ctx context.Context, shards []RecoveredShard, copies []node.Divergence,
) ([]RecoveredShard, error) {
	if len(copies) == 0 {
		return shards, nil
	}

	start := n.core.Topology().Now()
	var lastRequest node.Ticks
	_, err := n.await(ctx, func(t *node.Topology) bool {
		copies = slices.DeleteFunc(copies, func(d node.Divergence) bool {
			if !t.Discarded(d) {
				return false
			}
			if i := slices.IndexFunc(shards, func(s RecoveredShard) bool { return s.Shard == d.Shard }); i >= 0 {
				shards[i].Discarded++
			} else {
				shards = append(shards, RecoveredShard{Shard: d.Shard, From: d.Leader.String(), Discarded: 1})
			}
			return true
		})
		if len(copies) == 0 || t.Now()-start > 10*node.ElectionTimeout {
			return true
		}

		if t.Now() > lastRequest {
			lastRequest = t.Now()
			n.core.Discard(slices.Clone(copies))
		}
		return false
	})
	if err == nil && len(copies) > 0 {
		err = errors.New("their nodes must reach a majority and write to their disks; see the status")
	}
	if err != nil {
		return shards, fmt.Errorf("cluster: cannot discard %d quarantined copies: %w", len(copies), err)
	}
	return shards, nil
}

// awaitDecided returns a topology in which each shard either works or has lost its majority. It first waits for nodes
// that have just died to time out, and for elections.
func (n *Node) awaitDecided(ctx context.Context) (*node.Topology, error) {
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
	return t, err
}

func recoveredShard(l node.Loss) RecoveredShard {
	if l.Empty {
		return RecoveredShard{Shard: l.Shard}
	}
	return RecoveredShard{Shard: l.Shard, From: l.Survivor.String()}
}
