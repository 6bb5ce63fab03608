package server

import (
	"net"
	"os"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/base/invariants"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/test/testenv"
)

// repeatingConn is a connection that delivers input again for each signal on next. It signals on waits when the
// server has read everything.
type repeatingConn struct {
	net.Conn // nil; supplies the methods that the server does not call
	input    string
	rest     string
	next     chan struct{}
	waits    chan struct{}
	replies  int // bytes written by the server
	last     [64]byte
}

func (e *repeatingConn) Read(p []byte) (int, error) {
	if e.rest == "" {
		e.waits <- struct{}{}
		if _, more := <-e.next; !more {
			return 0, os.ErrClosed
		}
		e.rest = e.input
	}
	n := copy(p, e.rest)
	e.rest = e.rest[n:]
	return n, nil
}

func (e *repeatingConn) Write(p []byte) (int, error) {
	e.replies += len(p)
	copy(e.last[:], p)
	return len(p), nil
}

func (e *repeatingConn) Close() error                     { return nil }
func (e *repeatingConn) RemoteAddr() net.Addr             { return nil }
func (e *repeatingConn) SetReadDeadline(time.Time) error  { return nil }
func (e *repeatingConn) SetWriteDeadline(time.Time) error { return nil }

// TestWireAllocatesNothing checks that common commands do not allocate between reading the request and writing the
// reply.
func TestWireAllocatesNothing(t *testing.T) {
	testenv.Sequential(t)
	if invariants.Enabled {
		t.Skip("the invariants tag adds allocations")
	}
	for _, c := range []struct{ command, reply string }{
		{wireCommand("SET", "key", "some value"), "+OK\r\n"},
		{wireCommand("GET", "key"), "$10\r\nsome value\r\n"},
		{wireCommand("GET", "missing"), "$-1\r\n"},
		{wireCommand("HSET", "hash", "field", "value"), ":0\r\n"},
		{wireCommand("HGET", "hash", "field"), "$5\r\nvalue\r\n"},
		{wireCommand("INCRBY", "number", "0"), ":7\r\n"},
		{wireCommand("EXISTS", "key"), ":1\r\n"},
		{wireCommand("MSET", "key", "some value", "a", "1", "b", "2", "c", "3", "d", "4"), "+OK\r\n"},
		{wireCommand("ZADD", "zset", "1", "member"), ":0\r\n"},
		{wireCommand("ZSCORE", "zset", "member"), "$1\r\n1\r\n"},
		{wireCommand("ZRANGE", "zset", "0", "-1"), "*1\r\n$6\r\nmember\r\n"},
		{wireCommand("PING"), "+PONG\r\n"},
		{"GET key\r\n", "$10\r\nsome value\r\n"},
	} {
		requireNoAllocs(t, Options{}, "", c.command, c.reply)
		requireNoAllocsOn(t, newFakeNode(t, 1, Options{}).srv, "", c.command, c.reply)
		requireNoAllocs(t, Options{Hook: noopHook{}}, "", c.command, c.reply)
		requireNoAllocs(t, Options{}, "ACL SETUSER default resetkeys ~[a-z]* -@dangerous\r\n", c.command, c.reply)
	}
	const on = "HELLO 3\r\nCLIENT TRACKING ON\r\n"
	requireNoAllocs(t, Options{}, on, wireCommand("GET", "key"), "$10\r\nsome value\r\n")
	requireNoAllocs(t, Options{}, on, wireCommand("SET", "key", "some value"), "+OK\r\n")
}

func TestPipelineKeysArePrefetched(t *testing.T) {
	s := New(engine.New(engine.Options{}), nil, Options{})
	nc := &repeatingConn{rest: wireCommand("GET", "a") + wireCommand("GET", "b") + wireCommand("GET", "c"), next: make(chan struct{}), waits: make(chan struct{})}
	s.ServeConn(nc)
	defer func() { close(nc.next); _ = s.Close() }()
	<-nc.waits
	require.Subset(t, s.clients()[0].hashes, []uint64{engine.HashOf([]byte("b")), engine.HashOf([]byte("c"))})
}

// TestPipelineHashesRepeatedKeys checks that a command finds its key whether or not the previous one has the same key.
func TestPipelineHashesRepeatedKeys(t *testing.T) {
	_, addr := start(t, Options{})
	p := dial(t, addr)
	for _, key := range []string{"", "a", "b"} {
		p.send(wireCommand("SET", key, "5"))
		p.want("+OK\r\n")
	}
	incr := func(key string) string { return wireCommand("INCR", key) }
	p.send(incr("") + incr("") + incr("a") + wireCommand("PING") + incr("a") + incr("b") + incr("a") + incr(""))
	p.want(":6\r\n:7\r\n:6\r\n+PONG\r\n:7\r\n:6\r\n:8\r\n:8\r\n")
}

// noopHook is a hook that allows every connection and command.
type noopHook struct{}

func (noopHook) Connect(net.Addr) bool { return true }
func (noopHook) Command(Call) Verdict  { return Verdict{} }

// requireNoAllocs sends the setup commands in first, and then checks that batches of command return reply without
// allocating.
func requireNoAllocs(t *testing.T, o Options, first, command, reply string) {
	t.Helper()
	e := engine.New(engine.Options{})
	defer e.Close()
	requireNoAllocsOn(t, New(e, nil, o), first, command, reply)
}

// requireNoAllocsOn is like requireNoAllocs for the server s, which it closes.
func requireNoAllocsOn(t *testing.T, s *Server, first, command, reply string) {
	t.Helper()
	const batch = 16
	nc := &repeatingConn{input: first + wireCommand("SET", "key", "some value") + wireCommand("SET", "number", "7") + wireCommand("HSET", "hash", "field", "value") + wireCommand("ZADD", "zset", "1", "member"),
		next: make(chan struct{}), waits: make(chan struct{})}
	s.ServeConn(nc)
	defer func() {
		close(nc.next)
		require.NoError(t, s.Close())
	}()
	<-nc.waits
	line := s.clients()[0].sock
	round := func() {
		nc.next <- struct{}{}
		<-nc.waits
		for line.Buffered() > 0 {
			runtime.Gosched()
		}
	}
	round()
	nc.input = strings.Repeat(command, batch)
	round()
	nc.replies = 0
	round()
	require.Equal(t, batch*len(reply), nc.replies)
	require.Equal(t, reply, string(nc.last[:len(reply)]))
	// AllocsPerRun counts the whole process, so a round that is slow on a busy machine includes background work.
	allocs := make([]float64, 20)
	for i := range allocs {
		allocs[i] = testing.AllocsPerRun(3, round)
	}
	require.Zero(t, slices.Min(allocs), "%q", command)
}
