package scripting

import (
	"cmp"
	"context"
	"strings"
	"sync"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/engine/runner"
	"github.com/residedb/reside/internal/lua"
	"github.com/residedb/reside/internal/wire"
)

// A LocalSession is a Session without a connection, whose transactions a Caller manages.
type LocalSession interface {
	Session
	// BeginBatch and EndBatch enclose one Caller.Run.
	BeginBatch()
	EndBatch()
	// Bind makes commands run in tx, starting in database db, until Unbind.
	Bind(tx *engine.Tx, db int)
	Unbind()
}

// A Caller runs a script for Go code in the same process. The user fills in Keys and Args, calls Run once,
// and then calls Release.
type Caller struct {
	Keys []engine.Key // the script's KEYS
	Args [][]byte     // the script's ARGV
	Text []byte       // reusable storage for Args

	rt      *Runtime
	client  *Client
	session LocalSession
	out     *wire.Writer
	pool    *sync.Pool

	ctx      callerContext
	db       int
	panicked bool // its state is unknown, so it is not reused
}

// NewCaller returns a Caller that writes replies to out. Release puts it into pool.
func (r *Runtime) NewCaller(c *Client, s LocalSession, out *wire.Writer, pool *sync.Pool) *Caller {
	return &Caller{rt: r, client: c, session: s, out: out, pool: pool}
}

// Release returns c to its pool. Its keys, arguments and reply must not be used afterwards.
func (c *Caller) Release() {
	clear(c.Keys)
	clear(c.Args)
	c.ctx = callerContext{}
	c.client.WriteErr = nil
	c.client.OOM = false
	c.client.lastErr = nil
	if c.panicked || c.out.Len() > maxPooledBytes || cap(c.Text) > maxPooledBytes || len(c.Args) > maxPooledArgs {
		return
	}
	c.Keys = c.Keys[:0]
	c.Args = c.Args[:0]
	c.Text = c.Text[:0]
	c.out.Reset()
	c.pool.Put(c)
}

// Run runs the script s and returns its reply in RESP2. If t has a transaction, the script runs in it; otherwise it
// runs in a new one. If Run returns an error, the script's changes are rolled back, although in t's transaction
// that may not happen until the transaction ends.
func (c *Caller) Run(ctx context.Context, t *command.Target, s *lua.Script) (reply []byte, err error) {
	c.db = t.DB
	c.client.remote = t.Remote != nil
	c.ctx = callerContext{ctx, t.Engine}
	c.session.BeginBatch()
	defer c.session.EndBatch()
	defer func() {
		if v := recover(); v != nil {
			c.panicked = true
			reply = nil
			err = t.Engine.Recovered("script", v)
		}
	}()
	if t.Tx == nil {
		err = c.runInNewTx(ctx, s)
	} else {
		err = t.Tx.Run(ctx, scriptNeeds(s.Flags&lua.NoWrites != 0), c.Keys, func(tx *engine.Tx) error {
			c.client.WriteErr = cmp.Or(t.Tx.Check(runner.Writes), t.Tx.DiskFull())
			c.client.OOM = t.Tx.OutOfMemory()
			err := c.runInTx(tx, s)
			if tx.HasMessages() {
				t.Tx.NoteMessage()
			}
			return err
		})
	}
	return c.out.Buf, err
}

// Cause returns the Go error behind text, a script's error message. That is the error of the last command that
// failed in the script, provided that text begins with its message. Otherwise Cause returns nil.
func (c *Caller) Cause(text string) error {
	if err := c.client.lastErr; err != nil && strings.HasPrefix(text, command.ErrorText(err)) {
		return err
	}
	return nil
}

// runInNewTx runs a script as a transaction of its own.
func (c *Caller) runInNewTx(ctx context.Context, s *lua.Script) (scriptErr error) {
	client := c.client
	eng := c.rt.eng
	if err := runner.Admit(ctx, eng, 0); err != nil {
		return err
	}
	if !eng.Unrestricted() || eng.CheckSync(ctx) != nil {
		if s.Flags&lua.NoWrites != 0 {
			client.OOM = eng.Evict() != nil
		} else {
			client.AwaitMemory(ctx, eng)
			if client.WriteErr == nil {
				client.WriteErr = runner.Overcommit(ctx, eng, eng.Admit(ctx))
			}
		}
	}
	var rolledBack engine.CommitPoint
	published := false
	m, err := runner.Run(ctx, eng, scriptNeeds(s.Flags&lua.NoWrites != 0), c.Keys, func(tx *engine.Tx) error {
		err := c.runInTx(tx, s)
		published = err == nil && tx.HasMessages()
		if err == nil || err == engine.ErrRestart {
			return err
		}
		scriptErr = err
		rolledBack = tx.Rollback()
		return runner.ErrParked
	})
	m.Wrote = m.Wrote || published
	if scriptErr != nil {
		m = rolledBack
		err = scriptErr
	}
	return runner.AwaitCommit(ctx, eng, m, err)
}

// runInTx runs the script s in tx and writes its reply to c.out. It does not retry: if the script needs more locks,
// it returns engine.ErrRestart for the caller to handle.
func (c *Caller) runInTx(tx *engine.Tx, s *lua.Script) error {
	c.out.Reset()
	c.session.Bind(tx, c.db)
	defer c.session.Unbind()
	e, err := c.rt.Acquire(c.client, c.session, Job{Script: s, Keys: c.Keys, Args: c.Args}, c.out)
	if err != nil {
		return err
	}
	defer c.rt.Release(e)
	e.Context = &c.ctx
	if err = e.Admit(); err != nil {
		return err
	}
	err = e.Run(tx)
	if err != nil && e.abortErr != nil {
		return e.abortErr
	}
	return err
}

// callerContext is the user's context, except that Err also reports a closed engine.
type callerContext struct {
	context.Context
	eng *engine.Engine
}

func (c *callerContext) Err() error {
	if err := c.eng.Err(); err != nil {
		return err
	}
	return c.Context.Err()
}
