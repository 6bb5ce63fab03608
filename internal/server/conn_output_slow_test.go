package server

import (
	"bufio"
	"io"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/internal/test/testenv"
)

// big is a value whose replies quickly fill socket buffers.
var big = strings.Repeat("x", 50000)

const bigReply = 50009 // length of the reply to GET big

// flood sends GET big the given number of times and reads no reply.
func flood(p *peer, commands int) {
	p.t.Helper()
	p.send(strings.Repeat("GET big\r\n", commands))
}

// bulk reads a bulk string reply.
func (p *peer) bulk() string {
	p.t.Helper()
	head, err := p.r.ReadString('\n')
	require.NoError(p.t, err)
	n, err := strconv.Atoi(strings.TrimSpace(head[1:]))
	require.NoError(p.t, err)
	b := make([]byte, n+2)
	_, err = io.ReadFull(p.r, b)
	require.NoError(p.t, err)
	return string(b[:n])
}

// TestSlowReaderIsDisconnected checks that an output buffer limit that is set at run time disconnects a slow
// reader, as in Redis.
func TestSlowReaderIsDisconnected(t *testing.T) {
	_, reside := start(t, Options{})
	for name, addr := range map[string]string{"redis": oracle.StartRedis(t), "reside": reside} {
		t.Run(name, func(t *testing.T) {
			startBystander(t, addr)
			p := dial(t, addr)
			p.do("SET big "+big, "+OK\r\n")
			p.do(`CONFIG SET client-output-buffer-limit "normal 20mb 0 0"`, "+OK\r\n")
			slow := dial(t, addr)
			slow.do("CLIENT SETNAME slow", "+OK\r\n")
			flood(slow, 10_000)
			until(t, func() bool {
				p.send("CLIENT LIST\r\n")
				return !strings.Contains(p.bulk(), "name=slow")
			})
			require.Less(t, len(slow.readUntilClosed()), 10_000*bigReply/2)
			// A client that reads its replies is not disconnected.
			reads := dial(t, addr)
			for range 500 {
				reads.do("GET big", "$50000\r\n"+big+"\r\n")
			}
		})
	}
}

// TestSlowReaderMemory checks that memory is bounded when a client without an output limit requests far more than
// the server buffers.
func TestSlowReaderMemory(t *testing.T) {
	testenv.Slow(t)
	s, addr := start(t, Options{})
	startBystander(t, addr)
	p := dial(t, addr)
	p.do("SET big "+big, "+OK\r\n")
	before := heap()
	commands := testenv.Short(4000, 1500) // each reply has 50 kB
	flood(p, commands)
	sock := s.clients()[1].sock
	until(t, func() bool { return sock.Buffered() > maxWaiting/2 })
	const batch = 100
	for range commands / batch {
		// While the kernel accepts output, the server allocates during the collection, and heap counts that garbage.
		until(t, func() bool { return heap()-before < 8<<20 })
		require.Less(t, sock.Buffered(), int64(2*maxWaiting))
		_, err := io.CopyN(io.Discard, p.r, batch*bigReply)
		require.NoError(t, err)
	}
}

func TestSoftLimitAllowsBriefExcess(t *testing.T) {
	s, addr := start(t, Options{OutputSoft: 100_000, OutputTime: testTimeout})
	p := dial(t, addr)
	require.NoError(t, p.SetReadBuffer(64<<10)) // otherwise the kernel may buffer all replies
	p.do("SET big "+big, "+OK\r\n")
	c := s.clients()[0]
	for range 3 {
		flood(p, 200)
		until(t, func() bool { return c.sock.Buffered() > 100_000 })
		_, err := io.CopyN(io.Discard, p.r, 200*bigReply)
		require.NoError(t, err)
		until(t, func() bool { return c.sock.Buffered() == 0 })
	}
}

// TestLongPipeline checks the replies and peak memory when a client sends 100,000 commands before it reads.
func TestLongPipeline(t *testing.T) {
	_, addr := start(t, Options{})
	p := dial(t, addr)
	const rounds = 25_000
	input := []byte(strings.Repeat("SET k v\r\nGET k\r\nINCR n\r\nECHO 0123456789012345678901234567890123456789\r\n", rounds))
	before := heap()
	var peak atomic.Int64
	done := make(chan struct{})
	sampled := make(chan struct{})
	go func() {
		defer close(sampled)
		for {
			select {
			case <-done:
				return
			case <-time.After(testenv.Race(50*time.Millisecond, time.Millisecond)):
				peak.Store(max(peak.Load(), heap()))
			}
		}
	}()
	_, err := p.Write(input)
	require.NoError(t, err)
	lines := bufio.NewReader(p)
	for i := range rounds * 6 {
		line, err := lines.ReadSlice('\n')
		if err != nil || i%6 == 3 && line[0] != ':' {
			t.Fatalf("line %d: got %q, %v", i, line, err)
		}
	}
	close(done)
	<-sampled
	require.Less(t, peak.Load()-before, int64(16<<20))
	p.do("GET n", "$5\r\n25000\r\n")
}

// TestBulkLengthOverflowIsRejected checks that a 4 GiB argument is rejected, not truncated, even if
// proto-max-bulk-len allows it.
func TestBulkLengthOverflowIsRejected(t *testing.T) {
	_, addr := start(t, Options{})
	p := dial(t, addr)
	p.do("CONFIG SET proto-max-bulk-len 8gb client-query-buffer-limit 20gb", "+OK\r\n")
	p.send("*2\r\n$4\r\nECHO\r\n$4294967296\r\n")
	require.Equal(t, "-ERR Protocol error: invalid bulk length\r\n", p.readUntilClosed())
}

func TestLimitsChangeAtRunTime(t *testing.T) {
	_, reside := start(t, Options{})
	for name, addr := range map[string]string{"redis": oracle.StartRedis(t), "reside": reside} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			admin, old := dial(t, addr), dial(t, addr)
			old.do("PING", "+PONG\r\n")
			admin.do("CONFIG SET proto-max-bulk-len 1mb client-query-buffer-limit 2mb", "+OK\r\n")
			old.do(wireCommand("STRLEN", strings.Repeat("x", 1<<20)), ":0\r\n")
			old.send("*2\r\n$4\r\nECHO\r\n$1048577\r\n")
			require.Equal(t, "-ERR Protocol error: invalid bulk length\r\n", old.readUntilClosed())

			admin.do("CONFIG SET proto-max-bulk-len 100mb", "+OK\r\n")
			whole := dial(t, addr)
			_, _ = io.WriteString(whole, wireCommand("STRLEN", strings.Repeat("x", 3<<20)))
			require.Empty(t, whole.readUntilClosed())

			admin.do("CONFIG SET maxclients 2", "+OK\r\n")
			second := dial(t, addr)
			second.do("PING", "+PONG\r\n")
			require.Equal(t, "-ERR max number of clients reached\r\n", dial(t, addr).readUntilClosed())

			admin.do("CONFIG SET timeout 1", "+OK\r\n")
			require.Empty(t, second.readUntilClosed(), "the new timeout must apply to an existing idle client")
			blocked := dial(t, addr)
			blocked.send("BLPOP k 1.2\r\n")
			blocked.want("*-1\r\n")
			blocked.do("CONFIG SET timeout 0", "+OK\r\n")
		})
	}
}
