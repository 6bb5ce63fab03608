package server

import (
	"slices"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/hashslot"
	"github.com/residedb/reside/internal/sharding"
)

// This file serves a node that leads no shard, which Redis clients see as a replica of one leader.

// assignRole completes new routes with the node's primary and shards. The caller must hold s.mu.
func (s *shards) assignRole(r *routes) {
	r.primary = r.Primaries()[r.Self]
	r.covered = r.led
	for shard, route := range r.Shards {
		if !r.isReplica() || route.Leader != r.primary {
			continue
		}
		if s.copies[shard] == nil {
			s.copies[shard] = r.newFork(s.node.Copy(shard), shard)
			s.copies[shard].isCopy = true
		}
		r.covered = append(r.covered, s.copies[shard])
	}
	for _, f := range r.covered {
		r.engines = append(r.engines, f.eng)
	}
}

// isReplica reports whether another node is this node's primary.
func (r *routes) isReplica() bool { return r.primary != hashslot.None && r.primary != r.Self }

// copyOf returns the copy of a shard, which may lack its data. It returns nil unless the node is a replica of the
// shard's leader.
func (r *routes) copyOf(shard int) *fork {
	if !r.isReplica() || r.Shards[shard].Leader != r.primary {
		return nil
	}
	return r.covered[slices.IndexFunc(r.covered, func(f *fork) bool { return f.shard == shard })]
}

// awaitRole returns routes in which the node is a primary or a replica. It waits while any shard expects a leader,
// because a command that is sent to all primaries would miss that shard.
func (sr *shardRouter) awaitRole() (*routes, error) {
	for {
		r := sr.shards.routes()
		electing := slices.IndexFunc(r.Shards, func(s sharding.Route) bool { return s.Leader == hashslot.None && s.Down == "" })
		switch {
		case electing >= 0:
			if err := sr.awaitView(r, electing); err != nil {
				return nil, err
			}
		case len(r.covered) == 0:
			return nil, errNoLeader(0, r.Shards[0].Down)
		default:
			return r, nil
		}
	}
}

// routeToReplica reports whether the node serves a command on a shard as a replica, and if so sets sr.replicated.
// Transactions and the commands of peers always run on the leader.
func (sr *shardRouter) routeToReplica(cmd *command.Named, shard int) bool {
	if sr.conn.trusted || sr.conn.multi != nil {
		return false
	}
	if cmd.Scope.CoversShards() || cmd.Scope == command.ScopeChannels || sr.canForward(cmd) {
		sr.replicated = sr.shards.routes().copyOf(shard)
	}
	return sr.replicated != nil
}

// runOnReplica runs a command that covers the node on the copies of the primary's shards.
func (sr *shardRouter) runOnReplica(r *routes, cmd *command.Named, argv [][]byte) error {
	conn := sr.conn
	flags := cmd.Meta().Flags
	moved := r.moved(r.covered[0].shard, noSlot)
	switch {
	case conn.trusted:
		return moved
	case flags.Has(command.DeletesKeys):
		return engine.ErrReplica
	case flags.Has(command.Write): // some clients send FUNCTION LOAD to an arbitrary node
		return moved
	case cmd.Scope == command.ScopeLibraries:
		partial := slices.ContainsFunc(r.engines, (*engine.Engine).Partial)
		conn.routing.catalog = unionCatalog(r.covered)
		if partial || slices.ContainsFunc(r.engines, (*engine.Engine).Partial) {
			return moved
		}
		return sr.runRouted(cmd, argv)
	}
	replies := make([][]byte, len(r.covered))
	for i, f := range r.covered {
		var err error
		if replies[i], err = sr.takeReply(sr.readCopy(f, cmd, argv)); err != nil {
			return err
		}
	}
	combineReplies(&conn.out, cmd.Meta().Name, replies)
	return nil
}

// readCopy runs a read-only command on the copy f. It redirects the client if the copy lacks the shard's data.
func (sr *shardRouter) readCopy(f *fork, cmd *command.Named, argv [][]byte) error {
	usable := func() bool { return !f.eng.Partial() && !f.eng.Closed() && sr.shards.routes().copyOf(f.shard) == f }
	c := sr.conn
	if usable() {
		sr.enterFork(f)
		err := c.run(cmd, argv, argv[cmd.Meta().NameLen():])
		sr.leaveFork()
		if usable() { // the copy may have been discarded meanwhile
			return err
		}
		c.out.Truncate(c.mark)
	}
	return sr.retryError(f.shard)
}

// retryError returns an error that makes the client repeat the running command on the leader of a shard.
func (sr *shardRouter) retryError(shard int) error {
	if err := sr.shards.routes().moved(shard, sr.conn.routing.slot); err != nil {
		return err
	}
	return errLeaderChanged
}
