package server

import (
	"cmp"
	"context"
	"slices"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/arg"
	"github.com/residedb/reside/internal/command/reply"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/engine/runner"
	"github.com/residedb/reside/internal/wire"
)

// multi holds the commands that a client has queued since MULTI.
type multi struct {
	queue []queued
	flags command.Flags // union of the queued commands' flags
	fresh bool          // some queued command is rejected on a replica with stale data

	overhead int64 // estimated bytes of the queue, apart from the arguments
}

// queued is a command with its own copy of its arguments.
type queued struct {
	cmd  *command.Named
	argv [][]byte // starts with the command name
}

// args returns the arguments after the command name.
func (q queued) args() [][]byte { return q.argv[q.cmd.Meta().NameLen():] }

const transactionFlags = command.NoScript | command.Loading | command.Stale | command.Fast | command.AllowBusy

func multiDefs() []command.Command {
	return []command.Command{
		command.DefineSession(command.Info{Name: "multi", Group: "transactions", Since: "1.2.0", Flags: transactionFlags | command.Immediate, ACL: "transaction",
			Summary: "Begins a transaction: the commands that follow are queued."}, (*command.NoArgs).Walk, (*conn).begin, &reply.OK),
		command.DefineSession(command.Info{Name: "exec", Group: "transactions", Since: "1.2.0", ACL: "transaction",
			Flags:   command.NoScript | command.Loading | command.Stale | command.SkipSlowlog | command.Immediate | command.RunsQueue,
			Summary: "Runs the queued commands atomically."}, (*command.NoArgs).Walk, (*conn).exec, &noReply),
		command.DefineSession(command.Info{Name: "discard", Group: "transactions", Since: "2.0.0", Flags: transactionFlags | command.Immediate, ACL: "transaction",
			Summary: "Discards the queued commands."}, (*command.NoArgs).Walk, (*conn).discard, &reply.OK),
		command.DefineSession(command.Info{Name: "watch", Group: "transactions", Since: "2.2.0", Flags: transactionFlags | command.Immediate, ACL: "transaction",
			Summary: "Makes the next EXEC do nothing if one of the keys changes before it."}, (*watchArgs).walk, (*conn).watchKeys, &reply.OK),
		command.DefineSession(command.Info{Name: "unwatch", Group: "transactions", Since: "2.2.0", Flags: transactionFlags, ACL: "transaction",
			Summary: "Stops watching all keys."}, (*command.NoArgs).Walk, (*conn).unwatchAll, &reply.OK),
	}
}

// noReply is the codec of handlers that write their reply themselves.
var noReply = reply.Codec[reply.None]{Put: func(*wire.Writer, reply.None) {}}

func (c *conn) begin(command.NoArgs) (r reply.None, err error) {
	if c.multi != nil {
		return r, arg.Errf("MULTI calls can not be nested")
	}
	c.multi = new(multi)
	c.update(func() { c.queued = 0 })
	return r, nil
}

// enqueue queues a command for EXEC and replies QUEUED.
func (c *conn) enqueue(cmd *command.Named, argv [][]byte) {
	m := c.multi
	m.queue = append(m.queue, queued{cmd, cloneArgs(argv)})
	m.flags |= cmd.Meta().Flags
	m.fresh = m.fresh || !cmd.Meta().Flags.Has(command.Stale)
	m.overhead += queuedOverhead + argumentOverhead*int64(len(argv))
	c.update(func() {
		c.queued = len(m.queue)
		for _, a := range argv[cmd.Meta().NameLen():] {
			c.queuedBytes += int64(len(a))
		}
	})
	c.out.SimpleString("QUEUED")
}

// cloneArgs copies argv out of the network buffer. The copies share one allocation.
func cloneArgs(argv [][]byte) [][]byte {
	n := 0
	for _, a := range argv {
		n += len(a)
	}
	all := make([]byte, 0, n)
	own := make([][]byte, len(argv))
	for i, a := range argv {
		at := len(all)
		all = append(all, a...)
		own[i] = all[at:len(all):len(all)]
	}
	return own
}

// endMulti discards the queued commands and unwatches all keys.
func (c *conn) endMulti() {
	c.multi = nil
	c.unwatch()
	c.update(func() {
		c.queued = -1
		c.queuedBytes = 0
		c.aborted = false
		c.watching = false
	})
}

func (c *conn) discard(command.NoArgs) (r reply.None, err error) {
	if c.multi == nil {
		return r, arg.Errf("DISCARD without MULTI")
	}
	c.endMulti()
	return r, nil
}

type watchArgs struct{ keys []engine.Key }

func (a *watchArgs) walk(w *arg.Walker) { w.KeyList(&a.keys, arg.RO, 0) }

func (c *conn) watchKeys(a watchArgs) (r reply.None, err error) {
	if c.multi != nil {
		return r, arg.Errf("WATCH inside MULTI is not allowed")
	}
	if err = runner.Check(c.srv.ctx, c.eng); err != nil { // Watch would not fail if all keys are already watched
		return r, err
	}
	var size int64
	for _, k := range a.keys {
		size += stateSize(len(k.B))
	}
	if err = c.checkState(size); err != nil {
		return r, err
	}
	c.notifyRouter(eventWatching)
	w := c.watches.on(c.eng)
	before := len(w.Keys())
	wait := c.beginKeyWait(nil)
	defer wait.end()
	err = c.eng.Watch(wait, w, a.keys...)
	for _, k := range w.Keys()[before:] {
		c.state.watched += stateSize(len(k.B))
	}
	c.update(func() { c.watching = true })
	return r, err
}

func (c *conn) unwatch() {
	c.watches.clear(c.srv.eng)
	c.notifyRouter(eventUnwatched)
	c.state.watched = 0
}

// unwatchAll implements UNWATCH. It does nothing inside EXEC, which unwatches all keys anyway.
func (c *conn) unwatchAll(command.NoArgs) (r reply.None, err error) {
	if c.tx == nil {
		c.unwatch()
		c.update(func() { c.watching = false })
	}
	return r, nil
}

// exec implements EXEC by running the queued commands in one engine transaction. It writes the replies directly to
// the client's output instead of returning them. If the transaction restarts, it discards the replies written so
// far.
func (c *conn) exec(command.NoArgs) (r reply.None, err error) {
	m := c.multi
	if m == nil {
		return r, arg.Errf("EXEC without MULTI")
	}
	defer func() {
		if !c.lostFork(err) { // otherwise EXEC is routed again
			c.endMulti()
		}
	}()
	if c.aborted {
		return r, arg.Error{Code: "EXECABORT", Text: "Transaction discarded because of previous errors."}
	}
	if slices.ContainsFunc(m.queue, func(q queued) bool { return q.cmd.Meta().Name == "config|set" }) {
		defer c.lockConfig()()
	}
	if m.flags.Has(command.RunsScript) {
		c.prepareScripts(true)
		if c.lostFork(c.script.WriteErr) {
			return r, c.script.WriteErr
		}
	}
	return r, c.execQueue(m)
}

// execQueue runs the transaction of an EXEC.
func (c *conn) execQueue(m *multi) error {
	db := c.db
	keys := append(c.keysOf(m), c.watches.on(c.eng).Keys()...)
	needs := m.flags.Needs() | runner.Undo
	if !slices.ContainsFunc(m.queue, mayChangeState) {
		needs |= runner.NoWrites
	}
	done, err := c.transact(needs, keys, func(tx *engine.Tx) error {
		c.out.Truncate(c.mark)
		c.shown.restart()
		c.update(func() { c.db = db })
		return c.tryExec(tx, m)
	})
	if err == runner.ErrParked {
		err = c.aborting
		c.restoreDB(db)
	}
	if err == context.Canceled || c.lostFork(err) { // the server, the connection or the fork is closed
		return err
	}
	if err != nil {
		return abortedBy(err)
	}
	c.addCommitPoint(done)
	if m.flags.Has(command.Admin) {
		c.eng.TryEvict() // CONFIG SET cannot evict inside the transaction
	}
	c.trimTracked()
	return nil
}

// mayChangeState reports whether q may do more than read keys. PFCOUNT, for example, stores its result.
func mayChangeState(q queued) bool {
	return q.cmd.Meta().Flags&(command.ReadOnly|command.MayReplicate) != command.ReadOnly
}

// keysOf returns the keys of all queued commands. It skips commands that cannot be decoded; they fail when they
// run.
func (c *conn) keysOf(m *multi) (keys []engine.Key) {
	db := c.db
	for _, q := range m.queue {
		call := c.calls.get(q.cmd)
		if call.Decode(&c.walker, q.args(), db) == nil {
			keys = append(keys, c.walker.Keys...)
			if n, ok := c.selects(q); ok {
				db = n
			}
		}
	}
	return keys
}

// tryExec makes one attempt to run the queued commands, unless a watched key has changed. It returns
// engine.ErrRestart if a command needs a key that could not be locked; the whole queue must then run again.
func (c *conn) tryExec(tx *engine.Tx, m *multi) error {
	tx.FreezeClock()
	c.bind(tx)
	defer c.unbind()
	stale, err := tx.Stale(c.watches.on(c.eng))
	if err != nil {
		return err
	}
	if stale || c.watches.staleOutside(c.srv.ctx, c.eng) {
		c.out.NullArray()
		return nil
	}
	if m.flags.Has(command.WholeStore) { // such as REPLICAOF, after which the rest of the queue must still run
		err = tx.Finish(func() error { return c.runQueue(tx, m) })
	} else {
		err = c.runQueue(tx, m)
	}
	if err != nil {
		return err
	}
	return c.unlessAborted(tx, nil)
}

// runQueue runs the queued commands and writes their replies. Its only error is engine.ErrRestart.
func (c *conn) runQueue(tx *engine.Tx, m *multi) error {
	c.out.Array(len(m.queue))
	for i, q := range m.queue {
		grouped := c.canGroup(q.cmd) && i < len(m.queue)-1
		start := c.beginTimed(q.cmd, q.argv, fromQueue)
		err := c.runQueued(tx, q)
		if err == engine.ErrRestart {
			return err
		}
		if err != nil {
			c.fail(q.cmd, arg.AsTyped(err, q.argv))
		}
		if grouped {
			c.counter.count(q.cmd.ID)
		} else {
			c.endTimed(q.cmd, q.argv, fromQueue, start)
		}
		c.aborting = cmp.Or(c.aborting, c.checkGrowth(tx))
		if c.aborting != nil || c.out.Overflowed() {
			break
		}
	}
	return nil //nolint:nilerr // the caller rolls back if c.aborting is set
}

func (c *conn) runQueued(tx *engine.Tx, q queued) error {
	if c.restricted() {
		if err := cmp.Or(c.authorize(q.cmd, q.argv, fromQueue), c.checkSortPatterns(q.cmd, q.argv)); err != nil {
			return err
		}
	}
	if c.router != nil {
		if err := c.router.admitInner(q.cmd, q.args()); err != nil {
			return err
		}
	}
	call := c.calls.get(q.cmd)
	if err := call.Decode(&c.walker, q.args(), c.db); err != nil {
		return err
	}
	if call.session != nil {
		return call.session.Serve(c, &c.out)
	}
	err := c.attempt(tx, q.cmd, call.keyed, &c.walker, &c.out)
	if err == engine.ErrEmpty {
		call.keyed.Wait().Null(&c.out)
		return nil
	}
	return err
}
