package server

import (
	"context"
	"errors"
	"strings"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/arg"
	"github.com/residedb/reside/internal/command/scripting"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/engine/runner"
	"github.com/residedb/reside/internal/persist/backup"
	"github.com/residedb/reside/internal/wire"
)

// Connection errors. Those sent to clients have Redis's texts.
var (
	errNoAuth       = arg.Error{Code: "NOAUTH", Text: "Authentication required."}
	errDisconnected = errors.New("client disconnected")
	errNoMulti      = arg.Errf("Command not allowed inside a transaction")
)

// dispatch runs one command and writes its reply.
func (c *conn) dispatch(argv [][]byte) {
	c.takePushes()
	c.mark = c.out.Len()
	if c.srv.pause.on.Load() {
		argv = cloneArgs(argv)
	}
	cmd, rest, err := c.find(argv)
	if cmd == nil && c.routing.findPrefixed != nil && lower(argv[0]) == "shard" {
		cmd, argv, rest, err = c.routing.findPrefixed(argv)
	}
	if c.sock.InMemory() && !c.beginInMemory(cmd, argv, err) {
		c.postponeDispatch(argv)
		return
	}
	if err == nil {
		if id := int32(cmd.ID) + 1; c.cmd.Load() != id {
			c.cmd.Store(id)
		}
		err = c.admit(cmd, argv)
	}
	switch {
	case err != nil && errors.Is(err, errMove):
		c.postponeDispatch(argv)
	case c.hook != nil && err != errDisconnected:
		c.applyVerdict(c.callHook(cmd, argv, err), cmd, argv, rest, err)
	default:
		c.execute(cmd, argv, rest, CutNever, err)
	}
}

// execute runs or queues a command, or rejects it if err is not nil. cut tells whether, and at which stage of the
// command, to close the connection.
func (c *conn) execute(cmd *command.Named, argv, rest [][]byte, cut Cut, err error) {
	switch {
	case cut == CutBefore || err == errDisconnected:
		c.quit = true
	case cmd == nil && fromBrowser(argv[0]):
		c.abortConn()
	case err != nil:
		c.reject(cmd, err)
	case c.multi != nil && !cmd.Meta().Flags.Has(command.Immediate):
		c.enqueue(cmd, argv)
	case c.canGroup(cmd) && c.in.Buffered() > 0 && c.in.Consumed() <= bigBytes:
		c.counter.begin(cmd.ID)
		c.runAndReply(cmd, argv, rest)
		if c.postponed != nil {
			return
		}
		if c.out.Len() <= maxPending {
			c.counter.count(cmd.ID)
		} else { // a large reply may have taken long
			c.endTimed(cmd, argv, fromClient, c.counter.at)
		}
	default:
		c.runTimed(cmd, argv, rest)
		if c.postponed != nil {
			return
		}
	}
	if c.mute != repliesOn {
		c.mute.apply(&c.out, c.mark)
		c.srv.messages.sendAsync(c.srv) // no reply will trigger sending them
	}
	if cut > CutBefore {
		c.truncateReply(cut)
	}
	if c.tracking.caching {
		c.endCaching(cmd)
	}
	if c.router != nil {
		c.router.end(cmd)
	}
}

// runAndReply runs the command in argv and writes its reply. rest holds the arguments after the command name.
func (c *conn) runAndReply(cmd *command.Named, argv, rest [][]byte) {
	if c.subs != nil {
		c.pushes.held.Store(heldFirst) // messages that the client publishes to itself follow the reply
	}
	var err error
	if c.router == nil {
		err = c.run(cmd, argv, rest)
	} else {
		err = c.router.run(cmd, argv, rest)
	}
	switch {
	case c.sock.Inline() && c.mustRepeat(err):
		c.out.Truncate(c.mark)
		c.unchanged = false
		c.postponed = func() { c.execute(cmd, argv, rest, CutNever, nil) }
	case c.out.Overflowed():
		c.dropReply()
	case err != nil:
		c.fail(cmd, arg.AsTyped(err, argv))
	}
}

// fromBrowser reports whether a command name is the start of an HTTP line. Such connections are closed, so that a
// web page cannot send commands in a request body.
func fromBrowser(word []byte) bool {
	w := lower(word[:min(len(word), 6)])
	return w == "post" || w == "host:"
}

// admit returns an error if the command may not be run or queued. The checks are in the same order as in Redis. It
// waits if clients are paused.
func (c *conn) admit(cmd *command.Named, argv [][]byte) error {
	flags := cmd.Meta().Flags
	switch {
	case flags.Has(command.Protected) && cmd.Meta().Name != "debug":
		return errModulesOff
	case flags.Has(command.Protected) && !c.srv.opt.Debug:
		return errDebugOff
	case (!c.authed || c.guest != nil) && !c.authenticated() && !flags.Has(command.NoAuth):
		return errNoAuth
	case c.replica != nil: // a replica is never delayed, and no reply may enter its stream
		return orElse(cmd.Meta().Name == "replconf", nil, errFromReplica)
	case c.multi != nil && flags.Has(command.NoMulti):
		return errNoMulti
	case c.isMonitor && flags.Has(command.Write|command.ReadOnly|command.MayReplicate|command.RunsScript):
		return errMonitorKeys
	case c.restricted():
		if err := c.authorize(cmd, argv, fromClient); err != nil {
			return err
		}
	}
	var err error
	switch {
	case c.router != nil:
		err = c.router.route(cmd, argv)
	case c.redirectable:
		err = c.redirection(flags)
	}
	if err != nil {
		return err
	}
	if c.srv.scripts.Busy() && !flags.Has(command.AllowBusy) {
		if err := c.srv.scripts.BusyErr(); err != nil {
			return err
		}
	}
	err = c.mayStart(cmd)
	if err == nil && c.inSubscribeMode() && !flags.Has(command.AllowSubscribed) {
		return arg.Errf("Can't execute '%s': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET are allowed in this context", cmd.Meta().Name)
	}
	if err == nil && c.srv.pause.on.Load() && !c.isAdmin() {
		if c.sock.Inline() {
			return errMove
		}
		if !c.srv.pause.wait(c, cmd, argv) {
			return errDisconnected
		}
		// The user and the store may have changed during the pause.
		if err = c.authorize(cmd, argv, fromClient); err == nil {
			err = c.mayStart(cmd)
		}
	}
	return err
}

// mayStart returns an error if the state of the store does not allow cmd to be run or queued. For a write it may
// wait for the disk. As in Redis, PING also fails while a disk error blocks writes. It does so too once another
// store has taken over the backup.
func (c *conn) mayStart(cmd *command.Named) error {
	if c.eng.Unrestricted() {
		return nil
	}
	needs := c.needs(cmd)
	ctx := c.srv.ctx
	switch {
	case c.sock.Inline():
		ctx = c.beginKeyWait(nil)
	case needs.Has(runner.Writes) && c.eng.MustWaitToWrite():
		c.sock.HandOver()
	}
	err := runner.Admit(ctx, c.eng, needs)
	if err == engine.ErrNotSynced {
		err = nil // as in Redis, replica-serve-stale-data decides
	}
	switch {
	case c.lostFork(err):
		return c.router.readmit(cmd)
	case err == engine.ErrClosed && needs == 0 && cmd.ID != c.srv.pingID:
		return nil // the command concerns only the connection, or fails when it runs
	case err == engine.ErrInconsistent && needs&^runner.AllKeys == 0 && cmd.ID != c.srv.pingID:
		return nil // likewise, and INFO still works, but PING fails so that sentinels notice
	case err == engine.ErrBehind && !c.usesData(cmd):
		return nil
	case err == nil && c.srv.repl.Stale() && c.needsFreshData(cmd):
		return scripting.ErrStale
	case err == nil && cmd.ID == c.srv.pingID:
		if err := c.srv.backupStatus().Err; errors.Is(err, backup.ErrConflict) {
			return err
		}
		return c.eng.DiskError()
	}
	return err
}

// usesData reports whether cmd must be rejected with engine.ErrBehind while the store lacks data that it lost in a
// restart and that a replica still has. That is so for commands that read or write data. It is also so for PING, so
// that sentinels consider the server down and fail over.
func (c *conn) usesData(cmd *command.Named) bool {
	flags := cmd.Meta().Flags
	if c.multi != nil && flags.Has(command.RunsQueue) {
		return c.multi.flags.Has(command.Write | command.ReadOnly | command.RunsScript)
	}
	return cmd.ID == c.srv.pingID || flags.Has(command.RunsScript) || !flags.Has(command.Stale|command.Admin)
}

// needsFreshData reports whether a replica with stale data must reject cmd when replica-serve-stale-data is off.
// For EXEC this depends on the queued commands.
func (c *conn) needsFreshData(cmd *command.Named) bool {
	flags := cmd.Meta().Flags
	if !flags.Has(command.Stale) {
		return true
	}
	return flags.Has(command.RunsQueue) && c.multi != nil && c.multi.fresh
}

// needs returns the preconditions for starting cmd, such as permission to write or free memory. EXEC has the
// preconditions of the queued commands.
func (c *conn) needs(cmd *command.Named) runner.Needs {
	if c.multi != nil && cmd.Meta().Flags.Has(command.RunsQueue) {
		return c.multi.flags.Needs() &^ runner.DeletesKeys
	}
	return cmd.Needs
}

// reject writes the error reply for a command that is not run. Inside MULTI it also aborts the transaction.
func (c *conn) reject(cmd *command.Named, err error) {
	if cmd != nil {
		c.srv.stats.commands[cmd.ID].rejected.Add(1)
	}
	switch {
	case cmd != nil && cmd.Meta().Flags.Has(command.RunsQueue):
		c.endMulti()
		err = abortedBy(err)
	case c.multi != nil:
		c.update(func() { c.aborted = true })
	}
	c.writeError(err)
}

// abortedBy returns the EXECABORT error for an EXEC that was rejected with err. Cluster errors, such as
// redirections, are returned unchanged.
func abortedBy(err error) error {
	text := command.ErrorText(err)
	if code, _, _ := strings.Cut(text, " "); isClusterError(code) || code == "REDIRECT" {
		return err
	}
	return arg.Error{Code: "EXECABORT", Text: "Transaction discarded because of: " + strings.TrimPrefix(text, "ERR ")}
}

// fail counts a failed call of cmd and writes its error reply.
func (c *conn) fail(cmd *command.Named, err error) {
	c.srv.stats.commands[cmd.ID].failed.Add(1)
	if c.router != nil && errors.Is(err, scripting.ErrStopped) {
		c.router.notify(eventScriptStopped)
	}
	c.writeError(err)
}

func (c *conn) writeError(err error) {
	if err == context.Canceled { // the server is closed, or the client is gone
		c.quit = true
		return
	}
	text := command.ErrorText(err)
	if !errors.As(err, new(countedError)) {
		c.srv.stats.fail(text)
	}
	c.out.Error(text)
}

// run runs a command outside a transaction.
func (c *conn) run(cmd *command.Named, argv, rest [][]byte) error {
	if c.restricted() {
		if err := c.checkSortPatterns(cmd, argv); err != nil {
			return err
		}
	}
	call := c.calls.get(cmd)
	if err := call.Decode(&c.walker, rest, c.db); err != nil {
		return err
	}
	if call.session != nil {
		return call.session.Serve(c, &c.out)
	}
	if c.tracker == nil && c.guest == nil && !c.noTouch {
		// The server's context only ends waits, which a fast path never has. Background is cheaper to check.
		if m, ok := call.keyed.RunFast(context.Background(), c.eng, c.accessTime(cmd.Meta().Flags), &c.out); ok {
			c.addCommitPoint(m)
			if cmd.Meta().Flags.Has(command.PubSub) {
				c.lastPublished = c.srv.messages.last.Load()
			}
			return nil
		}
	}
	return c.runInTx(cmd, call.keyed, argv)
}

// runInTx runs a decoded command in a new transaction, and blocks the client if the command has to wait for data.
func (c *conn) runInTx(cmd *command.Named, keyed command.Keyed, argv [][]byte) error {
	var parked *parking
	m, err := c.transactCall(keyed, cmd.Needs, c.walker.Keys, func(tx *engine.Tx) error {
		if c.keyWait.waited() && c.restricted() { // the user may have changed during the wait
			if err := c.authorize(cmd, argv, fromClient); err != nil {
				return err
			}
		}
		if c.sock.InMemory() && c.hasLeftBlockingCall(cmd) {
			return context.Canceled
		}
		err := c.attempt(tx, cmd, keyed, &c.walker, &c.out)
		c.unchanged = c.out.Overflowed() && tx.Changes() == 0
		if err == engine.ErrEmpty {
			parked, err = c.park(tx, cmd, argv)
		}
		return err
	})
	switch err {
	case runner.ErrParked:
		return c.block(parked)
	case errUnblockedTimeout:
		c.out.NullArray()
		return nil
	}
	c.addCommitPoint(m)
	c.trimTracked()
	return err
}

// attempt runs a decoded command once in tx, and tracks its keys, which are in w.Keys. It returns engine.ErrRestart
// if the transaction must restart.
func (c *conn) attempt(tx *engine.Tx, cmd *command.Named, call command.Keyed, w *arg.Walker, out *wire.Writer) error {
	flags := cmd.Meta().Flags
	c.prepareTx(tx, flags)
	mark := out.Len()
	err := call.Run(tx, out)
	tx.ResetArena() // the reply is written, and a script may run many more commands
	if c.guest != nil && err == nil && !out.Overflowed() {
		sortReply(cmd.Meta().Name, out.Buf[mark:])
	}
	if err != engine.ErrRestart {
		c.trackKeys(tx, flags, w.Keys)
	}
	return err
}

// prepareTx configures tx for a command of this client. It sets the client's CLIENT TRACKING state, and the access
// time to record for the keys that tx uses. That time is the start of the current batch of commands; under CLIENT
// NO-TOUCH none is recorded.
func (c *conn) prepareTx(tx *engine.Tx, flags command.Flags) {
	tx.SetTracker(c.tracker)
	tx.SetAccessTime(c.accessTime(flags))
}

func (c *conn) accessTime(flags command.Flags) uint32 {
	if c.noTouch && !flags.Has(command.Touches) {
		return 0
	}
	return uint32(c.seen.Load() / 1000)
}

// withAllKeys runs f in a transaction that locks the whole store. During EXEC it uses the client's current
// transaction.
func (c *conn) withAllKeys(f func(tx *engine.Tx)) error { return c.withAllKeysAs(0, f) }

// withAllKeysAs is like withAllKeys for work that has the further requirements n.
func (c *conn) withAllKeysAs(n runner.Needs, f func(tx *engine.Tx)) error {
	if c.tx != nil {
		f(c.tx)
		return nil
	}
	m, err := c.transact(runner.AllKeys|n, nil, func(tx *engine.Tx) error {
		f(tx)
		return nil
	})
	c.addCommitPoint(m)
	return err
}

// withAllLocks is like withAllKeys if f uses no key. It does not wait for scripts or user transactions.
func (c *conn) withAllLocks(f func(tx *engine.Tx)) error {
	if c.tx != nil {
		f(c.tx)
		return nil
	}
	return runner.Locked(c.srv.ctx, c.eng, f)
}

// statistics is implemented by the engine and by a transaction on the whole store.
type statistics interface {
	Now() int64
	Position() int64
	Stats() engine.Stats
	TrackStats() engine.TrackStats
	Keyspace(db int) engine.Keyspace
	Followers() (f engine.Followers, kept bool)
}

// statistics returns the source of the store's statistics for INFO and ROLE. During EXEC this is the client's
// transaction, which must lock all keys. Otherwise it is the engine, which can be read without waiting for running
// scripts or transactions.
func (c *conn) statistics() (statistics, error) {
	switch {
	case c.tx != nil:
		return c.srv.totalStatistics(c.eng, c.tx), c.tx.NeedAll()
	case c.eng.Err() == engine.ErrClosed:
		return nil, engine.ErrClosed
	}
	return c.srv.totalStatistics(c.eng, c.eng), nil
}

// replyMode is the mode set by CLIENT REPLY.
type replyMode uint8

const (
	repliesOn replyMode = iota
	skipNext            // skip the reply of CLIENT REPLY SKIP itself
	skipThis            // skip the reply of the command after it
	skipEvery           // CLIENT REPLY OFF
)

// apply enforces the CLIENT REPLY mode m after a command. If the mode suppresses replies, it drops the command's
// reply, which starts at offset mark of out. It also advances CLIENT REPLY SKIP by one command.
func (m *replyMode) apply(out *wire.Writer, mark int) {
	if *m == repliesOn {
		return
	}
	out.Buf = out.Buf[:mark]
	switch *m {
	case skipNext:
		*m = skipThis
	case skipThis:
		*m = repliesOn
	}
}
