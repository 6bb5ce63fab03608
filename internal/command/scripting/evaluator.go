package scripting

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

// An Evaluator runs one job at a time. It is both the interpreter's lua.Host and the context that aborts it.
//
// A script is one transaction on the keys that it declares. If it uses another key that cannot be locked
// immediately, the transaction is rolled back and the script runs again with that key locked too.
type Evaluator struct {
	context.Context // the server's or the Caller's

	// Interceptor, if not nil, answers the commands that the script calls. Release clears it.
	Interceptor Interceptor

	in            *lua.Interp
	loaded        *lua.Library // the library that the interpreter has loaded; nil for scripts
	libraryMemory int64        // this evaluator's share of Library.memory
	liveMemory    int64        // this evaluator's share of Runtime.memory
	rt            *Runtime
	client        *Client
	session       Session
	tx            *engine.Tx
	walker        arg.Walker  // decodes the arguments of called commands
	out           wire.Writer // the reply of the called command
	result        *wire.Writer
	keys          [][]byte

	job      Job
	writeErr error // the reason why the script may not write, or nil
	oom      bool  // maxmemory was reached before the script started
	wrote    bool  // the script has called a write command, so oom no longer stops it halfway
	abortErr error // the reason why the script must stop early, or nil

	start          time.Time      // when the interpreter first called Err
	nextYieldCheck time.Duration  // the time since start before which checkDuration does not look for waiters
	lateChecks     int            // calls of Err since the shard's engine was closed
	busyOn         *engine.Engine // the script's engine once other clients get a BUSY error, and otherwise nil
	commandLine    [][]byte       // the command line of a busy function, for FUNCTION STATS

	longTx    *engine.LongTx // nil until the script has run for longTxThreshold
	afterSlow bool           // the last command may have been slow, which the interpreter cannot know
	running   bool           // the interpreter has not returned
}

// An Interceptor answers the commands that a script calls, in place of the evaluator.
type Interceptor interface {
	// Intercept returns the reply to a command. It may call e.Execute, and must return nil if e.Aborted.
	Intercept(e *Evaluator, argv [][]byte, proto int) []byte
}

// Errors with Redis's texts.
var (
	// ErrStale is returned by a replica that has lost its primary and must not serve stale data.
	ErrStale = arg.Error{Code: "MASTERDOWN", Text: "Link with MASTER is down and replica-serve-stale-data is set to 'no'."}
	// ErrNotForScripts is the error for a call of a command that has the flag command.NoScript.
	ErrNotForScripts = arg.Errf("This Redis command is not allowed from script")

	errCalledUnknown = arg.Errf("Unknown Redis command called from script")
	errCalledArity   = arg.Errf("Wrong number of args calling Redis command from script")
	errCalledWrites  = arg.Errf("Write commands are not allowed from read-only scripts.")
	errCalledStale   = arg.Errf("Can not execute the command on a stale replica")
	errCalledReply   = arg.Error{Code: "OOM", Text: "script rolled back: the reply of a command exceeds script-memory-limit", Kind: engine.ErrOversized}
	errScriptWrites  = arg.Errf("Can not execute a script with write flag using *_ro command.")
	errScriptReplica = arg.Error{Code: "READONLY", Text: "Can not run script with write flag on readonly replica.", Kind: engine.ErrReplica}
	errScriptMemory  = arg.Error{Code: "OOM", Text: "allow-oom flag is not set on the script, can not run it when used memory > 'maxmemory'", Kind: engine.ErrNoMemory}

	errCheckedUnknown = errors.New("Invalid command passed to redis.acl_check_cmd()")
	errCheckedArity   = errors.New("Wrong number of args for redis.acl_check_cmd()")
)

// ErrReplaced is returned by Run if the function's library was replaced or deleted after the function was looked up.
var ErrReplaced = errors.New("function was not run: its library was replaced or deleted after the function was looked up")

// ErrStopped is the error of a busy script whose shard has lost its leader. The script must not be retried, because it
// would block the next leader too.
var ErrStopped = arg.Errf("Script was stopped and rolled back: it exceeded busy-reply-threshold, and its shard lost its leader")

var errYielded = arg.Errf("Script was stopped and rolled back: it exceeded busy-reply-threshold, and the program that " +
	"embeds the server needs its keys")

var errKilled = errors.New("script was killed by a client")

// Admit returns an error if the script may not start, for example because it may write and the store is a replica
// or out of memory. Whether a script may write is known in advance only if it declares its flags, as functions and
// scripts with a shebang line do. Admit skips the write checks for other scripts, which instead fail when they call
// a command that is not allowed.
func (e *Evaluator) Admit() error {
	if e.session.Stale() && !e.HasFlag(lua.AllowStale) {
		return ErrStale
	}
	replica, err := e.session.Admit(e)
	if err != nil {
		return err
	}
	e.writeErr = e.client.WriteErr
	e.oom = e.client.OOM
	if replica {
		e.writeErr = engine.ErrReplica
	}
	if !e.DeclaresFlags() || e.HasFlag(lua.NoWrites) {
		return nil
	}
	switch {
	case e.job.ReadOnly:
		return errScriptWrites
	case e.writeErr == engine.ErrReplica:
		return errScriptReplica
	case e.writeErr != nil && (!engine.OnlyGrowth(e.writeErr) || !e.HasFlag(lua.AllowOOM)):
		return e.writeErr
	case e.oom && !e.HasFlag(lua.AllowOOM):
		return errScriptMemory
	}
	return nil
}

// DeclaresFlags reports whether the code being run declares its flags, which is true of a function and of a script
// with a shebang line.
func (e *Evaluator) DeclaresFlags() bool { return e.job.Function != nil || e.job.Script.Shebang }

// HasFlag reports whether the script or function declares f.
func (e *Evaluator) HasFlag(f lua.Flags) bool {
	if e.job.Function != nil {
		return e.job.Function.Flags&f != 0
	}
	return e.job.Script.Flags&f != 0
}

// ReadOnly reports whether the script or function may not write, because it was invoked by a command such as
// EVAL_RO or declares the no-writes flag.
func (e *Evaluator) ReadOnly() bool { return e.job.ReadOnly || e.HasFlag(lua.NoWrites) }

// Needs returns the requirements of the script's transaction.
func (e *Evaluator) Needs() runner.Needs { return scriptNeeds(e.ReadOnly()) }

func scriptNeeds(readOnly bool) runner.Needs {
	if readOnly {
		return runner.Undo | runner.NoWrites
	}
	return runner.Undo
}

// Keys returns the KEYS of the running script.
func (e *Evaluator) Keys() [][]byte { return e.keys }

// Line returns the line that the script is executing, or 0 if it is unknown.
func (e *Evaluator) Line() int { return e.in.Line() }

// Aborted reports whether the script must stop early.
func (e *Evaluator) Aborted() bool { return e.abortErr != nil }

// RollbackErr returns the reason why the transaction of the last Run must be rolled back, or nil.
// A killed script has not written, so it needs no rollback.
func (e *Evaluator) RollbackErr() error {
	if e.abortErr == engine.ErrRestart || e.abortErr == errKilled {
		return nil
	}
	return e.abortErr
}

// Run runs the script once in tx. It returns engine.ErrRestart if the script must run again with more locks.
func (e *Evaluator) Run(tx *engine.Tx) error {
	tx.FreezeClock()
	e.tx = tx
	e.abortErr = nil
	e.wrote = false
	defer e.endLongTx()
	e.running = true
	err := e.interpret()
	e.running = false
	if e.abortErr == engine.ErrRestart {
		return e.abortErr
	}
	if err == nil || err == ErrReplaced {
		return err
	}
	return replyError(err)
}

func (e *Evaluator) endLongTx() {
	if e.longTx != nil {
		e.longTx.End()
		e.longTx = nil
	}
}

func (e *Evaluator) interpret() error {
	e.keys = e.keys[:0]
	for _, k := range e.job.Keys {
		e.keys = append(e.keys, k.B)
	}
	f := e.job.Function
	if f == nil {
		return e.in.Run(e, e, e.job.Script, e.keys, e.job.Args, e.result)
	}
	if e.tx.Libraries().Find(f.library.Name) != f.library.Library {
		return ErrReplaced
	}
	return e.in.Call(e, e, e.loaded.Functions[f.index], e.keys, e.job.Args, e.result)
}

// Do implements redis.call. It returns the reply, or nil if the script must stop.
func (e *Evaluator) Do(argv [][]byte, proto int) []byte {
	if e.afterSlow && e.Err() != nil {
		return nil
	}
	if e.longTx != nil {
		e.longTx.Enter(e.onlyKey(argv))
		defer e.longTx.Leave()
	}
	if e.Interceptor != nil {
		return e.Interceptor.Intercept(e, argv, proto)
	}
	return e.Execute(argv, proto)
}

// onlyKey returns the key of the command in argv if it can use no other key, and otherwise nil.
func (e *Evaluator) onlyKey(argv [][]byte) []byte {
	cmd, _ := e.table().FindCalled(argv)
	if e.Interceptor != nil || cmd == nil || len(cmd.Spec.Keys) != 1 {
		return nil
	}
	if k := &cmd.Spec.Keys[0]; k.Plain() && k.End() == k.Begin && k.Begin < len(argv) {
		return argv[k.Begin]
	}
	return nil
}

// Execute runs a command in the script's transaction. Unlike Do, it does not offer the command to the Interceptor
// hook. It returns the reply, which is valid until the next call, or nil if the script must stop.
func (e *Evaluator) Execute(argv [][]byte, proto int) []byte {
	e.out.Reset()
	e.out.Proto = proto
	cmd, ran, err := e.call(argv)
	e.tx.EndRead() // the next command may use the transaction without a lookup
	e.afterSlow = ran && !cmd.Meta().Flags.Has(command.Fast)
	switch {
	case err == engine.ErrRestart || err == errKilled:
		e.abortErr = err
	case e.out.Overflowed():
		e.abortErr = errCalledReply
	default:
		e.abortErr = cmp.Or(e.abortErr, e.session.CheckGrowth(e.tx))
	}
	if e.abortErr != nil {
		return nil
	}
	if err != nil {
		e.out.Buf = e.out.Buf[:0]
		text := command.ErrorText(arg.AsTyped(err, argv))
		e.client.lastErr = err
		e.session.CountError(cmd, ran, text)
		e.out.Error(text)
	}
	return e.out.Buf
}

func (e *Evaluator) table() *command.Table { return cmp.Or(e.client.Table, e.rt.table) }

// replyLimit returns the maximum size of a called command's reply.
func (e *Evaluator) replyLimit() int { return int(e.rt.eng.ScriptMemory()) }

// call runs the command in argv for the script. cmd is nil if the command is unknown. ran is false if it was
// rejected, for example because it is not allowed in scripts.
func (e *Evaluator) call(argv [][]byte) (cmd *command.Named, ran bool, err error) {
	cmd, _ = e.table().FindCalled(argv)
	if cmd == nil {
		return nil, false, errCalledUnknown
	}
	if !cmd.Spec.CheckArity(len(argv)) {
		return cmd, false, errCalledArity
	}
	if err := e.session.Authorize(cmd, argv); err != nil {
		return cmd, false, err
	}
	if err := e.checkCall(cmd.Meta().Flags); err != nil {
		return cmd, false, err
	}
	if err := e.session.BeforeCall(e, cmd, argv); err != nil {
		return cmd, false, err
	}
	return cmd, true, e.session.Call(e.tx, cmd, argv, &e.walker, &e.out)
}

// checkCall returns an error if the script may not call a command with flags f.
func (e *Evaluator) checkCall(f command.Flags) error {
	// A script that has written must be able to finish.
	needsRoom := !e.wrote && f.Has(command.DenyOOM) && !e.HasFlag(lua.AllowOOM)
	switch writes := f.Has(command.Write); {
	case e.client.remote && f.Has(command.WholeStore):
		return command.ErrRemoteUnsupported
	case !f.Has(command.Stale) && e.session.Stale():
		return errCalledStale
	case f.Has(command.Write|command.MayReplicate) && e.ReadOnly():
		return errCalledWrites
	case writes && e.writeErr != nil && (needsRoom || !engine.OnlyGrowth(e.writeErr)):
		return e.writeErr
	case e.oom && needsRoom:
		return engine.ErrNoMemory
	case writes && !e.client.state.beginWrite():
		return errKilled
	case writes:
		e.wrote = true
	}
	return nil
}

// Allowed implements redis.acl_check_cmd.
func (e *Evaluator) Allowed(argv [][]byte) (bool, error) {
	switch cmd, _ := e.table().FindCalled(argv); {
	case cmd == nil:
		return false, errCheckedUnknown
	case !cmd.Spec.CheckArity(len(argv)):
		return false, errCheckedArity
	default:
		return e.session.Allowed(cmd, argv), nil
	}
}

// Log implements redis.log by writing to the store's logger.
func (e *Evaluator) Log(level int, text string) {
	levels := [...]slog.Level{
		lua.LogDebug: slog.LevelDebug, lua.LogVerbose: slog.LevelDebug,
		lua.LogNotice: slog.LevelInfo, lua.LogWarning: slog.LevelWarn,
	}
	e.rt.eng.Log().Script(levels[level], text)
}

// longTxThreshold is how long a script holds ordinary locks before it becomes a long transaction. Waits for
// ordinary locks cannot be canceled.
const longTxThreshold = time.Millisecond

// Err returns the reason why the script must stop, or nil.
// The interpreter calls it regularly, so it also detects slow scripts.
func (e *Evaluator) Err() error {
	if e.abortErr != nil {
		return e.abortErr
	}
	switch {
	case e.client.state.has(isKilled):
		e.abortErr = errKilled
	case e.start.IsZero():
		e.start = time.Now()
		e.nextYieldCheck = 0
	case e.client.Shard != nil && e.client.Shard.eng.Closed(): // the next leader is waiting
		e.abortErr = e.checkClosedShard()
	case e.busyOn != nil && e.rt.eng.Closed(): // closing the store must not wait forever
		e.abortErr = e.rt.eng.Err()
	default:
		e.checkDuration(e.elapsed())
		e.shareMemory()
	}
	if e.abortErr == nil {
		e.abortErr = e.Context.Err()
	}
	return e.abortErr
}

// A script may still finish after its shard's engine was closed, within both of these limits.
const (
	shortScript   = 100 * time.Millisecond // total running time
	maxLateChecks = 1000                   // also applies in virtual time, which stands still while a script runs
)

// checkClosedShard returns the reason why a script must stop after its shard's engine was closed, or nil. A script
// that is neither short nor busy is rolled back and runs again on the next leader, so that a handover does not fail it.
func (e *Evaluator) checkClosedShard() error {
	e.lateChecks++
	switch {
	case e.busyOn != nil:
		return ErrStopped
	case e.lateChecks > maxLateChecks || e.elapsed() > shortScript:
		return engine.ErrNotLeader
	}
	return nil
}

func (e *Evaluator) elapsed() time.Duration { return time.Since(e.start) }

// checkDuration reacts to a script that has been running for d. After longTxThreshold, callers that wait for the
// script's locks become able to cancel their wait. After busy-reply-threshold, the script is marked as busy.
func (e *Evaluator) checkDuration(d time.Duration) {
	if d >= longTxThreshold && e.longTx == nil {
		e.longTx, e.abortErr = e.tx.BeginLong()
		if e.abortErr != nil {
			return
		}
	}
	if e.busyOn == nil && d.Milliseconds() > e.session.BusyThreshold() {
		e.rt.markBusy(e)
	}

	// A cluster node has its own way to stop a script: it gives up the shard's leadership.
	yields := e.rt.Yields && e.client.Shard == nil && e.longTx != nil
	if !yields || d < e.nextYieldCheck || (d-yieldDelay).Milliseconds() <= min(e.session.BusyThreshold(), e.rt.YieldAfter) {
		return
	}
	if e.longTx.HasWaiters() {
		e.abortErr = errYielded
	}

	// The check visits all of the script's keys, so it gets only a tenth of the time.
	e.nextYieldCheck = d + 10*(e.elapsed()-d)
}

// yieldDelay is the time in which the clients that wait for a busy script get their BUSY errors. Only the callers that
// remain after it, which are those of the embedding program, make the script yield.
const yieldDelay = 500 * time.Millisecond

// guaranteedMemory is the smallest limit that shareMemory leaves to a script.
const guaranteedMemory = 64 << 20

// shareMemory makes concurrent scripts share one memory limit: it lowers the limit of e's script by the memory that
// the other running scripts hold. Otherwise a runaway script sent through a connection pool could use the full
// limit once per connection.
func (e *Evaluator) shareMemory() {
	all := e.rt.memory
	if live := int64(e.in.Live()); live != e.liveMemory {
		all.Add(live - e.liveMemory)
		e.liveMemory = live
	}
	if e.liveMemory > 0 {
		limit := e.rt.eng.ScriptMemory()
		e.in.SetMemory(int(max(limit-(all.Load()-e.liveMemory), min(limit, guaranteedMemory))))
	}
}
