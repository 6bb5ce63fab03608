package commands

import (
	"bufio"
	"context"
	"io"
	"math/rand/v2"
	"net"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/server"
	"github.com/residedb/reside/internal/test/testenv"
)

// TestLinearizableOverTheWire is like TestLinearizable, but each client has a connection. It also covers blocking
// pops, transactions, WATCH and scripts.
func TestLinearizableOverTheWire(t *testing.T) {
	testenv.Slow(t)
	for _, c := range []struct {
		name      string
		lines     func(id int, r *rand.Rand) []string
		byKey     bool
		histories int
		each      int
		outputs   []string // reply prefixes that must occur for the test to be meaningful
	}{
		{"one key", oneKey, true, 10, 200, nil},
		{"several keys", severalKeys, false, 60, 15, nil},
		{"blocked pops", blockedPops, false, 60, 12, []string{null, "*2\r\n"}},
		{"queue", queue, false, 60, 8, []string{"*2\r\n"}},
		{"transactions", transactions, false, 60, 15, []string{aborted, "$"}},
		{"scripts", scripts, false, 60, 15, []string{bulk("full"), "*2\r\n", number(1)}},
	} {
		t.Run(c.name, func(t *testing.T) {
			seen := map[string]bool{}
			for seed := range uint64(testenv.Short(c.histories, c.histories/testenv.Race(5, 2))) {
				e := engine.New(engine.Options{})
				srv := server.New(e, nil, server.Options{})
				history := record(seed, c.lines, c.each, dialAll(t, srv, 6))
				require.NoError(t, srv.Shutdown(context.Background()))
				requireLinearizable(t, seed, c.byKey, history)
				counted, accounted := e.Recount()
				require.Equal(t, counted, accounted)
				e.Close()
				for _, op := range history {
					for _, want := range c.outputs {
						seen[want] = seen[want] || strings.HasPrefix(op.Output.(string), want)
					}
				}
			}
			for _, want := range c.outputs {
				require.True(t, seen[want], "%q", want)
			}
		})
	}
}

// blockedPops returns a random blocking pop with a timeout of a few milliseconds, or another command on the same
// lists.
func blockedPops(_ int, r *rand.Rand) []string {
	a, b := "l"+strconv.Itoa(r.IntN(2)), "l"+strconv.Itoa(r.IntN(2))
	lines := [][]string{
		{"BLPOP", a, "0.002"}, {"BLPOP", a, "0.01"}, {"BLPOP", a, b, "0.005"}, {"BLMOVE", a, b, "LEFT", "RIGHT", "0.004"},
		{"RPUSH", a, strconv.Itoa(r.IntN(100))}, {"RPUSH", a, "x", "y"}, {"LPOP", a}, {"LLEN", a}, {"DEL", "l0", "l1"}, {"BOTH"},
	}
	return lines[r.IntN(len(lines))]
}

// queue returns BLPOP without a timeout for even clients and RPUSH for odd ones. Pushes and pops are equal in
// number, so a lost wakeup hangs the test.
func queue(id int, r *rand.Rand) []string {
	if id%2 == 0 {
		return []string{"BLPOP", "l0", "0"}
	}
	return []string{"RPUSH", "l0", strconv.Itoa(r.IntN(1000))}
}

// transactions returns a random MULTI transaction, with or without WATCH, or a conflicting command.
func transactions(_ int, r *rand.Rand) []string {
	a, b := "n"+strconv.Itoa(r.IntN(2)), "n"+strconv.Itoa(r.IntN(2))
	lines := [][]string{
		{"CAS", a, b}, {"CAS", a, b}, {"CAS", "n0", "n1"}, {"TRANSFER", a, b}, {"TRANSFER", "n0", "n1"},
		{"MGET", "n0", "n1"}, {"INCR", a}, {"MSET", "n0", "5", "n1", "7"}, {"DEL", "n0", "n1"},
	}
	return lines[r.IntN(len(lines))]
}

// aborted is the reply to a transaction whose watched key changed. The model allows it at any time, with no effect.
const aborted = "aborted"

// dialAll connects clients to the server.
func dialAll(t *testing.T, srv *server.Server, n int) (clients []client) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	go func() { _ = srv.Serve(&mixedListener{Listener: l}) }()
	for range n {
		nc, err := net.Dial("tcp", l.Addr().String())
		require.NoError(t, err)
		require.NoError(t, nc.SetDeadline(time.Now().Add(2*time.Minute)))
		t.Cleanup(func() { _ = nc.Close() })
		clients = append(clients, (&remote{nc, bufio.NewReader(nc)}).perform)
	}
	return clients
}

// mixedListener wraps every other connection so that the server gives it its own goroutine; the rest may share one.
// This makes scripts and transactions run concurrently.
type mixedListener struct {
	net.Listener
	n int
}

func (l *mixedListener) Accept() (net.Conn, error) {
	nc, err := l.Listener.Accept()
	if l.n++; err != nil || l.n%2 == 0 {
		return nc, err
	}
	return struct{ net.Conn }{nc}, nil
}

// remote is a client with a connection.
type remote struct {
	nc net.Conn
	r  *bufio.Reader
}

// perform runs a command, or the transaction named by line[0], and returns the reply.
func (c *remote) perform(line []string) string {
	switch line[0] {
	case "TRANSFER":
		return c.multi("DECR "+line[1], "INCR "+line[2])
	case "BOTH":
		return c.multi("LRANGE l0 0 -1", "LRANGE l1 0 -1")
	case "CAS":
		c.do("WATCH " + line[1])
		was := c.do("GET " + line[1])
		_, text, _ := strings.Cut(strings.TrimSpace(was), "\r\n")
		n, _ := strconv.Atoi(text)
		reply := c.multi("SET "+line[1]+" "+strconv.Itoa(n+1), "GET "+line[2])
		if reply != aborted {
			reply = was + reply
		}
		return reply
	}
	if programs[line[0]] != "" {
		return c.script(line)
	}
	return c.do(strings.Join(line, " "))
}

// multi sends the commands as one pipelined transaction and returns their concatenated replies, or aborted.
func (c *remote) multi(lines ...string) string {
	c.send("MULTI\r\n" + strings.Join(lines, "\r\n") + "\r\nEXEC")
	for range len(lines) + 1 {
		c.reply() // OK, QUEUED
	}
	replies := c.reply()
	if replies == null {
		return aborted
	}
	_, replies, _ = strings.Cut(replies, "\r\n")
	return replies
}

func (c *remote) do(line string) string {
	c.send(line)
	return c.reply()
}

func (c *remote) send(lines string) {
	if _, err := io.WriteString(c.nc, lines+"\r\n"); err != nil {
		panic(err)
	}
}

// reply reads one reply and returns it verbatim, except that nulls and errors are normalized.
func (c *remote) reply() string {
	head, err := c.r.ReadString('\n')
	if err != nil {
		panic(err)
	}
	n, _ := strconv.Atoi(strings.TrimSpace(head[1:]))
	switch {
	case head[0] == '-':
		return "error"
	case n < 0 && head[0] != ':':
		return null
	case head[0] == '$':
		b := make([]byte, n+2)
		if _, err := io.ReadFull(c.r, b); err != nil {
			panic(err)
		}
		return head + string(b)
	case head[0] == '*':
		for range n {
			head += c.reply()
		}
	}
	return head
}
