package server

import (
	"bytes"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/arg"
	"github.com/residedb/reside/internal/command/scripting"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/hashslot"
	"github.com/residedb/reside/internal/lua"
	"github.com/residedb/reside/internal/pubsub"
)

// Cluster routing errors, with Redis's texts.
var (
	errCrossSlot   = arg.Error{Code: "CROSSSLOT", Text: "Keys in request don't hash to the same slot"}
	errTryAgain    = arg.Error{Code: "TRYAGAIN", Text: "Multiple keys request during rehashing of slot"}
	errClusterDown = arg.Error{Code: "CLUSTERDOWN", Text: "The cluster is down"}
	errNotServed   = arg.Error{Code: "CLUSTERDOWN", Text: "Hash slot not served"}

	errScriptCluster  = arg.Errf("Can not run script on cluster, 'no-cluster' flag is set.")
	errCalledDown     = arg.Errf("Script attempted to execute a command while the cluster is down")
	errCalledNonLocal = arg.Errf("Script attempted to access a non local key in a cluster node")
	errCalledSlots    = arg.Errf("Script attempted to access keys that do not hash to the same slot")
)

func redirection(code string, slot int, to hashslot.Node) error {
	return arg.Error{Code: code, Text: strconv.Itoa(slot) + " " + to.Addr()}
}

// noSlot is the slot of a command without keys.
const noSlot = -1

// A slotRouter is the router of a client of a static or simulated cluster.
type slotRouter struct {
	conn     *conn
	node     *member
	dropped  atomic.Bool      // see dropChannels
	pinned   sync.Locker      // see pin
	messages []pubsub.Message // see recordPublish
}

func (n *member) newRouter(c *conn) router { return &slotRouter{conn: c, node: n} }

func (sr *slotRouter) run(cmd *command.Named, argv, args [][]byte) error {
	return sr.conn.run(cmd, argv, args)
}

// readmit fails, because the node has only one engine.
func (*slotRouter) readmit(*command.Named) error { return engine.ErrClosed }

func (sr *slotRouter) awaitCommit() { sr.conn.awaitEngine() }

func (sr *slotRouter) notify(e connEvent) {
	switch e {
	case eventBlocking:
		sr.unpin()
	case eventTxStarted:
		sr.messages = nil
	}
}

// route returns a redirection or another error if this cluster node cannot run the command, and nil if it can.
func (sr *slotRouter) route(cmd *command.Named, argv [][]byte) (err error) {
	c := sr.conn
	if c.subs != nil && sr.dropped.Swap(false) {
		c.subsMu.Lock()
		c.countSubscriptions()
		c.subsMu.Unlock()
	}
	keys := appendSlotKeys(make([][]byte, 0, 8), cmd, argv)
	flags := cmd.Meta().Flags
	if c.multi != nil && flags.Has(command.RunsQueue) {
		keys = sr.queuedKeys(cmd, argv)
		flags |= c.multi.flags & command.Write
	}
	c.routing.slot, err = sr.locate(cmd, flags, keys)
	switch {
	case err != nil:
		return err
	case flags.Has(command.Write) && sr.node.isReplica():
		return engine.ErrReplica
	case c.multi == nil:
		return refusedInCluster(cmd, argv[1:])
	}
	return nil
}

// end is called after each command on a cluster node. It unlocks the slot map if pin locked it, and sends
// the messages saved by recordPublish to the other shards. It also clears the ASKING flag, unless cmd is ASKING or
// a MULTI is open. cmd is nil if the command was unknown.
func (sr *slotRouter) end(cmd *command.Named) {
	sr.unpin()
	r := &sr.conn.routing
	for _, m := range sr.messages {
		sr.node.broadcast(m)
	}
	sr.messages = nil
	if r.asking && sr.conn.multi == nil {
		r.asking = cmd != nil && cmd.Meta().Name == "asking"
	}
}

// appendSlotKeys appends to keys the arguments that hash to a slot: keys and shard channels.
func appendSlotKeys(keys [][]byte, cmd *command.Named, argv [][]byte) [][]byte {
	var uses [8]arg.KeyUse
	for _, k := range cmd.AppendKeys(uses[:0], argv) {
		keys = append(keys, argv[k.At])
	}
	return keys
}

func (sr *slotRouter) queuedKeys(exec *command.Named, argv [][]byte) (keys [][]byte) {
	for cmd, words := range (Call{Args: argv, Origin: CallOrigin{conn: sr.conn, cmd: exec}}).each() {
		keys = appendSlotKeys(keys, cmd, words)
	}
	return keys
}

// locate returns the slot of keys, and an error if this node does not serve them. The checks are in the same order
// as in Redis.
func (sr *slotRouter) locate(cmd *command.Named, flags command.Flags, keys [][]byte) (slot int, err error) {
	if len(keys) == 0 {
		return noSlot, nil
	}
	n := sr.node
	slots := sr.node.Map()
	slot = hashslot.KeySlot(keys[0])
	owner := slots.Owner(slot)
	target := slots.Target(slot)
	channels := flags.Has(command.PubSub)
	leaves := owner == n.self && target != hashslot.None
	comes := target == n.self
	switch {
	case owner == hashslot.None:
		return slot, errNotServed
	case slices.ContainsFunc(keys[1:], func(k []byte) bool { return hashslot.KeySlot(k) != slot }):
		return slot, errCrossSlot
	case n.down(slots) && !channels:
		return slot, errClusterDown
	case (leaves || comes) && cmd.Meta().Name == "migrate":
		return slot, nil
	case leaves && !channels:
		return slot, sr.haveAll(keys, redirection("ASK", slot, slots.Node(target)))
	case comes && (sr.conn.routing.asking || flags.Has(command.Asking)):
		if !channels && slices.ContainsFunc(keys[1:], func(k []byte) bool { return !bytes.Equal(k, keys[0]) }) {
			err = sr.haveAll(keys, errTryAgain)
		}
		return slot, err
	case owner == n.self, owner == slots.PrimaryOf(n.self) && (sr.conn.readsReplica || channels) && !flags.Has(command.Write):
		return slot, nil
	}
	return slot, redirection("MOVED", slot, slots.Node(owner))
}

// haveAll checks whether the named keys exist on this node. It returns nil if all of them exist, and a TRYAGAIN
// error if only some do. If none exists, it returns the caller's error ifNone.
func (sr *slotRouter) haveAll(names [][]byte, ifNone error) error {
	keys := make([]engine.Key, len(names))
	for i, name := range names {
		keys[i] = engine.KeyOf(name)
	}
	look := func(tx *engine.Tx) error {
		var found, missing bool
		for _, k := range keys {
			e, err := tx.LookupNoEffects(k)
			if err != nil {
				return err
			}
			found = found || e != nil
			missing = missing || e == nil
		}
		if !missing {
			return nil
		}
		return orElse(found, error(errTryAgain), ifNone)
	}
	if sr.conn.tx != nil {
		return look(sr.conn.tx)
	}
	_, err := sr.conn.transact(0, keys, look)
	return err
}

// admitInner is called before each command that runs inside EXEC or a script. It returns an error if cluster mode
// forbids the command.
//
// In a simulated cluster, whose nodes are all in this process, it has a second job: if the command is PUBLISH, it
// saves the message for end, which delivers it to the subscribers on the other shards.
func (sr *slotRouter) admitInner(cmd *command.Named, args [][]byte) error {
	sr.recordPublish(cmd, args)
	return refusedInCluster(cmd, args)
}

// refusedInCluster returns an error if cluster mode forbids the command, because it needs another database, keys in
// arbitrary slots, or a role change.
func refusedInCluster(cmd *command.Named, args [][]byte) error {
	switch name := cmd.Meta().Name; name {
	case "select":
		if isOtherDB(args[0]) {
			return arg.Errf("SELECT is not allowed in cluster mode")
		}
	case "move", "swapdb":
		return arg.Errf("%s is not allowed in cluster mode", strings.ToUpper(name))
	case "replicaof", "slaveof":
		return arg.Errf("REPLICAOF not allowed in cluster mode.")
	case "failover":
		return arg.Errf("FAILOVER not allowed in cluster mode. Use CLUSTER FAILOVER command instead.")
	case "copy":
		for i := 2; i+1 < len(args); i++ {
			if lower(args[i]) == "db" && isOtherDB(args[i+1]) {
				return arg.Errf("Copying to another database is not allowed in cluster mode")
			}
		}
	case "sort", "sort_ro":
		return refusedSort(args[1:])
	}
	return nil
}

func isOtherDB(word []byte) bool {
	n, ok := arg.ParseInt(word)
	return ok && n != 0 && n == int64(int32(n))
}

func refusedSort(options [][]byte) error {
	for i := 0; i+1 < len(options); i++ {
		switch word := lower(options[i]); {
		case word == "get", word == "by" && bytes.ContainsRune(options[i+1], '*'):
			return arg.Errf("%s option of SORT denied in Cluster mode.", strings.ToUpper(word))
		case word == "by", word == "store":
			i++
		}
	}
	return nil
}

// admitScript returns an error if the flags of the script e forbid running it on this cluster node. A
// script with the no-cluster flag is rejected. On a replica, a script whose flags allow writes may be redirected to
// the primary with MOVED. The first result reports whether the node is a replica.
func (sr *slotRouter) admitScript(e *scripting.Evaluator) (replica bool, err error) {
	n := sr.node
	slot := sr.conn.routing.slot
	replica = n.isReplica()
	if replica {
		m := n.Map()
		if slot != noSlot && e.DeclaresFlags() && !e.HasFlag(lua.NoWrites) && sr.conn.tx == nil {
			return true, redirection("MOVED", slot, m.Node(m.PrimaryOf(n.self)))
		}
	}
	return replica, orElse(e.HasFlag(lua.NoCluster), errScriptCluster, nil)
}

// admitScriptCall returns an error if a script may not call a command on this node.
func (sr *slotRouter) admitScriptCall(e *scripting.Evaluator, cmd *command.Named, argv [][]byte) error {
	slot, err := sr.locate(cmd, cmd.Meta().Flags, appendSlotKeys(make([][]byte, 0, 8), cmd, argv))
	switch {
	case err == engine.ErrRestart:
		return err
	case err == error(errClusterDown):
		return errCalledDown
	case err != nil:
		return errCalledNonLocal
	}
	if err := sr.conn.routing.useInScript(e, slot); err != nil {
		return err
	}
	return sr.admitInner(cmd, argv[1:])
}
