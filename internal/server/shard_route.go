package server

import (
	"slices"
	"strconv"
	"time"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/arg"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/hashslot"
	"github.com/residedb/reside/internal/sharding"
)

// noShard is the shard of a command that is not routed to one shard.
const noShard = -1

// A shardRouter is the router of a client of a sharded server.
type shardRouter struct {
	conn   *conn
	shards *shards

	// The state of the running command.
	fork         *fork           // nil on the front
	replicated   *fork           // the copy of the command's shard, if the node serves the command as a replica
	visited      []forkCommit    // the forks on which runOnNode has run the command
	addressed    int             // the shard in the SHARD prefix, or noShard
	published    bool            // a script or EXEC has called PUBLISH or SPUBLISH
	stopped      bool            // a script has failed with scripting.ErrStopped
	parkedArgs   [][]byte        // a copy of the command line, if the command has blocked
	frontTracker *engine.Tracker // the client's tracker, while it is replaced by that of fork

	pending  pendingReplies
	upstream *upstream // nil until a read is forwarded
	watched  []*fork   // the forks on which the client watches keys
	gaps     int64     // shards.gaps when the client became a subscriber; guarded by subsMu
}

func (s *shards) newRouter(c *conn) router {
	sr := &shardRouter{conn: c, shards: s, addressed: noShard}
	c.calls.wrap = sr.wrapScan
	return sr
}

// pin has nothing to do, because a command whose fork has ended is routed again.
func (*shardRouter) pin(*command.Named, [][]byte) error { return nil }

func (sr *shardRouter) notify(e connEvent) {
	switch e {
	case eventBlocking:
		if p := sr.conn.blocking.parked.Load(); p != nil {
			sr.parkedArgs = p.argv
		}
	case eventWatching:
		if !slices.Contains(sr.watched, sr.fork) {
			sr.watched = append(sr.watched, sr.fork)
			sr.conn.watches.add(sr.fork.eng)
		}
	case eventUnwatched:
		sr.watched = nil
	case eventSubscribing:
		sr.gaps = sr.shards.gaps.Load()
	case eventTrackingChanged:
		sr.trackForks()
	case eventRepliesDiscarded:
		sr.pending.reset()
	case eventScriptStopped:
		sr.stopped = true
	case eventClosing:
		sr.untrackForks()
		sr.closeUpstream()
	}
}

// keySlots accumulates the slots of the keys of a command or transaction.
type keySlots struct {
	shards int
	slot   int  // of the first key, or noSlot
	mixed  bool // the keys may not be combined
}

func (k *keySlots) add(key []byte) {
	if k.slot == noSlot {
		k.slot = hashslot.KeySlot(key)
	} else if k.shards > 1 && k.slot != hashslot.KeySlot(key) {
		k.mixed = true
	}
}

// addCall adds the keys and shard channels of a call.
func (k *keySlots) addCall(cmd *command.Named, argv [][]byte) {
	var uses [8]arg.KeyUse
	for _, key := range cmd.AppendKeys(uses[:0], argv) {
		k.add(argv[key.At])
	}
}

// route chooses the engine for a command, or returns a redirection or another error.
func (sr *shardRouter) route(cmd *command.Named, argv [][]byte) error {
	c := sr.conn
	s := sr.shards
	flags := cmd.Meta().Flags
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
	shard, err := sr.chooseShard(cmd, argv)
	switch {
	case err != nil, queues && c.routing.slot == noSlot:
	case shard == noShard:
		if flags.Has(command.MayReplicate) && sr.pending.wrote() {
			sr.awaitCommit() // a message must not overtake the client's writes
			c.mark = c.out.Len()
		}
	case (c.readsReplica || cmd.Scope != command.ScopeKeys) && sr.routeToReplica(cmd, shard):
	case queues || cmd.Scope == command.ScopeChannels:
		_, err = sr.awaitLeader(shard, nil)
	default:
		err = sr.enterShard(shard)
	}
	return err
}

// chooseShard returns the shard of a command, or noShard, and sets c.routing.slot.
func (sr *shardRouter) chooseShard(cmd *command.Named, argv [][]byte) (int, error) {
	r := sr.shards.routes()
	scope := cmd.Scope
	keys := keySlots{slot: noSlot, shards: len(r.Shards)}
	exec := sr.conn.multi != nil && cmd.Meta().Flags.Has(command.RunsQueue)
	if exec {
		scope = sr.addQueuedSlots(&keys)
	} else if scope != command.ScopeLocal {
		keys.addCall(cmd, argv)
	}
	sr.conn.routing.slot = keys.slot
	switch addressed := sr.addressed; {
	case keys.mixed:
		return noShard, errCrossSlot
	case keys.slot != noSlot:
		shard := sharding.OfSlot(keys.slot, keys.shards)
		if addressed != noShard && addressed != shard {
			return noShard, errCrossSlot
		}
		return shard, nil
	case addressed != noShard && scope.UsesData():
		return addressed, nil
	case exec && len(sr.watched) > 0:
		return sr.watched[0].shard, nil
	}
	return r.keylessShard(scope, argv), nil
}

// addQueuedSlots adds the keys of the queued commands to k, and returns the scope of their transaction.
func (sr *shardRouter) addQueuedSlots(k *keySlots) command.Scope {
	all := command.ScopeLocal
	for _, q := range sr.conn.multi.queue {
		k.addCall(q.cmd, q.argv)
		if one := q.cmd.Scope; one.UsesData() && all != command.ScopeKeys {
			all = orElse(one == command.ScopeScript, command.ScopeScript, command.ScopeKeys)
		}
	}
	return all
}

// keylessShard returns the shard of a call without keys, or noShard.
func (r *routes) keylessShard(s command.Scope, argv [][]byte) int {
	switch s {
	case command.ScopeKeys:
		return max(r.nextShard(0), 0)
	case command.ScopeScript:
		return orElse(len(r.Shards) == 1, 0, noShard)
	case command.ScopeCursor:
		return r.cursorShard(argv[1])
	case command.ScopeSlot:
		if slot, ok := arg.ParseInt(argv[2]); ok && 0 <= slot && slot < hashslot.Count {
			shard := sharding.OfSlot(int(slot), len(r.Shards))
			return orElse(r.nextShard(shard) == shard || r.Shards[shard].Leader == hashslot.None, shard, noShard)
		}
	}
	return noShard
}

// nextShard returns the lowest of the node's shards, starting at from, or noShard.
func (r *routes) nextShard(from int) int {
	for _, f := range r.covered {
		if f.shard >= from {
			return f.shard
		}
	}
	return noShard
}

// moved returns the redirection to the leader of a shard, or nil unless that is another node. slot may be noSlot.
func (r *routes) moved(shard, slot int) error {
	leader := r.Shards[shard].Leader
	if leader == hashslot.None || leader == r.Self {
		return nil
	}
	if slot == noSlot {
		slot = sharding.Slots(shard, len(r.Shards)).First
	}
	return redirection("MOVED", slot, r.Nodes[leader])
}

// enterShard makes the running command use the fork of a shard. If the command already uses a fork, that fork has
// ended, and enterShard waits for its successor.
func (sr *shardRouter) enterShard(shard int) error {
	ended := sr.fork
	sr.leaveFork()
	f, err := sr.awaitLeader(shard, ended)
	if err == nil {
		sr.enterFork(f)
	}
	return err
}

func (sr *shardRouter) enterFork(f *fork) {
	c := sr.conn
	sr.fork = f
	c.eng = f.eng
	c.script.Shard = f.registry
	sr.frontTracker = c.tracker
	if c.tracker != nil {
		c.tracker = f.trackerOf(c)
	}
}

// leaveFork makes the client use the front again.
func (sr *shardRouter) leaveFork() {
	c := sr.conn
	if sr.fork != nil {
		sr.fork = nil
		c.eng = c.srv.eng
		c.script.Shard = nil
		c.tracker = sr.frontTracker
	}
	c.commitPoint = engine.CommitPoint{}
	sr.published = false
}

// awaitLeader returns the node's fork of a shard, or a MOVED or CLUSTERDOWN error. It waits while a leader is
// expected. It never returns the fork ended.
func (sr *shardRouter) awaitLeader(shard int, ended *fork) (*fork, error) {
	for {
		r := sr.shards.routes()
		if f := r.forks[shard]; f != nil && f != ended && !f.eng.Closed() {
			return f, nil
		}
		if err := r.moved(shard, sr.conn.routing.slot); err != nil {
			return nil, err
		}
		if down := r.Shards[shard].Down; down != "" {
			return nil, errNoLeader(shard, down)
		}
		if err := sr.awaitView(r, shard); err != nil {
			return nil, err
		}
	}
}

func errNoLeader(shard int, reason string) error {
	return arg.Error{Code: "CLUSTERDOWN", Text: "Shard " + strconv.Itoa(shard) + " has no leader: " + reason}
}

// awaitView sends the earlier replies, and waits until r is replaced or the shard's deadline passes. It does not read
// from the connection, so the command's arguments stay valid.
func (sr *shardRouter) awaitView(r *routes, shard int) error {
	c := sr.conn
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

// readmit moves a command whose fork has ended to the next fork, and checks that it may start there.
func (sr *shardRouter) readmit(cmd *command.Named) error {
	if err := sr.enterShard(sr.fork.shard); err != nil {
		return err
	}
	return sr.conn.mayStart(cmd)
}

func (sr *shardRouter) run(cmd *command.Named, argv, _ [][]byte) (err error) {
	switch {
	case sr.replicated != nil && cmd.Scope.CoversShards():
		err = sr.readCopy(sr.replicated, cmd, argv)
	case sr.replicated != nil && cmd.Scope.UsesData():
		err = sr.forward(sr.replicated.shard, cmd, argv)
	case sr.fork == nil && cmd.Scope >= command.ScopeLibraries:
		err = sr.runOnNode(cmd, argv)
	default:
		err = sr.runRouted(cmd, argv)
	}
	if err == errDisconnected {
		sr.conn.closeSilently()
		return nil
	}
	return err
}

// runRouted runs a command on the chosen engine, and routes it again if that is a fork that has ended.
func (sr *shardRouter) runRouted(cmd *command.Named, argv [][]byte) error {
	c := sr.conn
	for {
		var err error
		if c.multi != nil && !c.aborted && cmd.Meta().Flags.Has(command.RunsQueue) && sr.watchesOtherForks() {
			err = sr.execAcrossForks(cmd, argv)
		} else {
			err = c.run(cmd, argv, argv[cmd.Meta().NameLen():])
		}
		if !c.lostFork(err) {
			return err
		}
		c.out.Truncate(c.mark)
		if sr.parkedArgs != nil {
			argv = sr.parkedArgs
		}
		if err = sr.readmit(cmd); err == nil {
			continue
		}
		if err != errDisconnected && cmd.Meta().Flags.Has(command.RunsQueue) {
			c.endMulti()
			return abortedBy(err)
		}
		return err
	}
}
