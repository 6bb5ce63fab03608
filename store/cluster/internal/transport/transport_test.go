package transport

import (
	"bytes"
	"io"
	"log/slog"
	"net"
	"os"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/base/asynclog"
)

// tcpPair returns nodes 1 and 2, connected to each other over loopback.
func tcpPair(t testing.TB) (a, b node) {
	var nodes [2]node
	var addrs [2]string
	for i := range nodes {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		require.NoError(t, err)
		nodes[i], addrs[1-i] = startNode(t, Config{Node: uint64(i + 1), Timeout: time.Minute}, l), l.Addr().String()
	}
	for i, n := range nodes {
		n.SetAddrs(addrs[i : i+1])
		require.Eventually(t, func() bool { return n.Probe(addrs[i]).Node != 0 }, 2*time.Minute, time.Millisecond)
	}
	return nodes[0], nodes[1]
}

func TestFramesArriveInOrderOverTCP(t *testing.T) {
	a, b := tcpPair(t)
	sizes := []int{0, 1, bufferSize - headerSize, bufferSize + 1, largeFrame, 3, 3*largeFrame + 1, 0, 5}
	for range 2 {
		for i, size := range sizes {
			frame := bytes.Repeat([]byte{byte(i)}, size)
			require.True(t, a.Send(2, Bulk, frame))
			clear(frame)
		}
		for i, size := range sizes {
			require.True(t, bytes.Equal(bytes.Repeat([]byte{byte(i)}, size), <-b.frames), "frame %d", i)
		}
	}
}

func BenchmarkRoundTrip(b *testing.B) {
	x, y := tcpPair(b)
	for frame := make([]byte, 100); b.Loop(); frame = <-x.frames {
		x.Send(2, Bulk, frame)
		y.Send(1, Bulk, <-y.frames)
	}
}

func TestRoutesFollowAddresses(t *testing.T) {
	simulate(t, func(t *testing.T, n *network) {
		a, b := n.start(Config{Node: 1}, "a"), n.start(Config{Node: 2}, "b", "alias")
		for _, addrs := range [][]string{{"b"}, {"b", "alias"}, {"a", "alias", "none"}} {
			a.SetAddrs(addrs)
			synctest.Wait()
			requireDelivery(t, a, b)
		}
		require.Equal(t, Probe{Addr: "a", Node: 1}, a.Probe("a"))
		require.Equal(t, Probe{Addr: "b"}, a.Probe("b"))
		require.ErrorIs(t, a.Probe("none").Err, syscall.ECONNREFUSED)

		b.Close()
		advance(time.Minute)
		c := n.start(Config{Node: 3}, "alias")
		advance(timeout / 2)
		require.False(t, a.Send(2, Control, nil))
		requireDelivery(t, a, c)
	})
}

func TestInboundLaneTriggersRedial(t *testing.T) {
	simulate(t, func(t *testing.T, n *network) {
		a := n.start(Config{Node: 1}, "a")
		a.SetAddrs([]string{"b"})
		synctest.Wait()
		b := n.start(Config{Node: 2}, "b")
		b.SetAddrs([]string{"a"})
		synctest.Wait()
		requireDelivery(t, a, b)
	})
}

func TestBlackHoleIsReplaced(t *testing.T) {
	for direction := range 2 {
		simulate(t, func(t *testing.T, n *network) {
			a, b := n.pair(Config{}, Config{})
			n.lossy[direction].Store(true)
			advance(6 * timeout)
			require.Error(t, a.Probe("b:1").Err)
			n.lossy[direction].Store(false)
			advance(4 * timeout)
			requireDelivery(t, a, b)
		})
	}
}

func TestIdleAndSlowLanesStayConnected(t *testing.T) {
	simulate(t, func(t *testing.T, n *network) {
		a, b := n.pair(Config{}, Config{})
		advance(time.Minute)
		n.slow.Store(true)
		require.True(t, a.Send(2, Bulk, make([]byte, largeFrame+1)))
		advance(10 * timeout)
		require.Empty(t, b.frames)
		advance(2 * time.Minute)
		require.Len(t, b.frames, 1)
		require.EqualValues(t, Lanes, n.dials.Load())
	})
}

func TestBusyReceiverFillsOnlyItsLane(t *testing.T) {
	simulate(t, func(t *testing.T, n *network) {
		a, _ := n.pair(Config{}, Config{Receive: func(uint64, []byte) error { <-t.Context().Done(); return nil }})
		require.True(t, a.Send(2, Bulk, nil))
		require.True(t, a.Send(2, Bulk, make([]byte, maxQueued+1<<20)))
		advance(time.Minute)
		require.False(t, a.Send(2, Bulk, nil))
		require.True(t, a.Send(2, Control, nil))
		require.EqualValues(t, Lanes, n.dials.Load())
		start := time.Now()
		a.Close()
		require.Equal(t, flushTimeout, time.Since(start))
	})
}

func TestCloseFlushesFrames(t *testing.T) {
	simulate(t, func(t *testing.T, n *network) {
		a, b := n.pair(Config{}, Config{})
		for range 100 {
			require.True(t, a.Send(2, Bulk, make([]byte, 10000)))
		}
		start := time.Now()
		a.Close()
		require.Zero(t, time.Since(start))
		require.Len(t, b.frames, 100)
		require.False(t, a.Send(2, Bulk, nil))
	})
}

func TestReceiveFailureClosesLink(t *testing.T) {
	t.Setenv(asynclog.ContainEnv, "1")
	for _, receive := range []func(uint64, []byte) error{
		func(uint64, []byte) error { return io.ErrUnexpectedEOF },
		func(uint64, []byte) error { panic("receive") },
	} {
		simulate(t, func(t *testing.T, n *network) {
			log := asynclog.New(slog.New(slog.DiscardHandler), -1)
			defer log.Close()
			a, _ := n.pair(Config{}, Config{Receive: receive, Log: log})
			a.Send(2, Control, nil)
			synctest.Wait()
			require.ErrorIs(t, a.Probe("b:1").Err, io.EOF)
			advance(timeout / 10)
			require.NoError(t, a.Probe("b:1").Err)
		})
	}
}

func TestStreamsAndClientsOutliveTransport(t *testing.T) {
	simulate(t, func(t *testing.T, n *network) {
		a, b := n.pair(Config{}, Config{Client: func(c net.Conn) { _, _ = io.Copy(c, c) }})
		stream, err := a.Open(t.Context(), "b:1", 9)
		require.NoError(t, err)
		defer abort(stream)
		requireRead(t, stream, "\x01\x09")
		client, silent := n.connect("b:1", "PING"), n.connect("b:1", "")
		requireRead(t, client, "PING")
		advance(time.Minute)
		a.Close()
		b.Close()
		for _, c := range []net.Conn{stream, client, silent} {
			_, _ = io.WriteString(c, "later")
			requireRead(t, c, "later")
		}
	})
}

func TestIdleTimeoutAllowsSlowProgress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, other := net.Pipe()
		c = WithIdleTimeout(c, timeout)
		go func() {
			for range 10 {
				time.Sleep(timeout / 2)
				_, _ = other.Read(make([]byte, idleChunk))
			}
		}()
		n, err := c.Write(make([]byte, 11*idleChunk))
		require.Equal(t, 10*idleChunk, n)
		require.ErrorIs(t, err, os.ErrDeadlineExceeded)
		_, err = c.Read(make([]byte, 1))
		require.ErrorIs(t, err, os.ErrDeadlineExceeded)
	})
}

func TestStalledMessagesLaneIsReplacedAlone(t *testing.T) {
	simulate(t, func(t *testing.T, n *network) {
		a, b := n.pair(Config{}, Config{})
		a.route(2, Messages).conn.(*faultyConn).dead.Store(true)
		advance(time.Minute)
		requireDelivery(t, a, b)
		require.EqualValues(t, Lanes+1, n.dials.Load())
	})
}
