package server

import (
	"context"
	"net"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/engine/runner"
	"github.com/residedb/reside/internal/lua"
	"github.com/residedb/reside/internal/wire/transport"
)

// common is what all who serve an engine have in common.
type common struct {
	mail
	program program

	scriptMemory atomic.Int64 // bytes that all running scripts hold, as far as that was measured
}

func commonOf(e *engine.Engine) *common {
	return e.Common(func() any { return &common{mail: mail{&notices{eng: e}, &notices{eng: e}}} }).(*common)
}

// program is where the program itself runs scripts: a server that nobody can connect to.
type program struct {
	once sync.Once
	srv  *Server
	idle sync.Pool // of callers
}

// Caller is the program as a client that has no connection. It runs one script, and is freed.
type Caller struct {
	Keys []engine.Key // that the script is given
	Args [][]byte
	Text []byte // memory for them

	c    *conn
	life callersLife
	at   *program

	panicked bool // its state is unknown, so it is not reused
}

// CallerOf is a client of the engine.
func CallerOf(e *engine.Engine) *Caller {
	p := &commonOf(e).program
	p.once.Do(func() { p.srv = New(e, nil, Options{}) })
	if idle, ok := p.idle.Get().(*Caller); ok {
		return idle
	}
	return &Caller{c: unconnected(p.srv), at: p}
}

// unconnected makes a client that will have no connection.
func unconnected(s *Server) *conn {
	c := newClient(s)
	c.line = &transport.Conn{Conn: nowhere{}}
	c.net = c.line
	c.out.Limit = nil // the reply is a Go value, which only the memory limit of scripts bounds
	return c
}

// nowhere is the connection of who has none. Scripts can ask where it leads.
type nowhere struct{ net.Conn }

func (nowhere) LocalAddr() net.Addr  { return new(net.TCPAddr) }
func (nowhere) RemoteAddr() net.Addr { return new(net.TCPAddr) }

// Free gives the caller, its keys and arguments, and the reply back.
func (p *Caller) Free() {
	clear(p.Keys)
	clear(p.Args)
	p.life = callersLife{}
	if p.c.refused, p.c.full, p.c.failed = nil, false, nil; p.panicked || p.c.out.Len() > maxPending || cap(p.Text) > maxPending || len(p.Args) > bigWords {
		return
	}
	p.Keys, p.Args, p.Text = p.Keys[:0], p.Args[:0], p.Text[:0]
	p.c.out.Reset()
	p.at.idle.Put(p)
}

// Run runs a script, in a transaction of the user's if t is in one, and returns its reply in RESP2. An
// error undoes what the script has done, at the latest when that transaction ends.
func (p *Caller) Run(ctx context.Context, t *command.Target, s *lua.Script) (reply []byte, err error) {
	c := p.c
	c.db, c.inDraft, p.life = t.DB, t.Far != nil, callersLife{ctx, t.Engine}
	c.arrive()
	defer c.tally.publish()
	defer func() {
		if v := recover(); v != nil {
			p.panicked, reply, err = true, nil, t.Engine.Recovered("script", v)
		}
	}()
	if t.Tx == nil {
		err = p.runAlone(ctx, s)
	} else {
		err = t.Tx.Run(ctx, 0, func(tx *engine.Tx) error {
			c.refused, c.full = t.Tx.May(runner.Writes), t.Tx.May(runner.Grows) == engine.ErrNoMemory
			return p.runWithin(tx, s)
		})
	}
	return c.out.Buf, err
}

// Cause is the error of the last command that has failed in the script, if the text begins with that of it, or else nil.
func (p *Caller) Cause(text string) error {
	if err := p.c.failed; err != nil && strings.HasPrefix(text, command.ErrorText(err)) {
		return err
	}
	return nil
}

// runAlone runs a script as a transaction of its own.
func (p *Caller) runAlone(ctx context.Context, s *lua.Script) (failed error) {
	c, eng := p.c, p.c.srv.eng
	if err := runner.Admit(ctx, eng, 0); err != nil {
		return err
	}
	if !eng.Unhindered() {
		if s.Flags&lua.NoWrites != 0 {
			c.full = eng.MakeRoom() != nil
		} else if c.awaitRoom(ctx); c.refused == nil {
			c.refused = eng.Admit(ctx)
		}
	}
	var undone engine.Mark
	m, err := runner.Run(ctx, eng, runner.Undo, p.Keys, func(tx *engine.Tx) error {
		err := p.runWithin(tx, s)
		if err == nil || err == engine.ErrRestart {
			return err
		}
		failed, undone = err, tx.Rollback()
		return runner.ErrParked
	})
	if failed != nil {
		_ = eng.Settle(ctx, undone) // the error may tell what the script has seen
		return failed
	}
	return runner.Settle(ctx, eng, m, err)
}

// runWithin runs a script once in a transaction, as EXEC does.
func (p *Caller) runWithin(tx *engine.Tx, s *lua.Script) error {
	c := p.c
	c.out.Reset()
	c.bind(tx)
	defer c.unbind()
	e, err := c.srv.scripts.take(c, job{script: s, keys: p.Keys, args: p.Args})
	if err != nil {
		return err
	}
	defer c.srv.scripts.give(e)
	e.Context = &p.life
	if err = e.admit(); err != nil {
		return err
	}
	if err = e.attempt(tx); err != nil && e.over != nil {
		return e.over
	}
	return err
}

// callersLife ends with the context of who calls, or with the engine.
type callersLife struct {
	context.Context
	eng *engine.Engine
}

func (l *callersLife) Err() error {
	if err := l.eng.Err(); err != nil {
		return err
	}
	return l.Context.Err()
}
