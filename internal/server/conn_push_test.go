package server

import (
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/internal/test/testenv"
)

// TestPushesAreBounded checks that a tracking client that never reads is disconnected. Backpressure pauses its
// commands, but cannot stop its pushes.
func TestPushesAreBounded(t *testing.T) {
	s, addr := start(t, Options{})
	w, reads := dial(t, addr), dial3(t, addr, "BCAST PREFIX k")
	w.send(wireCommand("SET", "big", strings.Repeat(big, 400)))
	w.want("+OK\r\n")
	w.do(`CONFIG SET client-output-buffer-limit "pubsub 1mb 0 0"`, "+OK\r\n")
	slow, patient := dial3(t, addr, "BCAST"), dial3(t, addr, "BCAST")
	slow.do("CLIENT SETNAME slow", "+OK\r\n")
	patient.do("CLIENT SETNAME patient", "+OK\r\n")
	patient.send("GET big\r\n")
	until(t, func() bool { return s.clients()[3].sock.Buffered() > 1<<20 })
	w.do("SET k 1", "+OK\r\n")
	require.Equal(t, pushOf("k"), reads.read())
	writes := 0
	long := strings.Repeat("x", 4000)
	for ; strings.Contains(w.ask("CLIENT LIST"), "name=slow"); writes++ {
		w.do("SET k"+long+" 1", "+OK\r\n")
		require.Equal(t, pushOf("k"+long), reads.read())
		if writes == 100 {
			// A large pending reply does not count toward the limit for pushes.
			require.Equal(t, 400*len(big), len(patient.bulk()))
		}
		require.Less(t, writes, 10_000)
	}
	require.Greater(t, writes, 200)
	require.Less(t, len(slow.readUntilClosed()), 8<<20)
}

// TestPushesDoNotSplitReplies checks that frequent pushes are written only between complete replies, even if the
// replies are long.
func TestPushesDoNotSplitReplies(t *testing.T) {
	_, addr := start(t, Options{})
	c, w := dial3(t, addr, "BCAST"), dial(t, addr)
	w.do("SET big "+big, "+OK\r\n")
	writes := testenv.Short(20_000, 5000)
	done := make(chan struct{})
	go func() {
		defer close(done)
		w.send(strings.Repeat("SET k v\r\n", writes))
		for range writes {
			_, err := oracle.ReadValue(w.r)
			assert.NoError(t, err)
		}
	}()
	pushes, replies := 0, 0
	require.Equal(t, pushOf("big"), c.read())
	for i := 0; pushes < writes; i++ {
		c.send("GET big\r\nMULTI\r\nGET big\r\nPING\r\nEXEC\r\n")
		for at := 0; at < 5; {
			v := c.read()
			if v == pushOf("k") {
				pushes++
				continue
			}
			want := []string{strconv.Quote(big), "+OK", "+QUEUED", "+QUEUED", "[" + strconv.Quote(big) + " +PONG]"}[at]
			require.True(t, v == want, "got %.100s, want %.100s", v, want)
			at++
			replies++
		}
	}
	<-done
	require.NotZero(t, replies)
}

// TestUnblockedClientReceivesInvalidation checks that an unblocked client receives its reply and then the
// invalidation for its own pop, without sending another command.
func TestUnblockedClientReceivesInvalidation(t *testing.T) {
	s, addr := start(t, Options{})
	c, w := dial3(t, addr, "BCAST"), dial(t, addr)
	for range testenv.Short(1000, 200) {
		c.send("BLPOP l 0\r\n")
		until(t, func() bool { return s.eng.Stats().Waiting == 1 })
		w.do("RPUSH l x", ":1\r\n")
		require.Equal(t, `["l" "x"]`, c.read())
		require.Equal(t, pushOf("l"), c.read())
	}
}
