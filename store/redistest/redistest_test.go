package redistest

import (
	"context"
	"fmt"
	"io"
	"net"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/base/neterr"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/resp"
	"github.com/residedb/reside/types"
)

func TestClientAndHandlesShareData(t *testing.T) {
	s := New(t, Options{})
	p := dial(t, s)
	p.do("SET greeting hello", "+OK\r\n")
	v, ok, err := types.NewString[string](s.Store(), "greeting").Get(t.Context())
	require.NoError(t, err)
	require.True(t, ok)
	require.Equal(t, "hello", v)
	_, err = types.NewCounter(s.Store(), "n").Add(t.Context(), 41)
	require.NoError(t, err)
	p.do("INCR n", ":42\r\n")
}

// TestAFakePrintsNoPassword checks that formatting a Server, as a failure message might, does not reveal its
// password.
func TestAFakePrintsNoPassword(t *testing.T) {
	s := New(t, Options{Server: resp.Options{Password: "secret"}})
	for _, verb := range []string{"%v", "%+v", "%s"} {
		require.Equal(t, "redistest.Server", fmt.Sprintf(verb, s))
	}
}

func TestAddrIsARealPort(t *testing.T) {
	s := New(t, Options{})
	addr := s.Addr()
	require.Equal(t, addr, s.Addr())
	nc, err := net.Dial("tcp", addr)
	newPeer(t, nc, err).do("SET k v", "+OK\r\n")
	dial(t, s).do("GET k", "$1\r\nv\r\n")
	s.Close()
	_, err = net.Dial("tcp", addr)
	require.True(t, neterr.Is(err, syscall.ECONNREFUSED), err)
}

func TestNoPortUntilAskedFor(t *testing.T) {
	s := New(t, Options{})
	dial(t, s).do("PING", "+PONG\r\n")
	require.Nil(t, s.listener)
	_ = s.Addr()
	require.NotNil(t, s.listener)
}

// TestLongPipelineUnread checks that a client can send 100,000 commands before it reads the first reply.
func TestLongPipelineUnread(t *testing.T) {
	p := dial(t, New(t, Options{}))
	const n = 100_000
	value := strings.Repeat("x", 100)
	p.send(strings.Repeat("*3\r\n$5\r\nRPUSH\r\n$1\r\nk\r\n$100\r\n"+value+"\r\n", n))
	for i := range n {
		p.want(fmt.Sprintf(":%d\r\n", i+1))
	}
	p.send(strings.Repeat("LINDEX k -1\r\n", n)) // more replies than the server buffers
	for range n {
		p.want("$100\r\n" + value + "\r\n")
	}
}

// TestReaderThatNeverReads checks that the output limit disconnects an in-memory client, as it would on a socket.
func TestReaderThatNeverReads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := New(t, Options{Server: resp.Options{OutputHard: 1 << 20}})
		p := dial(t, s)
		p.do("SET big "+strings.Repeat("x", 50_000), "+OK\r\n")
		p.send(strings.Repeat("GET big\r\n", 1000))
		synctest.Wait() // until the server is idle
		n, err := io.Copy(io.Discard, p.r)
		require.NoError(t, err)
		require.EqualValues(t, 256<<10, n, "the replies that the connection had buffered must be readable")
		dial(t, s).do("PING", "+PONG\r\n")
	})
}

func TestClosedFakeRefuses(t *testing.T) {
	s := New(t, Options{})
	p := dial(t, s)
	p.do("PING", "+PONG\r\n")
	s.Close()
	s.Close()
	_, err := p.Read(make([]byte, 1))
	require.ErrorIs(t, err, io.EOF)
	_, err = s.Dial(t.Context(), "tcp", "")
	require.ErrorIs(t, err, syscall.ECONNREFUSED)
	require.ErrorIs(t, types.NewString[string](s.Store(), "k").Set(t.Context(), "v"), store.ErrClosed)
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	_, err = s.Dial(ended, "tcp", "")
	require.ErrorIs(t, err, context.Canceled)
}

func TestClientsHaveDistinctAddresses(t *testing.T) {
	s := New(t, Options{})
	a, b := dial(t, s), dial(t, s)
	require.NotEqual(t, a.LocalAddr().String(), b.LocalAddr().String())
	b.do("PING", "+PONG\r\n")
	a.do("CLIENT KILL "+b.LocalAddr().String(), "+OK\r\n")
	_, err := b.Read(make([]byte, 1))
	require.ErrorIs(t, err, io.EOF)
	a.do("PING", "+PONG\r\n")
}

func TestRandomPicksRepeat(t *testing.T) {
	pick := func(o Options) (picked string) {
		set := types.NewSet[int](New(t, o).Store(), "s")
		for i := range 1000 {
			_, err := set.Add(t.Context(), i)
			require.NoError(t, err)
		}
		for range 10 {
			v, _, err := set.Random(t.Context())
			require.NoError(t, err)
			picked += fmt.Sprint(v, " ")
		}
		return picked
	}
	first := pick(Options{})
	require.Equal(t, first, pick(Options{}))
	require.NotEqual(t, first, pick(Options{Store: store.Options{Seed: 2}}))
}

func TestBadOptionsEndTheTest(t *testing.T) {
	rec := &recorder{TB: t}
	failed := rec.run(func() { New(rec, Options{Server: resp.Options{MaxClients: -1}}) })
	require.Equal(t, "redistest: resp: Options.MaxClients is negative: -1\n", failed)
}

// TestWithoutATest checks that a fake works with a nil testing.TB, as in TestMain, and that failures then panic.
func TestWithoutATest(t *testing.T) {
	s := New(nil, Options{})
	s.Load(nil, "SET k v")
	require.True(t, Equal(nil, s.Store(), s.Fork(t).Store()))
	fork := s.Fork(nil)
	fork.Load(nil, "SET k w")
	require.PanicsWithValue(t, "redistest: script:1: NOSUCH: ERR unknown command 'NOSUCH', with args beginning with: ", func() { s.Load(nil, "NOSUCH") })
	require.Panics(t, func() { Equal(nil, s.Store(), fork.Store()) })
	require.Panics(t, func() { s.Saw(nil, "GET") })
	require.Panics(t, func() { New(nil, Options{Commands: -1}) })
	nc, err := net.Dial("tcp", s.Addr())
	newPeer(t, nc, err).do("GET k", "$1\r\nv\r\n")
	fork.Close()
	s.Close()
}
