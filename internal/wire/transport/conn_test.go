package transport

import (
	"io"
	"net"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// eachConn runs test on three connections: a socket adopted by an event loop (where the platform has one), a socket
// without a loop, and an in-memory pipe.
func eachConn(t *testing.T, test func(t *testing.T, c *Conn, client net.Conn)) {
	var loops Loops
	for name, take := range map[string]func(t *testing.T) (*Conn, net.Conn){
		"taken": func(t *testing.T) (*Conn, net.Conn) { client, nc := connect(t); return loops.Adopt(nc), client },
		"new":   func(t *testing.T) (*Conn, net.Conn) { client, nc := connect(t); return New(nc), client },
		"memory": func(*testing.T) (*Conn, net.Conn) {
			client, nc := net.Pipe()
			return loops.Adopt(nc), client
		},
	} {
		t.Run(name, func(t *testing.T) {
			c, client := take(t)
			served := make(chan struct{})
			c.Serve(func() Turn { close(served); return Idle })
			test(t, c, client)
			_ = c.Close()
			_ = client.Close()
			<-served
			c.Wait()
			loops.Wait()
		})
	}
}

// TestWriteNeverWaits checks that Write buffers far more than the kernel accepts, and that the data arrives later.
func TestWriteNeverWaits(t *testing.T) {
	eachConn(t, func(t *testing.T, c *Conn, client net.Conn) {
		const pieces = 1000
		piece := []byte(strings.Repeat("0123456789", 3000))
		for range pieces {
			n, err := c.Write(piece)
			require.NoError(t, err)
			require.Equal(t, len(piece), n)
		}
		require.Greater(t, c.Buffered(), int64(pieces*len(piece)/2))
		few, none := c.NotifyDrained(1000), make([]byte, len(piece))
		for range pieces {
			_, err := io.ReadFull(client, none)
			require.NoError(t, err)
			require.Equal(t, piece, none)
		}
		<-few
		until(t, func() bool { return c.Buffered() == 0 })
		require.Nil(t, c.NotifyDrained(0))
	})
}

// TestSoftLimitClosesSlowConn checks that a connection is closed when its buffer exceeds the soft limit for too
// long.
func TestSoftLimitClosesSlowConn(t *testing.T) {
	eachConn(t, func(t *testing.T, c *Conn, client net.Conn) {
		_, err := c.Write(make([]byte, 30<<20))
		require.NoError(t, err)
		c.EnforceSoftLimit(c.Buffered(), time.Nanosecond, func() {}) // exactly at the limit is allowed
		over := c.NotifyDrained(0)
		c.EnforceSoftLimit(1000, time.Millisecond, func() {})
		<-over
		_, err = c.Write([]byte("more"))
		require.Error(t, err)
		n, err := io.Copy(io.Discard, client)
		require.NotErrorIs(t, err, os.ErrDeadlineExceeded)
		require.Less(t, n, int64(30<<20))
	})
}

func TestSoftLimitTimerStopsAfterDrain(t *testing.T) {
	eachConn(t, func(t *testing.T, c *Conn, client net.Conn) {
		const size = 30 << 20
		_, err := c.Write(make([]byte, size))
		require.NoError(t, err)
		c.EnforceSoftLimit(1000, testTimeout, func() {})
		_, err = io.CopyN(io.Discard, client, size)
		require.NoError(t, err)
		until(t, func() bool {
			c.mu.Lock()
			defer c.mu.Unlock()
			return c.softTimer == nil
		})
	})
}

func TestRejectSendsMessage(t *testing.T) {
	client, nc := connect(t)
	new(Loops).Adopt(nc).Reject("too many")
	b, err := io.ReadAll(client)
	require.NoError(t, err)
	require.Equal(t, "too many", string(b))
}
