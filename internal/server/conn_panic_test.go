package server

import (
	"bytes"
	"context"
	"log/slog"
	"net"
	"runtime/debug"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	storelog "github.com/residedb/reside/internal/base/asynclog"
	"github.com/residedb/reside/internal/base/clocks"
	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/reply"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/test/oracle"
)

// faultyDefs returns commands that panic.
func faultyDefs() []command.Command {
	row := func(name string, run func(c *conn, key engine.Key) error) command.Command {
		return command.DefineSession(command.Info{Name: name, Group: "server"}, (*watchArgs).walk,
			func(c *conn, a watchArgs) (r reply.None, err error) { return r, run(c, a.keys[0]) }, &reply.OK)
	}
	inTx := func(work func(tx *engine.Tx, key engine.Key)) func(*conn, engine.Key) error {
		return func(c *conn, key engine.Key) error { return c.withAllKeys(func(tx *engine.Tx) { work(tx, key) }) }
	}
	return []command.Command{
		row("panic-unlocked", func(c *conn, key engine.Key) error {
			c.out.Array(2)
			panic("value " + string(key.B))
		}),
		row("panic-reading", inTx(func(tx *engine.Tx, key engine.Key) {
			_, _ = tx.Lookup(key)
			_ = key.B[100]
		})),
		row("panic-writing", inTx(func(tx *engine.Tx, key engine.Key) {
			_, _ = tx.Delete(key)
			panic("half done")
		})),
		row("panic-fast", func(c *conn, key engine.Key) error {
			guard, _ := c.srv.eng.AcquireBytes(context.Background(), &key, 0, 0, func([]byte) bool { return true })
			defer guard.Guard()
			panic("half done")
		}),
	}
}

// startFaulty starts a server with faultyDefs, whose clients share one event loop.
func startFaulty(t *testing.T) (s *Server, addr string, log func() *oracle.LogBuffer) {
	t.Setenv(storelog.ContainEnv, "1")
	heard := new(oracle.LogBuffer)
	e := engine.New(engine.Options{Log: storelog.New(slog.New(slog.NewTextHandler(heard, nil)), -1)})
	t.Cleanup(e.Log().Close)
	t.Cleanup(e.Close)
	s = New(e, nil, Options{})
	s.loops.MaxLoops = 1
	s.table = command.NewTable(append(append(command.Defs(), sessionDefs()...), faultyDefs()...))
	s.scripts.Init(s.ctx, e, s.table, engineStateOf(e, s.opt.Handles).scriptMemory)
	s.stats.commands = make([]commandStats, s.table.Len())
	s.selectID, s.pingID = s.table.Find("select").ID, s.table.Find("ping").ID
	return s, serve(t, s), func() *oracle.LogBuffer { e.Log().Flush(); return heard }
}

const panicReply = "-ERR reside: internal error: panic in client connection; the log has the stack\r\n"

func TestPanicEndsOnlyItsConnection(t *testing.T) {
	for name, tt := range map[string]struct{ send, before string }{
		"without a lock":    {"GET secret\r\nPANIC-UNLOCKED secret\r\nSET secret 2", "$1\r\n1\r\n"},
		"in a read":         {"PANIC-READING secret", ""},
		"in EXEC":           {"MULTI\r\nINCR secret\r\nPANIC-READING secret\r\nEXEC", "+OK\r\n+QUEUED\r\n+QUEUED\r\n"},
		"in a script":       {`EVAL "redis.call('incr', 'secret') pcall(redis.call, 'panic-unlocked', 'secret')" 0`, ""},
		"in a slow script":  {`EVAL "redis.call('incr', 'secret') for i = 1, 1e6 do end redis.call('panic-unlocked', 'secret')" 0`, ""},
		"in a coroutine":    {`EVAL "redis.call('incr', 'secret') coroutine.wrap(function() redis.call('panic-unlocked', 'secret') end)()" 0`, ""},
		"with a WATCH list": {"WATCH secret\r\nPANIC-READING secret", "+OK\r\n"},
	} {
		t.Run(name, func(t *testing.T) {
			s, addr, log := startFaulty(t)
			other, p := dial(t, addr), dial(t, addr)
			other.do("SET secret 1", "+OK\r\n")
			p.send(tt.send + "\r\n")
			require.Equal(t, tt.before+panicReply, p.readUntilClosed())

			other.do("GET secret", "$1\r\n1\r\n")
			other.do("EVAL \"return redis.call('incr', 'secret')\" 0\r\nFLUSHALL", ":2\r\n+OK\r\n")
			require.Contains(t, other.query("INFO stats"), "reside_panics:1\r\n")
			require.Equal(t, 1, s.connected())
			require.Equal(t, 1, log().Count("panic contained"))
			require.Positive(t, log().Count("panic_test.go"), "the log must contain the stack trace")
			require.Zero(t, log().Count("secret"))
			require.Zero(t, log().Count("(0x"), "the logged stack trace must not contain arguments")
		})
	}
}

func TestPanicInWriteClosesStore(t *testing.T) {
	const refusal = "-ERR reside: the store is closed: a panic interrupted a write, so the data in memory may be inconsistent; call Close and reopen the store\r\n"
	for name, send := range map[string]string{
		"transaction": "PANIC-WRITING k",
		"fast path":   "PANIC-FAST k",
		"script":      `EVAL "redis.call('panic-writing', 'k')" 0`,
	} {
		t.Run(name, func(t *testing.T) {
			s, addr, log := startFaulty(t)
			other, p := dial(t, addr), dial(t, addr)
			other.do("SETBIT k 7 1", ":0\r\n")
			blocked := dial(t, addr)
			if name != "fast path" { // a waiter in the key's stripe would disable it
				blocked.send("BLPOP list 0\r\n")
				until(t, s.eng.HasWaiters)
			}
			p.send(send + "\r\n")
			require.Equal(t, panicReply, p.readUntilClosed())

			if name != "fast path" {
				blocked.want(refusal)
			}
			for _, line := range []string{"GET k", "SET k 1", "HSET h f v", "KEYS *", "PING", "EVAL return 0"} {
				other.do(line, refusal)
			}
			require.Contains(t, other.query("INFO"), "reside_panics:1\r\n")
			require.Equal(t, 1, log().Count("store closed: a panic interrupted a write"))
			_, err := s.eng.TrySnapshot()
			require.ErrorIs(t, err, engine.ErrInconsistent)
		})
	}
}

// query sends a command and returns its reply, a bulk string or a single line.
func (p *peer) query(line string) string {
	p.t.Helper()
	p.send(line + "\r\n")
	if first, _ := p.r.Peek(1); string(first) == "$" {
		return p.bulk()
	}
	reply, err := p.r.ReadString('\n')
	require.NoError(p.t, err)
	return reply
}

// panickingClock panics the first time that it is read during the replay of a primary's command.
type panickingClock struct {
	clocks.System
	sprung atomic.Bool
}

func (c *panickingClock) Now() time.Time {
	if bytes.Contains(debug.Stack(), []byte("internal/command/replay.")) && !c.sprung.Swap(true) {
		panic("bug")
	}
	return time.Now()
}

func TestReplicaReconnectsAfterPanic(t *testing.T) {
	t.Setenv(storelog.ContainEnv, "1")
	_, primaryAddr := start(t, Options{})
	primary := dial(t, primaryAddr)
	primary.do("CONFIG SET repl-diskless-sync-delay 0\r\nSET k v", "+OK\r\n+OK\r\n")
	e := engine.New(engine.Options{Clock: new(panickingClock), Log: storelog.New(slog.New(slog.DiscardHandler), -1)})
	t.Cleanup(e.Close)
	s := New(e, nil, Options{ReplicaOf: primaryAddr})
	require.NoError(t, s.Start(new(net.Dialer).DialContext))
	replica := dial(t, serve(t, s))
	until(t, func() bool { return strings.Contains(replica.query("INFO replication"), "master_link_status:up") })

	primary.do("MULTI\r\nINCR n\r\nXADD s 1-1 f v\r\nEXEC", "+OK\r\n+QUEUED\r\n+QUEUED\r\n*2\r\n:1\r\n$3\r\n1-1\r\n")
	until(t, func() bool { return replica.query("XLEN s") == ":1\r\n" })
	replica.do("GET n", "$1\r\n1\r\n")
	require.EqualValues(t, 1, e.Panics().Count)
}

// connectPanics is a hook that panics for the first connection.
type connectPanics struct {
	Hook
	sprung atomic.Bool
}

func (h *connectPanics) Connect(net.Addr) bool {
	if !h.sprung.Swap(true) {
		panic("bug")
	}
	return true
}

func TestPanicWhileAccepting(t *testing.T) {
	t.Setenv(storelog.ContainEnv, "1")
	e := engine.New(engine.Options{Log: storelog.New(slog.New(slog.DiscardHandler), -1)})
	t.Cleanup(e.Close)
	s, addr := startOn(t, e, nil, Options{Hook: new(connectPanics)})
	require.Empty(t, dial(t, addr).readUntilClosed())
	dial(t, addr)
	until(t, func() bool { return s.connected() == 1 })
	require.EqualValues(t, 1, e.Panics().Count)
}
