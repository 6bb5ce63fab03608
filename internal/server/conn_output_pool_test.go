package server

import (
	"fmt"
	"io"
	"math"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/base/invariants"
	"github.com/residedb/reside/internal/test/testenv"
)

// A patternClient stores values that consist of its own letter, and knows the replies that it must receive.
type patternClient struct {
	connect           func() (net.Conn, error)
	requests, replies string
}

func newPatternClient(letter string, connect func() (net.Conn, error)) *patternClient {
	c := &patternClient{connect: connect}
	expect := func(reply string, words ...string) {
		c.requests += wireCommand(words...)
		c.replies += reply
	}
	bulk := func(s string) string { return fmt.Sprintf("$%d\r\n%s\r\n", len(s), s) }

	// The sizes fit the first borrowed buffer, outgrow it, and exceed what a socket accepts at once.
	for _, size := range []int{20_000, 70_000, 300_000} {
		value := strings.Repeat(letter, size)
		expect("+OK\r\n", "SET", letter, value)
		expect(bulk(value), "GET", letter)
		expect("*2\r\n"+bulk(value)+bulk(value), "MGET", letter, letter)
		expect(bulk(value), "EVAL", "return redis.call('GET', KEYS[1])", "1", letter)
		expect("+OK\r\n", "MULTI")
		expect("+QUEUED\r\n", "GET", letter)
		expect("*1\r\n"+bulk(value), "EXEC")
		expect("", "CLIENT", "REPLY", "SKIP")
		expect("", "GET", letter)
	}
	return c
}

// exchange sends all requests on a new connection, and only then reads, so that replies have to be queued. It closes
// the connection after n bytes.
func (c *patternClient) exchange(n int) error {
	nc, err := c.connect()
	if err != nil {
		return err
	}
	defer func() { _ = nc.Close() }()
	_ = nc.SetDeadline(time.Now().Add(testTimeout))
	if _, err := io.WriteString(nc, c.requests); err != nil {
		return err
	}
	got := make([]byte, n)
	if _, err := io.ReadFull(nc, got); err != nil {
		return err
	}
	if string(got) == c.replies[:n] {
		return nil
	}
	at := 0
	for got[at] == c.replies[at] {
		at++
	}
	return fmt.Errorf("at byte %d: got %.20q, want %.20q", at, got[at:], c.replies[at:])
}

// TestPooledBuffersDoNotLeakBetweenClients runs concurrent clients with distinct long commands and replies. They read
// late, and some disconnect in the middle of a reply.
func TestPooledBuffersDoNotLeakBetweenClients(t *testing.T) {
	s, addr := start(t, Options{})
	tcp := func() (net.Conn, error) { return net.Dial("tcp", addr) }
	inMemory := func() (net.Conn, error) { return s.Dial(t.Context(), new(net.TCPAddr), new(net.TCPAddr)) }

	const clients = 6
	results := make(chan error, clients)
	for i := range clients {
		c := newPatternClient(string(rune('a'+i)), orElse(i%2 == 0, tcp, inMemory))
		go func() {
			// The last exchange is the incomplete one, because its commands may still run after it.
			err := c.exchange(len(c.replies))
			if err == nil {
				err = c.exchange(len(c.replies) * (i + 1) / clients)
			}
			results <- err
		}()
	}
	for range clients {
		require.NoError(t, <-results)
	}
}

// TestDiscardedReplyIsReleased checks that an idle connection does not retain the buffer of a reply that it never sent.
func TestDiscardedReplyIsReleased(t *testing.T) {
	s, _ := start(t, Options{})
	nc := &repeatingConn{next: make(chan struct{}), waits: make(chan struct{})}
	nc.rest = "CLIENT REPLY OFF\r\nSETRANGE k 100000 x\r\nGET k\r\n"
	s.ServeConn(nc)
	defer close(nc.next)
	<-nc.waits
	require.LessOrEqual(t, cap(s.clients()[0].out.Buf), maxPending)
}

// TestLongExchangesReuseBuffers checks that long commands, replies and pipelines allocate much less than their size.
func TestLongExchangesReuseBuffers(t *testing.T) {
	if testenv.Race(true, invariants.Enabled) {
		t.Skip("the race detector drops pooled buffers, and the invariants tag adds allocations")
	}
	s, _ := start(t, Options{})
	nc, err := s.Dial(t.Context(), new(net.TCPAddr), new(net.TCPAddr))
	require.NoError(t, err)
	require.NoError(t, nc.SetDeadline(time.Now().Add(testTimeout)))

	large := strings.Repeat("x", 1<<20)
	fields := slices.Repeat([]string{"f"}, 100)
	for _, c := range []struct {
		words []string
		reply string
		depth int
	}{
		{[]string{"SET", "large", large}, "+OK\r\n", 1},
		{[]string{"GET", "large"}, "$1048576\r\n" + large + "\r\n", 1},
		{[]string{"GETRANGE", "large", "0", "9999"}, "$10000\r\n" + large[:10_000] + "\r\n", 16},
		{append([]string{"MGET"}, fields...), "*100\r\n" + strings.Repeat("$-1\r\n", 100), 64},
		{append([]string{"HMGET", "hash"}, fields...), "*100\r\n" + strings.Repeat("$-1\r\n", 100), 64},
	} {
		requests := []byte(strings.Repeat(wireCommand(c.words...), c.depth))
		replies := make([]byte, len(c.reply)*c.depth)

		// The pools are empty at first, and after a garbage collection.
		least := int64(math.MaxInt64)
		for range 10 {
			least = min(least, testenv.Allocated(func() {
				_, err := nc.Write(requests)
				require.NoError(t, err)
				_, err = io.ReadFull(nc, replies)
				require.NoError(t, err)
			}))
		}
		require.True(t, string(replies) == strings.Repeat(c.reply, c.depth), c.words[0])
		require.Less(t, least, int64(len(requests)+len(replies))/8, c.words[0])
	}
}
