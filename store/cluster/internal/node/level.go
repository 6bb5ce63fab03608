package node

import (
	"fmt"

	"github.com/residedb/reside/store/cluster/internal/protocol"
	"github.com/residedb/reside/store/cluster/internal/transport"
)

// The feature level of a shard is the highest level of the effects in its data and its log; see package effect. It is
// not stored, because each engine derives it from the effects that it applies. It rises at the first use of a feature,
// so a new version can be rolled back until then.
//
// A snapshot lacks the effects of deleted keys, so a copy that is loaded from one may derive a lower level than the
// others have. It adopts theirs. The level therefore falls only if all nodes restart together without such effects.

// limitLevel lets the fork use the features that all members and all reachable nodes have reported. A member that has
// never reported supports only the first level.
func (l *leadership) limitLevel(t *Topology) {
	limit := t.self.Effects
	if l.changing() { // the member that is being added may have become unreachable
		limit = l.levelLimit
	}

	// A reachable node may be given a copy at any time. An unreachable member must still apply the log when it
	// returns.
	for _, node := range t.nodes {
		if node.reachable {
			limit = min(limit, node.Effects)
		}
	}
	for member := range members(l.config) {
		limit = min(limit, t.node(protocol.NodeOf(member)).Effects)
	}
	l.levelLimit = limit

	// The limit cannot be below the level in use, and a command may raise that level between the two calls.
	for {
		level := max(l.fork.FeatureLevel(), l.data.eng.FeatureLevel())
		if l.fork.LimitFeatureLevel(max(int(limit), level)) {
			_ = l.fork.RaiseFeatureLevel(level) // the copy may have adopted it since the fork; the limit allows it
			return
		}
	}
}

// level returns the highest feature level of the node's copies.
func (n *Node) level() (level uint64) {
	for _, r := range n.copies {
		level = max(level, uint64(r.eng.FeatureLevel()))
	}
	return level
}

// level returns the highest feature level that any node has reported for the shard.
func (t *Topology) level(shard int) (level uint64) {
	for _, node := range t.nodes {
		if shard < len(node.Copies) && node.Cluster.ID == t.ClusterID() {
			level = max(level, node.Copies[shard].Level)
		}
	}
	return level
}

// checkLevel returns an error if the sender of r uses features that this node lacks.
func (n *Node) checkLevel(r *protocol.Report) error {
	if r.Level <= n.cfg.MaxLevel {
		return nil
	}
	return fmt.Errorf("%w: the data of peer %s needs feature level %d, but this node supports only level %d",
		transport.ErrVersion, r.Addr, r.Level, n.cfg.MaxLevel)
}

// enforceLevel stops this node if it is too old for its cluster. It also raises the node's copies to the levels of their
// shards, so that all nodes refuse the same versions.
func (n *Node) enforceLevel(t *Topology) {
	for _, node := range t.nodes {
		if err := n.checkLevel(node.Report); err != nil {
			n.Fail(err)
		}
	}
	for shard, r := range n.copies {
		_ = r.eng.RaiseFeatureLevel(int(min(t.level(shard), n.cfg.MaxLevel))) // a copy has no limit
	}
}
