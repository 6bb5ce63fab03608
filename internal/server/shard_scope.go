package server

import (
	"strings"
	"sync"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/arg"
	"github.com/residedb/reside/internal/command/scripting"
	"github.com/residedb/reside/internal/lua"
	"github.com/residedb/reside/internal/sharding"
)

// A scope says where a sharded server runs a command.
type scope uint8

const (
	scopeFront    scope = iota // uses no data
	scopeRefused               // not supported
	scopeChannels              // SSUBSCRIBE: routed by slot, but runs on the front
	scopeKeys                  // on the shard of its keys
	scopeScript                // EVAL: like scopeKeys, but may run on the front if it has no keys

	// The following scopes cover whole shards.
	scopeSlot      // on the shard of a slot argument, if the node leads it
	scopeCursor    // SCAN: on the shard of its cursor
	scopeLibraries // reads the libraries of all shards that the node leads
	scopeNode      // on each shard that the node leads
)

func (s scope) usesData() bool     { return s >= scopeKeys }
func (s scope) coversShards() bool { return s >= scopeSlot }

// commandScopes returns the scope of each command, by ID.
var commandScopes = sync.OnceValue(func() []scope {
	scopes := make([]scope, commandTable().Len())
	for id, cmd := range commandTable().All() {
		scopes[id] = scopeOf(cmd)
	}
	return scopes
})

func scopeOf(cmd *command.Named) scope {
	switch cmd.Meta().Name {
	case "replicaof", "slaveof", "failover", "sync", "psync", "replconf", "waitaof",
		"save", "bgsave", "bgrewriteaof", "shutdown", "migrate":
		return scopeRefused
	case "sunsubscribe":
		return scopeFront
	case "ssubscribe":
		return scopeChannels
	case "eval", "evalsha", "eval_ro", "evalsha_ro":
		return scopeScript
	case "cluster|countkeysinslot", "cluster|getkeysinslot":
		return scopeSlot
	case "scan":
		return scopeCursor
	case "function|list", "function|dump":
		return scopeLibraries
	case "keys", "dbsize", "randomkey", "flushdb", "flushall",
		"function|load", "function|delete", "function|flush", "function|restore":
		return scopeNode
	}
	if len(cmd.Spec.Keys) > 0 {
		return scopeKeys
	}
	return orElse(cmd.Meta().Flags.Has(command.Write), scopeRefused, scopeFront)
}

// refusal returns an error if a sharded server does not support a call. args follow the command's name.
func (s *shards) refusal(cmd *command.Named, args [][]byte) error {
	switch name := cmd.Meta().Name; {
	case s.scopes[cmd.ID] == scopeRefused:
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
	if s.scopes[cmd.ID].coversShards() {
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

// admitOnShard returns an error if a command may not run inside the client's EXEC or script.
func (c *conn) admitOnShard(cmd *command.Named, args [][]byte) error {
	s := c.srv.shards
	if scope := s.scopes[cmd.ID]; c.shard.fork == nil && scope.usesData() && scope != scopeScript {
		return errNeedsShard
	}
	c.shard.published = c.shard.published || publishes(cmd)
	return s.refusal(cmd, args)
}

// admitScriptOnShard returns an error if the script e may not start.
func (c *conn) admitScriptOnShard(e *scripting.Evaluator) error {
	if c.lostFork(c.script.WriteErr) {
		return c.script.WriteErr
	}
	return orElse(e.HasFlag(lua.NoCluster), errScriptCluster, nil)
}

// checkScriptCall returns an error if the script e may not make a call on its shard.
func (c *conn) checkScriptCall(e *scripting.Evaluator, cmd *command.Named, argv [][]byte) error {
	count := len(c.srv.shards.routes().Shards)
	if err := c.admitOnShard(cmd, argv[1:]); err != nil || count == 1 || c.shard.fork == nil {
		return err
	}
	keys := keySlots{slot: noSlot, shards: count}
	switch c.addKeySlots(&keys, cmd, argv); {
	case keys.slot == noSlot:
	case keys.mixed:
		return errCalledSlots
	case sharding.OfSlot(keys.slot, count) != c.shard.fork.shard:
		return errCalledNonLocal
	case !e.DeclaresFlags() || e.HasFlag(lua.AllowCrossSlotKeys):
	case c.routing.scriptSlot == noSlot:
		c.routing.scriptSlot = keys.slot
	case c.routing.scriptSlot != keys.slot:
		return errCalledSlots
	}
	return nil
}
