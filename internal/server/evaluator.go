package server

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/arg"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/engine/runner"
	"github.com/residedb/reside/internal/lua"
	"github.com/residedb/reside/internal/wire"
)

// job is a script or a function that a client runs.
type job struct {
	script   *lua.Script
	function *function // nil for a script
	readOnly bool      // the command may only read
	keys     []engine.Key
	args     [][]byte
}

// evaluator runs scripts, one at a time. It is the lua.Host, on whose commands they call, and the
// context that ends them.
//
//	script ▸ redis.call ▸ Do ▸ row, in the transaction of the script ▸ reply ▸ script
//
// A script is one transaction on the keys that it declares. If it calls for another one which cannot be
// had at once, all is undone, and it runs again with that one as well.
type evaluator struct {
	context.Context // the server's
	in              *lua.Interp
	loaded          *lua.Library // whose functions it runs, nil for scripts
	size            int64        // its part of the library's memory
	live            int64        // its part of the memory of running scripts
	c               *conn
	tx              *engine.Tx
	walker          arg.Walker // of the commands that are called
	out             wire.Writer
	result          *wire.Writer
	keys            [][]byte

	job
	refused error // why it may not write, nil if it may
	full    bool  // memory is used up
	wrote   bool  // it has called a command that writes: from then on it is not left half done for want of memory
	over    error // why it ends before its end
	slot    int   // to which it has to keep, in a cluster

	begun time.Time // when it was first seen to take long
	long  bool      // other clients get BUSY
	words [][]byte  // how it was called, then

	lingering *engine.Lingering // nil until it has run for lingerAfter
	afterSlow bool              // the last command may have taken long, which the interpreter cannot know
	running   bool              // the interpreter has not returned
}

// Errors of commands that scripts call, with Redis's texts.
var (
	errCalledUnknown = arg.Errf("Unknown Redis command called from script")
	errCalledArity   = arg.Errf("Wrong number of args calling Redis command from script")
	errCalledNever   = arg.Errf("This Redis command is not allowed from script")
	errCalledWrites  = arg.Errf("Write commands are not allowed from read-only scripts.")
	errCalledStale   = arg.Errf("Can not execute the command on a stale replica")
	errCalledReply   = arg.Error{Code: "OOM", Text: "script rolled back: the reply of a command exceeds script-memory-limit", Kind: engine.ErrNoMemory}
	errScriptWrites  = arg.Errf("Can not execute a script with write flag using *_ro command.")
	errScriptReplica = arg.Error{Code: "READONLY", Text: "Can not run script with write flag on readonly replica.", Kind: engine.ErrReplica}
	errScriptMemory  = arg.Error{Code: "OOM", Text: "allow-oom flag is not set on the script, can not run it when used memory > 'maxmemory'", Kind: engine.ErrNoMemory}
)

// runScript runs a script and writes its result, in the client's transaction while EXEC runs.
func (c *conn) runScript(j job) error {
	e, err := c.srv.scripts.take(c, j)
	if err != nil {
		return err
	}
	defer c.srv.scripts.give(e)
	if err := e.admit(); err != nil {
		return err
	}
	if c.tx != nil {
		return e.attempt(c.tx)
	}
	mark := c.out.Len()
	m, err := c.transact(runner.Undo, j.keys, func(tx *engine.Tx) error {
		c.out.Truncate(mark)
		c.bind(tx)
		defer c.unbind()
		return c.unlessAborted(tx, e.attempt(tx))
	})
	if err == runner.ErrParked {
		return c.aborting
	}
	c.owe(m)
	c.trim()
	return err
}

// unlessAborted returns err, the result of a script or EXEC. But if c.aborting is set or the reply is too
// large, it rolls the transaction back and returns runner.ErrParked; c.aborting is then the reason.
func (c *conn) unlessAborted(tx *engine.Tx, err error) error {
	if err == engine.ErrRestart {
		return err
	}
	if c.out.Overflowed() {
		c.aborting = c.errReplySize() // dropReply follows
	} else if c.aborting != nil {
		c.out.Truncate(c.mark)
	}
	if c.aborting == nil {
		return err
	}
	c.owe(tx.Rollback())
	return runner.ErrParked
}

// backTo ends what SELECT has done in a script.
func (c *conn) backTo(db int) {
	if c.db != db {
		c.update(func() { c.db = db })
	}
}

// admit makes the checks that come before a script runs. One that has not declared its flags is
// refused when it calls for what cannot be done.
func (e *evaluator) admit() error {
	if e.stale() && !e.flagged(lua.AllowStale) {
		return errStale
	}
	if e.c.tx == nil {
		e.c.foresee(!e.flagged(lua.NoWrites))
	}
	e.refused, e.full = e.c.refused, e.c.full
	if e.c.srv.node != nil {
		if err := e.admitInCluster(); err != nil {
			return err
		}
	}
	if !e.declared() || e.flagged(lua.NoWrites) {
		return nil
	}
	switch {
	case e.readOnly:
		return errScriptWrites
	case e.refused == engine.ErrReplica:
		return errScriptReplica
	case e.refused != nil:
		return e.refused
	case e.full && !e.flagged(lua.AllowOOM):
		return errScriptMemory
	}
	return nil
}

// stale reports whether the script is that of a client, whom a replica without its primary is not to serve.
func (e *evaluator) stale() bool { return e.c.srv.relay.Stale() && e.c.in != nil }

// declared reports whether the flags say all that is done.
func (e *evaluator) declared() bool { return e.function != nil || e.script.Shebang }

func (e *evaluator) flagged(f lua.Flags) bool {
	if e.function != nil {
		return e.function.Flags&f != 0
	}
	return e.script.Flags&f != 0
}

// foresee finds out what the client's scripts may not do. It makes room, for which the keys of a transaction
// would be in the way.
func (c *conn) foresee(writes bool) {
	if c.refused, c.full = nil, false; c.srv.eng.Unhindered() {
		return
	}
	if !writes {
		c.full = c.srv.eng.MakeRoom() != nil
		return
	}
	c.keyWait = keyWait{Context: c.srv.life, c: c}
	if c.awaitRoom(&c.keyWait); c.refused == nil {
		c.refused = c.mayWrite()
	}
}

// awaitRoom makes room for a script that may write. It sets c.full if nothing can be evicted,
// and c.refused if ctx ends while it waits for another transaction.
func (c *conn) awaitRoom(ctx context.Context) {
	err := c.srv.eng.AwaitRoom(ctx)
	if c.full = err == engine.ErrNoMemory; !c.full {
		c.refused = err
	}
}

// mayWrite waits until a client may write, or says why it may not.
func (c *conn) mayWrite() error {
	if c.srv.eng.MustWaitToWrite() {
		c.line.HandOver()
	}
	return c.srv.eng.Admit(c.srv.life)
}

// attempt runs the script once. Its error is engine.ErrRestart if it has to run again.
func (e *evaluator) attempt(tx *engine.Tx) error {
	e.tx, e.over, e.wrote, e.slot = tx, nil, false, e.c.routing.slot
	db := e.c.db
	err := e.run()
	e.c.backTo(db)
	if e.over == engine.ErrRestart {
		return e.over
	}
	if e.over != errKilled {
		e.c.aborting = cmp.Or(e.c.aborting, e.over)
	}
	if err == errReplaced || err == nil {
		return err
	}
	return scriptError(err)
}

func (e *evaluator) run() error {
	defer func() {
		if e.lingering != nil {
			e.lingering.End()
			e.lingering = nil
		}
	}()
	e.running = true
	err := e.interpret()
	e.running = false
	return err
}

func (e *evaluator) interpret() error {
	keys := e.bytes(e.job.keys)
	f := e.function
	if f == nil {
		return e.in.Run(e, e, e.script, keys, e.args, e.result)
	}
	if e.c.srv.eng.Libraries().Find(f.library.Name) != f.library.Library {
		return errReplaced
	}
	return e.in.Call(e, e, e.loaded.Functions[f.index], keys, e.args, e.result)
}

// bytes are the names of keys.
func (e *evaluator) bytes(keys []engine.Key) [][]byte {
	e.keys = e.keys[:0]
	for _, k := range keys {
		e.keys = append(e.keys, k.B)
	}
	return e.keys
}

// Do runs a command that the script has called.
func (e *evaluator) Do(argv [][]byte, proto int) (answer []byte) {
	if e.afterSlow && e.Err() != nil {
		return nil
	}
	if e.lingering != nil {
		e.lingering.Enter()
		defer e.lingering.Leave()
	}
	if g := e.c.guest; g != nil {
		return g.called(e, argv, proto)
	}
	return e.do(argv, proto)
}

func (e *evaluator) do(argv [][]byte, proto int) (answer []byte) {
	e.out.Reset()
	e.out.Proto = proto
	cmd, err := e.call(argv)
	e.afterSlow = cmd != nil && !cmd.Meta().Flags.Has(command.Fast)
	switch {
	case err == engine.ErrRestart || err == errKilled:
		e.over = err
	case e.out.Overflowed():
		e.over = errCalledReply
	default:
		e.over = cmp.Or(e.over, e.c.checkGrowth(e.tx))
	}
	if e.over != nil {
		return nil
	}
	if err != nil {
		e.out.Buf = e.out.Buf[:0]
		text := command.ErrorText(err)
		e.c.failed = err
		e.c.srv.stats.fail(text)
		if cmd != nil {
			e.c.srv.stats.commands[cmd.ID].failed.Add(1)
		}
		e.out.Error(text)
	}
	return e.out.Buf
}

// replyRoom limits the reply of a command that the script calls.
func (e *evaluator) replyRoom() int { return int(e.c.srv.eng.ScriptMemory()) }

func (e *evaluator) call(argv [][]byte) (*command.Named, error) {
	c := e.c
	cmd, n := c.srv.table.FindCalled(argv)
	if cmd == nil {
		return nil, errCalledUnknown
	}
	if !cmd.Spec.Fits(len(argv)) {
		return nil, errCalledArity
	}
	if err := e.mayCall(cmd.Meta().Flags); err != nil {
		return nil, err
	}
	e.tell(cmd, argv)
	if c.srv.node != nil {
		if err := e.route(cmd, argv); err != nil {
			return nil, err
		}
	}
	call := c.call(cmd)
	if err := call.Decode(&e.walker, argv[n:], c.db); err != nil {
		return cmd, err
	}
	c.tally.begin(cmd.ID)
	defer c.tally.count(cmd.ID)
	if s, ok := call.(command.SessionCall[*conn]); ok {
		return cmd, s.Serve(c, &e.out)
	}
	keyed := call.(command.Keyed)
	err := c.attempt(e.tx, cmd, keyed, &e.walker, &e.out)
	if err == engine.ErrEmpty {
		keyed.Wait().Null(&e.out)
		err = nil
	}
	return cmd, err
}

// mayCall says why a script may not call a command with such flags.
func (e *evaluator) mayCall(f command.Flags) error {
	switch writes := f.Has(command.Write); {
	case f.Has(command.NoScript):
		return errCalledNever
	case e.c.inDraft && f.Has(command.WholeStore):
		return command.ErrFar
	case e.stale() && !f.Has(command.Stale):
		return errCalledStale
	case f.Has(command.Write|command.MayReplicate) && (e.readOnly || e.flagged(lua.NoWrites)):
		return errCalledWrites
	case writes && e.refused != nil:
		return e.refused
	case e.full && !e.wrote && f.Has(command.DenyOOM) && !e.flagged(lua.AllowOOM):
		return engine.ErrNoMemory
	case writes && !e.c.running.write():
		return errKilled
	case writes:
		e.wrote = true
	}
	return nil
}

// Allowed is redis.acl_check_cmd.
func (e *evaluator) Allowed(argv [][]byte) (allowed, known bool) {
	cmd, _ := e.c.srv.table.FindCalled(argv)
	return cmd != nil, cmd != nil
}

// Log tells the store's logger.
func (e *evaluator) Log(level int, text string) {
	levels := [...]slog.Level{lua.LogDebug: slog.LevelDebug, lua.LogVerbose: slog.LevelDebug, lua.LogNotice: slog.LevelInfo, lua.LogWarning: slog.LevelWarn}
	e.c.srv.eng.Log().Script(levels[level], text)
}

var errKilled = errors.New("killed by a client")

// lingerAfter is how long a script keeps plain locks. Calls that wait for those cannot give up.
const lingerAfter = time.Millisecond

// Err returns why the script has to end, or nil. The interpreter calls it regularly, so it also detects slow scripts.
func (e *evaluator) Err() error {
	if e.over != nil {
		return e.over
	}
	switch {
	case e.c.running.has(isKilled):
		e.over = errKilled
	case e.begun.IsZero():
		e.begun = time.Now()
	case e.long && e.c.srv.eng.Closed(): // closing the store must not wait for ever
		e.over = e.c.srv.eng.Err()
	default:
		e.noteDuration(time.Since(e.begun))
		e.shareMemory()
	}
	if e.over == nil {
		e.over = e.Context.Err()
	}
	return e.over
}

// noteDuration lets other callers give up, and later makes other clients get a BUSY error.
func (e *evaluator) noteDuration(d time.Duration) {
	if d >= lingerAfter && e.lingering == nil {
		e.lingering = e.tx.Linger()
	}
	if !e.long && d.Milliseconds() > e.c.srv.settings.Load().busyAfter {
		e.c.srv.scripts.isSlow(e)
	}
}
