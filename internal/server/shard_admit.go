package server

import (
	"strings"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/arg"
	"github.com/residedb/reside/internal/command/scripting"
	"github.com/residedb/reside/internal/lua"
	"github.com/residedb/reside/internal/sharding"
)

// This file decides which commands a sharded server allows, alone and inside transactions and scripts.

// refusal returns an error if a sharded server does not support a call. args follow the command's name.
func (s *shards) refusal(cmd *command.Named, args [][]byte) error {
	switch name := cmd.Meta().Name; {
	case cmd.Scope == command.ScopeRefused:
		return arg.Errf("%s is not allowed in cluster mode", strings.ToUpper(name))
	case name == "debug":
		switch lower(args[0]) {
		case "help", "error", "protocol", "set-disable-deny-scripts":
			return nil
		}
		return arg.Errf("DEBUG %s is not allowed in cluster mode", arg.CString(args[0], 128))
	case (name == "sort" || name == "sort_ro") && len(s.routes().Shards) == 1:
		return nil
	}
	return refusedInCluster(cmd, args)
}

// queueable reports whether a transaction may contain cmd. A transaction holds the locks of one fork, and may be
// repeated on another. That excludes commands that cover several shards, and those that change the subscriptions,
// tracking or blocking of clients.
func (s *shards) queueable(cmd *command.Named) bool {
	if cmd.Scope.CoversShards() {
		return len(s.routes().Shards) == 1
	}
	m := cmd.Meta()
	return !m.Flags.Has(command.WholeStore) || !m.Flags.Has(command.NoScript|command.Admin) || m.Name == "role"
}

// publishes reports whether cmd is PUBLISH or SPUBLISH.
func publishes(cmd *command.Named) bool {
	const both = command.PubSub | command.MayReplicate
	return cmd.Meta().Flags&both == both
}

var errNeedsShard = arg.Errf("Script without keys attempted to access data in a cluster with several shards: declare a key")

// admitInner returns an error if a command may not run inside the client's EXEC or script.
func (sr *shardRouter) admitInner(cmd *command.Named, args [][]byte) error {
	s := sr.shards
	if scope := cmd.Scope; sr.fork == nil && scope.UsesData() && scope != command.ScopeScript {
		return errNeedsShard
	}
	sr.published = sr.published || publishes(cmd)
	return s.refusal(cmd, args)
}

// admitScript returns an error if the script e may not start.
func (sr *shardRouter) admitScript(e *scripting.Evaluator) (replica bool, err error) {
	if sr.conn.lostFork(sr.conn.script.WriteErr) {
		return false, sr.conn.script.WriteErr
	}
	return false, orElse(e.HasFlag(lua.NoCluster), errScriptCluster, nil)
}

// admitScriptCall returns an error if the script e may not make a call on its shard.
func (sr *shardRouter) admitScriptCall(e *scripting.Evaluator, cmd *command.Named, argv [][]byte) error {
	count := len(sr.shards.routes().Shards)
	if err := sr.admitInner(cmd, argv[1:]); err != nil || count == 1 || sr.fork == nil {
		return err
	}
	keys := keySlots{slot: noSlot, shards: count}
	keys.addCall(cmd, argv)
	switch {
	case keys.slot == noSlot:
	case keys.mixed:
		return errCalledSlots
	case sharding.OfSlot(keys.slot, count) != sr.fork.shard:
		return errCalledNonLocal
	}
	return sr.conn.routing.useInScript(e, keys.slot)
}
