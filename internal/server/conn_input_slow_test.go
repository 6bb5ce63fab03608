package server

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/internal/test/testenv"
)

// dribble sends text from every client, one byte of each in turn, and calls between after each round.
func dribble(t testing.TB, clients []*peer, text string, between func(sent int)) {
	t.Helper()
	for i := range text {
		for _, p := range clients {
			p.send(text[i : i+1])
		}
		between(i + 1)
	}
}

// TestSlowSenders checks that 300 clients that send a command byte by byte use bounded memory and do not block
// other clients.
func TestSlowSenders(t *testing.T) {
	testenv.Slow(t)
	_, addr := start(t, Options{})
	startBystander(t, addr)
	clients := make([]*peer, 300)
	for i := range clients {
		clients[i] = dial(t, addr)
	}
	other := dial(t, addr)
	other.do("PING", "+PONG\r\n")
	before := heap()
	text := strings.Repeat("x", testenv.Short(100, 10))
	dribble(t, clients, wireCommand("ECHO", text), func(int) {
		other.do("SET k v", "+OK\r\n")
		require.Less(t, (heap()-before)/int64(len(clients)), int64(16<<10))
	})
	for _, p := range clients {
		p.want(fmt.Sprintf("$%d\r\n%s\r\n", len(text), text))
	}
}

// TestTimeoutOfSlowSenders checks that the idle timeout disconnects a client that stops in the middle of a command.
// As in Redis, a client that keeps sending single bytes is not idle.
func TestTimeoutOfSlowSenders(t *testing.T) {
	t.Parallel()
	const timeout = testenv.RealTimeout
	_, addr := start(t, Options{Timeout: timeout})
	stops, goes := dial(t, addr), dial(t, addr)
	command := wireCommand("ECHO", strings.Repeat("x", 20))
	var end sync.WaitGroup
	defer end.Wait()
	end.Go(func() {
		stops.send(command[:len(command)-1])
		require.Empty(t, stops.readUntilClosed())
	})
	ticker := time.NewTicker(timeout / 30)
	defer ticker.Stop()
	began := time.Now()
	dribble(t, []*peer{goes}, command, func(int) { <-ticker.C })
	require.Greater(t, time.Since(began), timeout)
	goes.want("$20\r\n" + strings.Repeat("x", 20) + "\r\n")
	require.Empty(t, goes.readUntilClosed(), "the client must time out once it stops sending")
}

// TestSlowSenderWithoutPassword checks that the limit of 10 short arguments before authentication also applies to a
// client that sends byte by byte.
func TestSlowSenderWithoutPassword(t *testing.T) {
	_, addr := start(t, Options{Password: "secret"})
	p := dial(t, addr)
	dribble(t, []*peer{p}, "*1\r\n$16385\r", func(int) {})
	p.send("\n")
	require.Equal(t, "-ERR Protocol error: unauthenticated bulk length\r\n", p.readUntilClosed())
}

// TestLengthsOf2GB checks that the server allocates nothing for bytes that have not arrived, when clients declare
// lengths that are within the limits but together exceed memory.
func TestLengthsOf2GB(t *testing.T) {
	const size = 2 << 30
	s, addr := start(t, Options{MaxBulk: size, MaxQuery: 4 * size})
	startBystander(t, addr)
	before := heap()
	const clients = 50
	peers := make([]*peer, clients)
	for i := range peers {
		peers[i] = dial(t, addr)
		peers[i].send("PING\r\n*4\r\n$7\r\nRESTORE\r\n$1\r\nk\r\n$1\r\n0\r\n$2147483648\r\nabc")
	}
	for _, p := range peers {
		p.want("+PONG\r\n")
	}
	until(t, func() bool {
		for _, c := range s.clients() {
			if c.id > 1 && c.query.Load() == 0 {
				return false
			}
		}
		return true
	})
	require.Less(t, (heap()-before)/clients, int64(64<<10))
	p := dial(t, addr)
	p.send("*4\r\n$7\r\nRESTORE\r\n$1\r\nk\r\n$1\r\n0\r\n$2147483649\r\n")
	require.Equal(t, "-ERR Protocol error: invalid bulk length\r\n", p.readUntilClosed())
}

// TestOversizedBulkIsRejectedEarly checks that a string over 512 MiB is rejected by its declared length, even if
// proto-max-bulk-len is larger. The client is disconnected, as in Redis.
func TestOversizedBulkIsRejectedEarly(t *testing.T) {
	const raise = "CONFIG SET proto-max-bulk-len 1gb client-query-buffer-limit 3gb"
	tooLong := func(words ...string) string {
		return fmt.Sprintf("*%d\r\n%s$%d\r\nabc", len(words)+1, strings.SplitN(wireCommand(words...), "\r\n", 2)[1], engine.MaxString+1)
	}
	s, addr := start(t, Options{})
	startBystander(t, addr)
	for _, words := range [][]string{{"SET", "k"}, {"GET"}, {"APPEND", "k"}, {"HSET", "h", "f"}, {"RPUSH", "l", "a"}, {"ECHO"}, {}} {
		p := dial(t, addr)
		p.do(raise, "+OK\r\n")
		before := heap()
		p.send(tooLong(words...))
		require.Equal(t, "-ERR Protocol error: invalid bulk length: a string, key or element cannot exceed 512 MiB\r\n", p.readUntilClosed(), words)
		require.Less(t, heap()-before, int64(1<<20))
	}
	p := dial(t, addr)
	p.send(tooLong("restore", "k", "0"))
	until(t, func() bool {
		return slices.ContainsFunc(s.clients(), func(c *conn) bool { return c.query.Load() == 3 })
	})

	redis := dial(t, oracle.StartRedis(t))
	redis.do("CONFIG SET proto-max-bulk-len 1mb", "+OK\r\n")
	redis.send(tooLong("SET", "k"))
	require.Equal(t, "-ERR Protocol error: invalid bulk length\r\n", redis.readUntilClosed())
}
