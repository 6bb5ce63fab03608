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
	"github.com/residedb/reside/internal/wire"
)

// Errors about connections, with Redis's texts.
var (
	errNoAuth       = arg.Error{Code: "NOAUTH", Text: "Authentication required."}
	errDisconnected = errors.New("the client has left")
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
	if err == nil {
		if id := int32(cmd.ID) + 1; c.cmd.Load() != id {
			c.cmd.Store(id)
		}
		err = c.admit(cmd, argv)
	}
	var cut Cut
	if c.srv.opt.Hook != nil {
		cut, err = c.callHook(cmd, argv, err)
	}
	switch {
	case cut == CutBefore || err == errDisconnected:
		c.quit = true
	case cmd == nil && fromBrowser(argv[0]):
		c.abortConn()
	case err != nil:
		c.reject(cmd, err)
	case c.multi != nil && !cmd.Meta().Flags.Has(command.Immediate):
		c.enqueue(cmd, rest)
	default:
		c.counter.begin(cmd.ID)
		if c.subs != nil {
			c.pushes.held.Store(heldFirst) // what it publishes to itself follows its reply
		}
		if err := c.run(cmd, rest); c.out.Overflowed() {
			c.dropReply()
		} else if err != nil {
			c.fail(cmd, err)
		}
		c.counter.count(cmd.ID)
	}
	if c.mute != repliesOn {
		c.mute.apply(&c.out, c.mark)
		c.srv.messages.sendAsync(c.srv) // no reply takes them along
	}
	if cut > CutBefore {
		c.truncateReply(cut)
	}
	c.endCaching(cmd)
	if c.srv.node != nil {
		c.endRouting(cmd)
	}
}

// fromBrowser reports whether the word begins a line of HTTP: a web page that sends
// commands in the body of a request must not get that far.
func fromBrowser(word []byte) bool {
	w := lower(word[:min(len(word), 6)])
	return w == "post" || w == "host:"
}

// admit makes the checks that come before a command is run or queued, in Redis's
// order.
func (c *conn) admit(cmd *command.Named, argv [][]byte) error {
	flags := cmd.Meta().Flags
	switch {
	case flags.Has(command.Protected) && !c.srv.opt.Debug:
		return errDebugOff
	case !c.authenticated() && !flags.Has(command.NoAuth):
		return errNoAuth
	case c.replica != nil: // nothing holds it up, and nothing may get into its stream
		return orElse(cmd.Meta().Name == "replconf", nil, errFromReplica)
	case c.multi != nil && flags.Has(command.NoMulti):
		return errNoMulti
	case c.srv.node != nil:
		if err := c.route(cmd, argv); err != nil {
			return err
		}
	}
	if c.srv.scripts.Busy() && !flags.Has(command.AllowBusy) {
		if err := c.srv.scripts.BusyErr(); err != nil {
			return err
		}
	}
	err := c.mayStart(cmd)
	if err == nil && c.inSubscribeMode() && !flags.Has(command.AllowSubscribed) {
		return arg.Errf("Can't execute '%s': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET are allowed in this context", cmd.Meta().Name)
	}
	if err == nil && c.srv.pause.on.Load() {
		if !c.srv.pause.wait(c, flags) {
			return errDisconnected
		}
		err = c.mayStart(cmd) // much may have happened
	}
	return err
}

// mayStart asks the runner whether the command can be run, or queued. For one that writes
// that may mean to wait for the disk. PING tells, too, that writes are refused.
func (c *conn) mayStart(cmd *command.Named) error {
	if c.srv.eng.Unrestricted() {
		return nil
	}
	needs := c.needs(cmd)
	if needs.Has(runner.Writes) && c.srv.eng.MustWaitToWrite() {
		c.sock.HandOver()
	}
	err := runner.Admit(c.srv.ctx, c.srv.eng, needs)
	switch {
	case err == engine.ErrClosed && needs == 0:
		return nil // it is about the connection, or refused when it is run
	case err == engine.ErrInconsistent && needs&^runner.AllKeys == 0 && cmd.ID != c.srv.pingID:
		return nil // the same, but INFO still answers, and PING fails so that sentinels notice
	case err == engine.ErrBehind && !c.usesData(cmd):
		return nil
	case err == nil && c.srv.repl.Stale() && c.needsFreshData(cmd):
		return scripting.ErrStale
	case err == nil && cmd.ID == c.srv.pingID:
		return c.srv.eng.DiskError()
	}
	return err
}

// usesData reports whether the data-loss guard refuses a command. It refuses PING too, so that sentinels fail over.
func (c *conn) usesData(cmd *command.Named) bool {
	flags := cmd.Meta().Flags
	if c.multi != nil && flags.Has(command.RunsQueue) {
		return c.multi.flags.Has(command.Write | command.ReadOnly | command.RunsScript)
	}
	return cmd.ID == c.srv.pingID || flags.Has(command.RunsScript) || !flags.Has(command.Stale|command.Admin)
}

// needsFreshData reports whether replica-serve-stale-data applies to a command. For EXEC it depends on the queue.
func (c *conn) needsFreshData(cmd *command.Named) bool {
	flags := cmd.Meta().Flags
	return !flags.Has(command.Stale) || flags.Has(command.RunsQueue) && c.multi != nil && c.multi.fresh
}

// needs is what the command needs to start: EXEC what was queued does, and the queue itself
// takes memory.
func (c *conn) needs(cmd *command.Named) runner.Needs {
	flags := cmd.Meta().Flags
	switch {
	case c.multi == nil:
		return cmd.Needs
	case flags.Has(command.RunsQueue):
		return c.multi.flags.Needs()
	case !flags.Has(command.Immediate):
		return cmd.Needs | runner.Grows
	}
	return cmd.Needs &^ runner.Grows
}

// reject answers a command that is not run. It spoils a transaction.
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

// abortedBy is what EXEC answers when it is not run. A client is sent to another node
// of a cluster as by any command.
func abortedBy(err error) error {
	text := command.ErrorText(err)
	if code, _, _ := strings.Cut(text, " "); isClusterError(code) {
		return err
	}
	return arg.Error{Code: "EXECABORT", Text: "Transaction discarded because of: " + strings.TrimPrefix(text, "ERR ")}
}

// fail answers a command that was run and failed.
func (c *conn) fail(cmd *command.Named, err error) {
	c.srv.stats.commands[cmd.ID].failed.Add(1)
	c.writeError(err)
}

func (c *conn) writeError(err error) {
	if err == context.Canceled { // the server is closed
		c.quit = true
		return
	}
	text := command.ErrorText(err)
	c.srv.stats.fail(text)
	c.out.Error(text)
}

// call is the connection's place for the arguments of a command.
func (c *conn) call(cmd *command.Named) command.Call {
	return c.calls.get(cmd)
}

// run runs a command outside a transaction.
func (c *conn) run(cmd *command.Named, argv [][]byte) error {
	call := c.call(cmd)
	if err := call.Decode(&c.walker, argv, c.db); err != nil {
		return err
	}
	if s, ok := call.(command.SessionCall[*conn]); ok {
		return s.Serve(c, &c.out)
	}
	keyed := call.(command.Keyed)
	if c.tracker == nil && c.guest == nil {
		if m, ok := keyed.RunFast(c.srv.ctx, c.srv.eng, c.accessTime(cmd.Meta().Flags), &c.out); ok {
			c.addCommitPoint(m)
			if cmd.Meta().Flags.Has(command.PubSub) {
				c.lastPublished = c.srv.messages.last.Load()
			}
			return nil
		}
	}
	var parked *parking
	m, err := c.transact(cmd.Needs, c.walker.Keys, func(tx *engine.Tx) error {
		err := c.attempt(tx, cmd, keyed, &c.walker, &c.out)
		c.unchanged = c.out.Overflowed() && tx.Changes() == 0
		if err == engine.ErrEmpty {
			parked, err = c.park(tx, cmd, argv)
		}
		return err
	})
	if err == runner.ErrParked {
		return c.block(parked)
	}
	c.addCommitPoint(m)
	c.trimTracked()
	return err
}

// transact runs work in a transaction of the client's.
func (c *conn) transact(n runner.Needs, keys []engine.Key, work runner.Work) (engine.CommitPoint, error) {
	c.keyWait = keyWait{Context: c.srv.ctx, c: c}
	return runner.Run(&c.keyWait, c.srv.eng, n, keys, work)
}

// attempt runs a command in a transaction that may have to begin again. The walker has its keys.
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

// prepareTx says who works, and when the keys that the transaction finds were used:
// the batch's time, or not at all for a client that is not to leave traces.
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

// withAllKeys runs f in a transaction that holds the whole store: the client's own
// while EXEC runs.
func (c *conn) withAllKeys(f func(tx *engine.Tx)) error {
	if c.tx != nil {
		f(c.tx)
		return nil
	}
	m, err := c.transact(runner.AllKeys, nil, func(tx *engine.Tx) error {
		f(tx)
		return nil
	})
	c.addCommitPoint(m)
	return err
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

// statistics returns the source of INFO and ROLE. Outside EXEC it waits for no script and no Update.
func (c *conn) statistics() (statistics, error) {
	switch {
	case c.tx != nil:
		return c.tx, c.tx.NeedAll()
	case c.srv.eng.Err() == engine.ErrClosed:
		return nil, engine.ErrClosed
	}
	return c.srv.eng, nil
}

// replyMode is what CLIENT REPLY asked for.
type replyMode uint8

const (
	repliesOn replyMode = iota
	skipNext            // the reply of CLIENT REPLY SKIP itself is left out
	skipThis            // and that of the command after it
	skipEvery           // CLIENT REPLY OFF
)

// apply drops what was written since mark if the client does not want it.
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

// find looks the command up and checks the number of its arguments; rest are the
// words behind its name. With a wrong number it returns the command and an error.
func (c *conn) find(argv [][]byte) (cmd *command.Named, rest [][]byte, err error) {
	n := 1
	if cmd = c.last; cmd == nil || !cmd.Is(argv[0]) {
		cmd, n = c.srv.table.FindCalled(argv)
		switch {
		case cmd == nil && n == 1:
			return nil, nil, unknownCommand(argv)
		case cmd == nil:
			return nil, nil, arg.Errf("unknown subcommand '%s'. Try %s HELP.", arg.CString(argv[1], 128), strings.ToUpper(string(argv[0])))
		case cmd.Subs == nil && n == 1:
			c.last = cmd
		}
	}
	if !cmd.Spec.CheckArity(len(argv)) {
		return cmd, nil, arg.ErrArity(cmd.Meta().Name)
	}
	return cmd, argv[n:], nil
}

// unknownCommand names the command and the beginning of its arguments.
func unknownCommand(argv [][]byte) error {
	var args []byte
	for _, a := range argv[1:] {
		if len(args) >= 128 {
			break
		}
		args = append(args, '\'')
		args = append(args, arg.CString(a, 128-len(args)+1)...)
		args = append(args, "' "...)
	}
	return arg.Errf("unknown command '%s', with args beginning with: %s", arg.CString(argv[0], 128), args)
}

// calls are where a client's arguments are decoded to: a place for each command that it has used,
// made at the first time. Most clients use few.
type calls struct {
	index []uint16 // in made, counted from 1, by the command's ID
	made  []command.Call
}

func (c *calls) get(cmd *command.Named) command.Call {
	if i := c.index[cmd.ID]; i > 0 {
		return c.made[i-1]
	}
	call := cmd.NewCall()
	c.made = append(c.made, call)
	c.index[cmd.ID] = uint16(len(c.made))
	return call
}

// reset gives the memory of the arguments back.
func (c *calls) reset() {
	clear(c.index)
	c.made = nil
}
