package server

import (
	"errors"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/residedb/reside/internal/cluster"
	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/arg"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/sharding"
)

// noShard is the shard of a command that is not routed to one shard.
const noShard = -1

// shardClient is the per-client state of a sharded server.
type shardClient struct {
	// The state of the running command.
	fork         *fork           // nil on the front
	visited      []forkCommit    // the forks on which runOnNode has run the command
	addressed    int             // the shard in the SHARD prefix, or noShard
	published    bool            // a script or EXEC has called PUBLISH or SPUBLISH
	parkedArgs   [][]byte        // a copy of the command line, if the command has blocked
	frontTracker *engine.Tracker // the client's tracker, while it is replaced by that of fork

	pending pendingReplies
	watches atomic.Pointer[[]*forkWatch]
	walker  arg.Walker // finds the keys of commands
	gaps    int64      // shards.gaps when the client became a subscriber; guarded by subsMu
}

// keySlots accumulates the slots of the keys of a command or transaction.
type keySlots struct {
	shards int
	slot   int  // of the first key, or noSlot
	mixed  bool // the keys may not be combined
}

func (k *keySlots) add(key []byte) {
	if k.slot == noSlot {
		k.slot = cluster.KeySlot(key)
	} else if k.shards > 1 && k.slot != cluster.KeySlot(key) {
		k.mixed = true
	}
}

// addKeySlots adds the keys and shard channels of a call to k. Unless they are a fixed range of the arguments, it
// asks the command's parser, because key specs can be misled by repeated options.
func (c *conn) addKeySlots(k *keySlots, cmd *command.Named, argv [][]byte) {
	switch specs, w := cmd.Spec.Keys, &c.shard.walker; {
	case len(specs) == 0:
	case len(specs) == 1 && specs[0].Plain():
		last := specs[0].End()
		if last < 0 {
			last += len(argv)
		}
		for i := specs[0].Begin; i <= last && i < len(argv); i += specs[0].Step {
			k.add(argv[i])
		}
	default:
		_ = c.calls.get(cmd).Decode(w, argv[cmd.Meta().NameLen():], 0) // an error is reported when the command runs
		for _, key := range w.Keys {
			k.add(key.B)
		}
	}
}

// routeSharded chooses the engine for a command, or returns a redirection or another error.
func (c *conn) routeSharded(cmd *command.Named, argv [][]byte) error {
	s, flags := c.srv.shards, cmd.Meta().Flags
	if err := s.refusal(cmd, argv[1:]); err != nil {
		return err
	}
	queues := c.multi != nil && !flags.Has(command.Immediate)
	if queues && !s.queueable(cmd) {
		return errNoMulti
	}
	if c.multi != nil && !queues {
		if !flags.Has(command.RunsQueue) {
			return nil
		}
		flags = c.multi.flags
	}
	shard, err := c.chooseShard(cmd, argv)
	switch {
	case err != nil, queues && c.routing.slot == noSlot:
	case shard == noShard:
		if flags.Has(command.MayReplicate) && c.shard.pending.wrote() {
			c.awaitForks() // a message must not overtake the client's writes
			c.mark = c.out.Len()
		}
	case queues || s.scopes[cmd.ID] == scopeChannels:
		_, err = c.awaitLeader(shard, nil)
	default:
		err = c.enterShard(shard)
	}
	return err
}

// chooseShard returns the shard of a command, or noShard, and sets c.routing.slot.
func (c *conn) chooseShard(cmd *command.Named, argv [][]byte) (int, error) {
	s := c.srv.shards
	r, scope := s.routes(), s.scopes[cmd.ID]
	keys := keySlots{slot: noSlot, shards: len(r.Shards)}
	exec := c.multi != nil && cmd.Meta().Flags.Has(command.RunsQueue)
	if exec {
		scope = c.addQueuedSlots(&keys)
	} else if scope != scopeFront {
		c.addKeySlots(&keys, cmd, argv)
	}
	c.routing.slot = keys.slot
	switch addressed := c.shard.addressed; {
	case keys.mixed:
		return noShard, errCrossSlot
	case keys.slot != noSlot:
		shard := sharding.OfSlot(keys.slot, keys.shards)
		if addressed != noShard && addressed != shard {
			return noShard, errCrossSlot
		}
		return shard, nil
	case addressed != noShard && scope.usesData():
		return addressed, nil
	case exec && len(c.shard.forkWatches()) > 0:
		return c.shard.forkWatches()[0].fork.shard, nil
	}
	return r.keylessShard(scope, argv), nil
}

// addQueuedSlots adds the keys of the queued commands to k, and returns the scope of their transaction.
func (c *conn) addQueuedSlots(k *keySlots) scope {
	all := scopeFront
	for _, q := range c.multi.queue {
		c.addKeySlots(k, q.cmd, q.argv)
		if one := c.srv.shards.scopes[q.cmd.ID]; one.usesData() && all != scopeKeys {
			all = orElse(one == scopeScript, scopeScript, scopeKeys)
		}
	}
	return all
}

// keylessShard returns the shard of a call without keys, or noShard.
func (r *routes) keylessShard(s scope, argv [][]byte) int {
	switch s {
	case scopeKeys:
		return max(r.nextLed(0), 0)
	case scopeScript:
		return orElse(len(r.Shards) == 1, 0, noShard)
	case scopeCursor:
		return r.cursorShard(argv[1])
	case scopeSlot:
		if slot, ok := arg.ParseInt(argv[2]); ok && 0 <= slot && slot < cluster.Count {
			shard := sharding.OfSlot(int(slot), len(r.Shards))
			return orElse(r.forks[shard] != nil, shard, noShard)
		}
	}
	return noShard
}

// nextLed returns the lowest shard, starting at from, that the node leads, or noShard.
func (r *routes) nextLed(from int) int {
	for _, f := range r.led {
		if f.shard >= from {
			return f.shard
		}
	}
	return noShard
}

// moved returns the redirection to the leader of a shard, or nil unless that is another node. slot may be noSlot.
func (r *routes) moved(shard, slot int) error {
	leader := r.Shards[shard].Leader
	if leader == cluster.None || leader == r.Self {
		return nil
	}
	if slot == noSlot {
		slot = sharding.Slots(shard, len(r.Shards)).First
	}
	return redirection("MOVED", slot, r.Nodes[leader])
}

// enterShard makes the running command use the fork of a shard. If the command already uses a fork, that fork has
// ended, and enterShard waits for its successor.
func (c *conn) enterShard(shard int) error {
	ended := c.shard.fork
	c.leaveFork()
	f, err := c.awaitLeader(shard, ended)
	if err != nil {
		return err
	}
	c.shard.fork, c.eng, c.script.Shard = f, f.eng, f.registry
	if c.shard.frontTracker = c.tracker; c.tracker != nil {
		c.tracker = f.trackerOf(c)
	}
	return nil
}

// leaveFork makes the client use the front again.
func (c *conn) leaveFork() {
	if sc := c.shard; sc.fork != nil {
		sc.fork, c.eng, c.script.Shard, c.tracker = nil, c.srv.eng, nil, sc.frontTracker
	}
	c.commitPoint, c.shard.published = engine.CommitPoint{}, false
}

// awaitLeader returns the node's fork of a shard, or a MOVED or CLUSTERDOWN error. It waits while a leader is
// expected. It never returns the fork ended.
func (c *conn) awaitLeader(shard int, ended *fork) (*fork, error) {
	for {
		r := c.srv.shards.routes()
		if f := r.forks[shard]; f != nil && f != ended && !f.eng.Closed() {
			return f, nil
		}
		if err := r.moved(shard, c.routing.slot); err != nil {
			return nil, err
		}
		if down := r.Shards[shard].Down; down != "" {
			return nil, errNoLeader(shard, down)
		}
		if err := c.awaitView(r, shard); err != nil {
			return nil, err
		}
	}
}

func errNoLeader(shard int, reason string) error {
	return arg.Error{Code: "CLUSTERDOWN", Text: "Shard " + strconv.Itoa(shard) + " has no leader: " + reason}
}

// awaitView sends the earlier replies, and waits until r is replaced or the shard's deadline passes. It does not read
// from the connection, so the command's arguments stay valid.
func (c *conn) awaitView(r *routes, shard int) error {
	left := time.Until(r.deadlines[shard]())
	if left <= 0 {
		return errNoLeader(shard, "none was elected in time")
	}
	timer := time.NewTimer(left)
	defer timer.Stop()
	c.sock.HandOver()
	defer c.beginBatch()
	if !c.flush() {
		return errDisconnected
	}
	select {
	case <-r.Changed:
	case <-timer.C:
	case <-c.killedCh:
		return errDisconnected
	case <-c.srv.shutting:
		return errNoLeader(shard, "this node is shutting down")
	}
	return nil
}

// lostFork reports whether err means that the running command had no effect because its fork has ended.
func (c *conn) lostFork(err error) bool {
	return err != nil && c.shard != nil && c.shard.fork != nil && !c.commitPoint.Wrote &&
		(errors.Is(err, engine.ErrClosed) || errors.Is(err, engine.ErrNotLeader))
}

// readmit moves a command whose fork has ended to the next fork, and checks that it may start there.
func (c *conn) readmit(cmd *command.Named) error {
	if err := c.enterShard(c.shard.fork.shard); err != nil {
		return err
	}
	return c.mayStart(cmd)
}

// runSharded is like run on a sharded server.
func (c *conn) runSharded(cmd *command.Named, argv [][]byte) (err error) {
	if c.shard.fork == nil && c.srv.shards.scopes[cmd.ID] >= scopeLibraries {
		err = c.runOnNode(cmd, argv)
	} else {
		err = c.runRouted(cmd, argv)
	}
	if err == errDisconnected {
		c.closeSilently()
		return nil
	}
	return err
}

// runRouted runs a command on the chosen engine, and routes it again if that is a fork that has ended.
func (c *conn) runRouted(cmd *command.Named, argv [][]byte) error {
	for {
		err := c.run(cmd, argv, argv[cmd.Meta().NameLen():])
		if !c.lostFork(err) {
			return err
		}
		c.out.Truncate(c.mark)
		if c.shard.parkedArgs != nil {
			argv = c.shard.parkedArgs
		}
		if err = c.readmit(cmd); err == nil {
			continue
		}
		if err != errDisconnected && cmd.Meta().Flags.Has(command.RunsQueue) {
			c.endMulti()
			return abortedBy(err)
		}
		return err
	}
}
