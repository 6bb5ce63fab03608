package server

import (
	"github.com/residedb/reside/internal/acl"
	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/arg"
	"github.com/residedb/reside/internal/command/scripting"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/engine/runner"
	"github.com/residedb/reside/internal/lua"
	"github.com/residedb/reside/internal/wire"
)

// runScript runs a script or function and writes its result. During EXEC it uses the client's transaction.
func (c *conn) runScript(j scripting.Job) error {
	cmd := c.counter.cmd
	mark := c.out.Len()
	err := c.evaluate(j)
	return c.countScriptErrors(cmd, c.out.Buf[min(mark, c.out.Len()):], err)
}

func (c *conn) evaluate(j scripting.Job) error {
	e, err := c.srv.scripts.Acquire(&c.script, (*scriptSession)(c), j, &c.out)
	if err != nil {
		return err
	}
	defer c.srv.scripts.Release(e)
	if c.guest != nil {
		e.Interceptor = (*guestInterceptor)(c.guest)
	}
	if err := e.Admit(); err != nil {
		return err
	}
	if c.tx != nil {
		return c.attemptScript(e, c.tx)
	}
	mark := c.out.Len()
	m, err := c.transact(e.Needs(), j.Keys, func(tx *engine.Tx) error {
		c.out.Truncate(mark)
		c.shown.restart()
		c.bind(tx)
		defer c.unbind()
		return c.unlessAborted(tx, c.attemptScript(e, tx))
	})
	if err == runner.ErrParked {
		return c.aborting
	}
	c.addCommitPoint(m)
	c.trimTracked()
	return err
}

// attemptScript runs a script once. It returns engine.ErrRestart if the script must run again.
func (c *conn) attemptScript(e *scripting.Evaluator, tx *engine.Tx) error {
	c.routing.scriptSlot = c.routing.slot
	db := c.db
	err := e.Run(tx)
	c.restoreDB(db)
	if c.aborting == nil {
		c.aborting = e.RollbackErr()
	}
	return err
}

// unlessAborted is called at the end of a script or EXEC, whose result is err. It returns err unchanged, unless the
// transaction must be aborted because its reply is too large or because c.aborting holds another reason.
//
// In that case it rolls tx back, leaves the reason in c.aborting for the caller to report, and returns
// runner.ErrParked. That error is used here only to end the transaction; the client does not block.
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
	c.addCommitPoint(tx.Rollback())
	return runner.ErrParked
}

// restoreDB selects db again, undoing any SELECT in a script or a rolled-back transaction.
func (c *conn) restoreDB(db int) {
	if c.db != db {
		c.update(func() { c.db = db })
	}
}

// prepareScripts evicts keys if memory is over the limit, and records in c.script whether the client's next scripts
// are allowed to write and to use more memory. writes is true if the scripts might write. It must be called before
// their transaction begins, because the transaction's locks would prevent eviction.
func (c *conn) prepareScripts(writes bool) {
	s := &c.script
	s.WriteErr = nil
	s.OOM = false
	if c.eng.Unrestricted() {
		return
	}
	if !writes {
		s.OOM = c.eng.Evict() != nil
		return
	}
	w := c.beginKeyWait(nil)
	defer w.end()
	s.AwaitMemory(w, c.eng)
	if s.WriteErr == nil {
		s.WriteErr = c.mayWrite()
	}
}

// mayWrite waits until the store accepts writes, or returns the reason why it rejects them.
func (c *conn) mayWrite() error {
	if c.eng.MustWaitToWrite() {
		c.sock.HandOver()
	}
	return c.eng.Admit(c.srv.ctx)
}

// killScripts implements SCRIPT KILL, or FUNCTION KILL if functions is true.
func (s *Server) killScripts(functions bool) error {
	var clients []*scripting.Client
	for _, c := range s.clients() {
		clients = append(clients, &c.script)
	}
	return scripting.KillAll(clients, functions)
}

// scriptSession implements scripting.LocalSession for a conn.
type scriptSession conn

// Stale reports whether the store is a replica that must not serve its stale data. It is always false for an
// in-process client.
func (s *scriptSession) Stale() bool { return s.srv.repl.Stale() && s.in != nil }

func (s *scriptSession) BusyThreshold() int64 { return s.srv.settings.Load().busyAfter }

func (s *scriptSession) Admit(e *scripting.Evaluator) (replica bool, err error) {
	c := (*conn)(s)
	if c.tx == nil {
		c.prepareScripts(!e.HasFlag(lua.NoWrites))
	}
	if c.router != nil {
		return c.router.admitScript(e)
	}
	return false, nil
}

func (s *scriptSession) Authorize(cmd *command.Named, argv [][]byte) error {
	c := (*conn)(s)
	if cmd.Meta().Flags.Has(command.NoScript) && !c.srv.scriptsMayDebug(cmd, argv) {
		return scripting.ErrNotForScripts
	}
	if c.restricted() {
		return c.authorize(cmd, argv, fromScript)
	}
	return nil
}

func (s *scriptSession) Allowed(cmd *command.Named, argv [][]byte) bool {
	return (*conn)(s).denial(s.user, cmd, argv).Reason == acl.Allowed
}

func (s *scriptSession) BeforeCall(e *scripting.Evaluator, cmd *command.Named, argv [][]byte) error {
	c := (*conn)(s)
	if h, ok := c.hook.(ScriptHook); ok {
		h.Called(c.toHook(cmd, argv), e.Keys(), e.Line())
	}
	if c.router != nil {
		return c.router.admitScriptCall(e, cmd, argv)
	}
	return nil
}

func (s *scriptSession) Call(tx *engine.Tx, cmd *command.Named, argv [][]byte, w *arg.Walker, out *wire.Writer) error {
	c := (*conn)(s)
	if c.restricted() {
		if err := c.checkSortPatterns(cmd, argv); err != nil {
			return err
		}
	}
	call := c.calls.get(cmd)
	if err := call.Decode(w, argv[cmd.Meta().NameLen():], c.db); err != nil {
		return err
	}
	if c.srv.monitoring.mode.Load() == 0 {
		c.counter.begin(cmd.ID)
		defer c.counter.count(cmd.ID)
	} else {
		defer c.endTimed(cmd, argv, fromScript, c.beginTimed(cmd, argv, fromScript))
	}
	if call.session != nil {
		return call.session.Serve(c, out)
	}
	err := c.attempt(tx, cmd, call.keyed, w, out)
	if err == engine.ErrEmpty {
		call.keyed.Wait().Null(out)
		return nil
	}
	return err
}

func (s *scriptSession) CheckGrowth(tx *engine.Tx) error { return (*conn)(s).checkGrowth(tx) }

func (s *scriptSession) BeginBatch() { (*conn)(s).beginBatch() }

func (s *scriptSession) EndBatch() {
	s.counter.endBatch()
	s.scriptErrors = nil
}

func (s *scriptSession) Bind(tx *engine.Tx, db int) {
	s.db = db
	(*conn)(s).bind(tx)
}

func (s *scriptSession) Unbind() { (*conn)(s).unbind() }
