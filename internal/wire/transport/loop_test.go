//go:build linux && !portable

package transport

import (
	"bytes"
	"fmt"
	"net"
	"os"
	"regexp"
	"runtime"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// pair returns a socket with its own event loop, and the client end of the connection.
func pair(t *testing.T) (*socket, *net.TCPConn) {
	t.Helper()
	client, nc := connect(t)
	g := new(Loops)
	s := g.newPollConn(nc).(*socket)
	t.Cleanup(func() {
		_ = s.Close()
		_ = client.Close()
		g.Wait()
	})
	return s, client
}

func TestSocketDeadlines(t *testing.T) {
	s, client := pair(t)
	woken := make(chan struct{}, 1)
	require.NoError(t, s.open(func(loopStep) Turn { woken <- struct{}{}; return Idle }))
	require.NoError(t, s.SetReadDeadline(time.Now().Add(time.Millisecond)))
	<-woken // the deadline wakes an idle socket
	_, err := s.Read(make([]byte, 1))
	require.ErrorIs(t, err, os.ErrDeadlineExceeded)
	require.False(t, s.setIdle(), "a socket must not become idle after its deadline has passed")

	require.NoError(t, s.SetDeadline(time.Now().Add(20*time.Millisecond)))
	_, err = s.Read(make([]byte, 1))
	require.ErrorIs(t, err, os.ErrDeadlineExceeded)
	_, err = s.Write(make([]byte, 64<<20)) // more than the kernel buffers
	require.ErrorIs(t, err, os.ErrDeadlineExceeded)

	require.NoError(t, s.SetDeadline(time.Time{}))
	require.NoError(t, client.CloseWrite())
	until(t, func() bool {
		s.mu.Lock()
		defer s.mu.Unlock()
		return s.shortReads
	})
	_, err = s.Read(make([]byte, 1))
	require.EqualError(t, err, "EOF")
	require.False(t, s.setIdle(), "a socket must not become idle after a hangup, since no further event will arrive")
}

func TestSocketWithInputIsNotIdle(t *testing.T) {
	s, client := pair(t)
	require.NoError(t, s.open(func(loopStep) Turn { return Idle }))
	_, err := client.Write([]byte("ab"))
	require.NoError(t, err)
	n, err := s.Read(make([]byte, 3))
	require.NoError(t, err)
	require.Equal(t, 2, n)
	_, err = client.Write([]byte("c"))
	require.NoError(t, err)
	until(t, func() bool { return !s.setIdle() })
	n, err = s.tryRead(make([]byte, 3))
	require.NoError(t, err)
	require.Equal(t, 1, n)
}

func TestSocketWriteWaitsForBufferSpace(t *testing.T) {
	s, client := pair(t)
	require.NoError(t, s.open(func(loopStep) Turn { return Idle }))
	const size = 32 << 20
	read := make(chan int64, 1)
	go func() {
		var n int64
		b := make([]byte, 1<<20)
		for n < size {
			m, err := client.Read(b)
			if n += int64(m); err != nil {
				break
			}
		}
		read <- n
	}()
	n, err := s.Write(make([]byte, size))
	require.NoError(t, err)
	require.Equal(t, size, n)
	require.Equal(t, int64(size), <-read)
}

func TestSocketIsClosedOnce(t *testing.T) {
	s, _ := pair(t)
	woken := make(chan struct{}, 2)
	require.NoError(t, s.open(func(loopStep) Turn { woken <- struct{}{}; return Idle }))
	require.NoError(t, s.Close())
	<-woken
	require.ErrorIs(t, s.Close(), net.ErrClosed)
	for _, call := range []func([]byte) (int, error){s.Read, s.Write, s.tryRead, s.TryWrite} {
		_, err := call(make([]byte, 1))
		require.ErrorIs(t, err, net.ErrClosed)
	}
	require.Empty(t, woken)
}

// TestSocketIgnoresStaleHangup checks that a hangup event for the previous owner of a descriptor does not end the
// connection.
func TestSocketIgnoresStaleHangup(t *testing.T) {
	s, client := pair(t)
	require.NoError(t, s.open(func(loopStep) Turn { return Idle }))
	require.True(t, s.wake(syscall.EPOLLIN|syscall.EPOLLRDHUP|syscall.EPOLLHUP))
	n, err := s.tryRead(make([]byte, 10))
	require.NoError(t, err)
	require.Zero(t, n)
	require.True(t, s.setIdle(), "a stale hangup must not keep the socket from becoming idle")
	require.NoError(t, client.CloseWrite())
	until(t, func() bool { return !s.setIdle() })
}

// count returns the number of loops that have connections.
func (g *Loops) count() (n int) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, l := range g.all {
		if l != nil {
			n++
		}
	}
	return n
}

func TestLoopEndsWithItsLastConnection(t *testing.T) {
	g := Loops{MaxLoops: 3}
	var all []*Conn
	for n := range 5 {
		_, nc := connect(t)
		c := g.Adopt(nc)
		c.Serve(func() Turn { return Idle })
		all = append(all, c)
		require.Equal(t, min(n+1, 3), g.count())
	}
	for _, c := range all {
		require.NoError(t, c.Close())
	}
	require.Zero(t, g.count())
	g.Wait()
}

// echo serves c by echoing its input. It calls first before each reply.
func echo(c *Conn, first func(word string)) {
	c.Serve(func() Turn {
		b := make([]byte, 100)
		for {
			n, err := c.TryRead(b)
			switch {
			case err != nil:
				_ = c.Close()
				return Idle
			case n > 0:
				first(string(b[:n]))
				_, _ = c.Write(b[:n])
			case c.SetIdle():
				return Idle
			}
		}
	})
}

// ask sends word and checks that it is echoed.
func ask(t *testing.T, client net.Conn, word string) {
	t.Helper()
	_, err := client.Write([]byte(word))
	require.NoError(t, err)
	b := make([]byte, 100)
	n, err := client.Read(b)
	require.NoError(t, err)
	require.Equal(t, word, string(b[:n]))
}

// TestLoopContinuesWhileHandlerBlocks checks that other connections are served when a blocked handler hands its
// loop over or exceeds MaxStep.
func TestLoopContinuesWhileHandlerBlocks(t *testing.T) {
	for name, c := range map[string]struct {
		longest time.Duration
		before  func(*Conn)
	}{
		"handler calls HandOver":          {time.Hour, (*Conn).HandOver},
		"handler blocks without HandOver": {0, func(*Conn) {}},
	} {
		t.Run(name, func(t *testing.T) {
			g := Loops{MaxLoops: 1, MaxStep: c.longest}
			defer g.Wait()
			entered, release := make(chan struct{}), make(chan struct{})
			client, nc := connect(t)
			waits := g.Adopt(nc)
			echo(waits, func(string) {
				c.before(waits)
				entered <- struct{}{}
				<-release
			})
			_, err := client.Write([]byte("late"))
			require.NoError(t, err)
			<-entered
			other, nc := connect(t)
			quick := g.Adopt(nc)
			echo(quick, func(string) {})
			ask(t, other, "soon")
			close(release)
			b := make([]byte, 4)
			_, err = client.Read(b)
			require.NoError(t, err)
			require.Equal(t, "late", string(b))
			require.NoError(t, client.Close())
			require.NoError(t, other.Close())
		})
	}
}

// occupy blocks the loop until release is called, so that other connections become ready in the same iteration.
func occupy(t *testing.T, g *Loops) (release func()) {
	entered, leave := make(chan struct{}), make(chan struct{})
	client, nc := connect(t)
	echo(g.Adopt(nc), func(string) {
		entered <- struct{}{}
		<-leave
	})
	_, err := client.Write([]byte("x"))
	require.NoError(t, err)
	<-entered
	return func() {
		close(leave)
		require.NoError(t, client.Close())
	}
}

// TestRequeuedConnRunsAfterReadyConns checks that handlers that return Soon run again after all ready connections,
// followed by those that return Last.
func TestRequeuedConnRunsAfterReadyConns(t *testing.T) {
	const clients = 5
	g := Loops{MaxLoops: 1, MaxStep: time.Hour}
	release := occupy(t, &g)
	var order []int // accessed only by the loop
	for i := range clients {
		client, nc := connect(t)
		c, served := g.Adopt(nc), 0
		c.Serve(func() Turn {
			order = append(order, i)
			if served++; served == 2 {
				_ = c.Close()
				return Idle
			}
			return []Turn{Last, Soon}[i%2]
		})
		_, err := client.Write([]byte("x"))
		require.NoError(t, err)
	}
	release()
	g.Wait()
	require.Equal(t, []int{0, 1, 2, 3, 4, 1, 3, 0, 2, 4}, order)
}

// TestBlockedRequeuedConnDelaysNoOthers checks that the rest of the queue is served when a requeued handler hands
// the loop over and blocks.
func TestBlockedRequeuedConnDelaysNoOthers(t *testing.T) {
	for _, turn := range []Turn{Soon, Last} {
		g := Loops{MaxLoops: 1, MaxStep: time.Hour}
		release, others := occupy(t, &g), make(chan struct{}, 2)
		for i := range 3 {
			client, nc := connect(t)
			c, served := g.Adopt(nc), 0
			c.Serve(func() Turn {
				if served++; served == 1 {
					return turn
				}
				if i == 0 {
					c.HandOver()
					<-others
					<-others
				} else {
					others <- struct{}{}
				}
				_ = c.Close()
				return Idle
			})
			_, err := client.Write([]byte("x"))
			require.NoError(t, err)
		}
		release()
		g.Wait()
	}
}

// TestCloseLeavesEpollWhileCopyIsOpen checks that Close deregisters a descriptor that has an open duplicate. A
// child process has duplicates of all descriptors between fork and exec.
func TestCloseLeavesEpollWhileCopyIsOpen(t *testing.T) {
	s, _ := pair(t)
	s.loops.MaxLoops = 1 // s keeps the loop running
	require.NoError(t, s.open(func(loopStep) Turn { return Idle }))
	client, nc := connect(t)
	defer func() { _ = client.Close() }()
	closing := s.loops.newPollConn(nc).(*socket)
	require.NoError(t, closing.open(func(loopStep) Turn { return Idle }))
	registered := func() int {
		info, err := os.ReadFile(fmt.Sprint("/proc/self/fdinfo/", s.loop.epoll))
		require.NoError(t, err)
		return bytes.Count(info, []byte("tfd:"))
	}
	before := registered()
	if before == 0 {
		t.Skip("this kernel does not list the descriptors of an epoll instance")
	}
	copied := duplicate(uintptr(closing.fd))
	defer func() { _ = syscall.Close(copied) }()
	require.NoError(t, closing.Close())
	require.Equal(t, before-1, registered())
}

// TestParkedLoopWaitsInNetworkPoller checks that an idle loop with Park blocks no thread, and still wakes up.
func TestParkedLoopWaitsInNetworkPoller(t *testing.T) {
	g := Loops{Park: true}
	client, nc := connect(t)
	c := g.Adopt(nc)
	echo(c, func(string) {})
	parked := regexp.MustCompile(`\[IO wait\]:\n(.+\n)+.*\(\*loop\)\.park`)
	stacks := make([]byte, 1<<20)
	for range 3 {
		until(t, func() bool { return parked.Match(stacks[:runtime.Stack(stacks, true)]) })
		ask(t, client, "ping")
	}
	require.NoError(t, c.Close())
	g.Wait()
}
