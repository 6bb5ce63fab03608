package server

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/persist/durable"
	"github.com/residedb/reside/internal/test/testenv"
)

// stutter blocks the disk's calls for a few milliseconds at random intervals until end is called. The stalls are
// long enough for another goroutine to take over a blocked event loop.
func (d *faultyDisk) stutter(r *rand.Rand) (end func()) {
	over, done := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(done)
		for {
			select {
			case <-over:
				return
			case <-time.After(time.Duration(r.IntN(1000)) * time.Microsecond):
			}
			release := d.hold()
			select {
			case <-d.entered:
				<-time.After(time.Duration(r.IntN(10000)) * time.Microsecond)
			case <-over:
			}
			release()
		}
	}()
	return func() {
		close(over)
		for {
			select {
			case <-d.entered:
			case <-done:
				return
			}
		}
	}
}

// TestManyWritersOnStallingDisk runs clients that write in pipelines of random length. Some disconnect or are
// killed while they wait. It checks that the others receive every reply in order, and that acknowledged writes are
// on disk.
func TestManyWritersOnStallingDisk(t *testing.T) {
	eachPath(t, durable.Always, 0, func(t *testing.T, s *Server, addr string, d *faultyDisk) {
		end := d.stutter(testenv.Rand(t, 0))
		var crowd sync.WaitGroup
		for i := range 24 {
			r := testenv.Rand(t, 1+i)
			crowd.Go(func() {
				c, n := dial(t, addr), 0
				for round := range 40 {
					k := r.IntN(12) + 1
					for range k {
						c.send(fmt.Sprintf("INCR n%d\r\n", i))
					}
					if i%6 == 1 && round == 10 {
						_ = c.Close()
						return
					}
					if i%6 == 2 && round == 10 {
						require.NoError(t, c.CloseWrite())
					}
					if i%6 == 3 && round%10 == 0 {
						victim := dial(t, addr)
						victim.send("SET victim v\r\n")
						dial(t, addr).do("CLIENT KILL ADDR "+victim.LocalAddr().String(), ":1\r\n")
					}
					var want strings.Builder
					for range k {
						n++
						fmt.Fprintf(&want, ":%d\r\n", n)
					}
					c.want(want.String())
					if i%6 == 2 && round == 10 {
						require.Empty(t, c.readUntilClosed())
						return
					}
				}
			})
		}
		crowd.Wait()
		end()
		want, err := s.eng.Digest(t.Context())
		require.NoError(t, err)
		dial(t, addr).do("PING", "+PONG\r\n")
		got, err := d.reopened(t).Digest(t.Context())
		require.NoError(t, err)
		require.Equal(t, want, got)
	})
}

// TestDisconnectWhileReplyAwaitsSync checks that clients can disconnect or be killed while their replies wait for
// the disk.
func TestDisconnectWhileReplyAwaitsSync(t *testing.T) {
	eachPath(t, durable.Always, 0, func(t *testing.T, s *Server, addr string, d *faultyDisk) {
		release := d.hold()
		defer release()
		cut, hangs, stays := dial(t, addr), dial(t, addr), dial(t, addr)
		for _, c := range []*peer{stays, cut, hangs} {
			c.send("SET k v\r\n")
		}
		<-d.entered
		s.awaitCalls(t, "set", 3)
		require.NoError(t, hangs.Close())
		killer := dial(t, addr)
		killer.send("CLIENT KILL ADDR " + cut.LocalAddr().String() + "\r\n") // locks all keys, so its reply also waits
		require.Empty(t, cut.readUntilClosed())
		stays.requireNoReply("a client that awaits the sync")
		release()
		killer.want(":1\r\n")
		stays.want("+OK\r\n")
		until(t, func() bool { return len(s.clients()) == 2 })
	})
}
