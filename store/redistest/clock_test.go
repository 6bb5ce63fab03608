package redistest

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/bridge"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/store"
)

// newWithClock returns a new manual clock and a fake that uses it.
func newWithClock(t *testing.T) (*Clock, *Server) {
	c := NewClock(time.Time{})
	return c, New(t, Options{Store: store.Options{Clock: c}})
}

func (s *Server) keys(t *testing.T) int64 {
	t.Helper()
	return bridge.Engine(s.store).Len(0) // includes expired keys that are not yet deleted
}

// awaitBlocked waits until n clients are blocked.
func awaitBlocked(t *testing.T, s *Server, n int64) {
	t.Helper()
	require.True(t, eventually(func() bool { return s.Store().Stats().Waiting == n }))
}

func TestClockFiresTimersInOrder(t *testing.T) {
	c := NewClock(time.Unix(1000, 0))
	var log strings.Builder
	at := func(d time.Duration, name string) store.Timer {
		return c.AfterFunc(d, func() { fmt.Fprintf(&log, "%s@%d ", name, c.Now().Unix()) })
	}
	at(3*time.Second, "c")
	at(time.Second, "a")
	never := at(2*time.Second, "never")
	at(2*time.Second, "b1")
	at(2*time.Second, "b2")
	c.AfterFunc(time.Second, func() { at(time.Second, "then") })
	at(-time.Second, "now")
	require.True(t, never.Stop())
	require.False(t, never.Stop())
	require.Empty(t, log.String())
	c.Advance(2 * time.Second)
	require.Equal(t, "now@1000 a@1001 b1@1002 b2@1002 then@1002 ", log.String())
	require.EqualValues(t, 1002, c.Now().Unix())
	log.Reset()
	c.Set(time.Unix(500, 0))
	require.EqualValues(t, 500, c.Now().Unix())
	c.Set(time.Unix(1002, 0))
	require.Empty(t, log.String())
	c.Set(time.Unix(9000, 0))
	require.Equal(t, "c@1003 ", log.String())
	require.EqualValues(t, 9000, c.Now().Unix())
}

// TestKeysExpireUnread checks that advancing the clock deletes expired keys without any read.
func TestKeysExpireUnread(t *testing.T) {
	clock, s := newWithClock(t)
	p := dial(t, s)
	for i := range 100 {
		p.do(fmt.Sprintf("SET k%d v PX %d", i, 1000+i), "+OK\r\n")
	}
	p.do("HSET h f v g w", ":2\r\n")
	require.EqualValues(t, 101, s.keys(t))
	clock.Advance(999 * time.Millisecond)
	require.EqualValues(t, 101, s.keys(t))
	for i := range 100 { // each key is deleted on time, not in a batch
		clock.Advance(time.Millisecond)
		require.EqualValues(t, 100-i, s.keys(t))
	}
	require.EqualValues(t, 100, s.Store().Stats().Expired)
	p.do("SET far v EX 86400", "+OK\r\n")
	clock.Set(clock.Now().Add(48 * time.Hour))
	require.EqualValues(t, 1, s.keys(t))
}

// TestExpiryEventsAreOrdered checks that the events for keys and hash fields arrive in order of expiration time.
func TestExpiryEventsAreOrdered(t *testing.T) {
	clock, s := newWithClock(t)
	p := dial(t, s)
	p.do("SET b v PX 2000", "+OK\r\n")
	p.do("SET a v PX 1000", "+OK\r\n")
	p.do("HSET h f v g w", ":2\r\n")
	p.do("HPEXPIRE h 1500 FIELDS 1 f", "*1\r\n:1\r\n")
	events, err := s.Store().Events(t.Context(), "*")
	require.NoError(t, err)
	defer events.Close()
	clock.Advance(2001 * time.Millisecond)
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	var got []string
	for range 3 { // the events are already queued, so Next does not block
		e, err := events.Next(ended)
		require.NoError(t, err)
		got = append(got, fmt.Sprint(e.Name, " ", e.Key))
	}
	require.Equal(t, []string{"expired a", "hexpired h", "expired b"}, got)
}

func TestClientsSeeTheClock(t *testing.T) {
	clock, s := newWithClock(t)
	p := dial(t, s)
	p.do("TIME", "*2\r\n$9\r\n946684800\r\n$1\r\n0\r\n")
	p.do("SET k v EX 100", "+OK\r\n")
	clock.Advance(40 * time.Second)
	p.do("PTTL k", ":60000\r\n")
	clock.Set(clock.Now().Add(-10 * time.Second))
	p.do("PTTL k", ":70000\r\n")
	p.do("TIME", "*2\r\n$9\r\n946684830\r\n$1\r\n0\r\n")
}

// lockProbingClock records whether key is locked when AfterWait is called.
type lockProbingClock struct {
	*Clock
	eng  *engine.Engine
	key  engine.Key
	held bool
}

func (c *lockProbingClock) AfterWait(d time.Duration, f func()) store.Timer {
	free := make(chan struct{})
	go func() {
		c.eng.Begin(engine.Plan{Keys: []engine.Key{c.key}}).Commit()
		close(free)
	}()
	select {
	case <-free:
		c.held = false
	case <-time.After(10 * time.Millisecond):
		c.held = true
	}
	return c.Clock.AfterWait(d, f)
}

// TestTimeoutBeginsBeforeTheWaitIsSeen checks that a blocking command starts its timer while its key is still
// locked. A test may advance the clock as soon as it sees the waiter.
func TestTimeoutBeginsBeforeTheWaitIsSeen(t *testing.T) {
	clock := &lockProbingClock{Clock: NewClock(time.Time{}), key: engine.KeyOf([]byte("k"))}
	s := New(t, Options{Store: store.Options{Clock: clock}})
	clock.eng = bridge.Engine(s.Store())
	p := dial(t, s)
	p.send("BLPOP k 5\r\n")
	awaitBlocked(t, s, 1)
	clock.Advance(5 * time.Second)
	p.want("*-1\r\n")
	require.True(t, clock.held)
}

func TestBlockedClientsTimeOut(t *testing.T) {
	clock, s := newWithClock(t)
	p := dial(t, s)
	for range 100 {
		p.send("BLPOP k 5\r\n")
		awaitBlocked(t, s, 1)
		clock.Advance(5*time.Second - 1)
		require.EqualValues(t, 1, s.Store().Stats().Waiting)
		clock.Advance(1)
		require.Zero(t, s.Store().Stats().Waiting)
		p.want("*-1\r\n")
	}
	p.send("BLPOP k 0\r\nPING\r\n")
	awaitBlocked(t, s, 1)
	clock.Advance(1000 * time.Hour)
	require.EqualValues(t, 1, s.Store().Stats().Waiting)
	dial(t, s).do("RPUSH k v", ":1\r\n")
	p.want("*2\r\n$1\r\nk\r\n$1\r\nv\r\n+PONG\r\n")
}

func TestServedWaiterStopsTimer(t *testing.T) {
	clock, s := newWithClock(t)
	p, pusher := dial(t, s), dial(t, s)
	p.send("BLPOP k 5\r\n")
	awaitBlocked(t, s, 1)
	pusher.do("RPUSH k v", ":1\r\n")
	p.want("*2\r\n$1\r\nk\r\n$1\r\nv\r\n")
	require.Empty(t, clock.timers)
}

func TestPauseFollowsTheClock(t *testing.T) {
	clock, s := newWithClock(t)
	admin, p := dial(t, s), dial(t, s)
	admin.do("CLIENT PAUSE 1000000 WRITE", "+OK\r\n")
	clock.Advance(900 * time.Second)
	admin.do("CLIENT PAUSE 1000000 WRITE", "+OK\r\n")
	p.send("SET k v\r\n")
	clock.Advance(900 * time.Second)
	admin.do("EXISTS k", ":0\r\n")
	clock.Advance(100 * time.Second)
	p.want("+OK\r\n")
}

func TestClockDrivesSeveralFakes(t *testing.T) {
	clock, a := newWithClock(t)
	b := New(t, Options{Store: store.Options{Clock: clock}})
	dial(t, a).do("SET k v EX 10", "+OK\r\n")
	dial(t, b).do("SET k v EX 20", "+OK\r\n")
	clock.Advance(15 * time.Second)
	require.Zero(t, a.keys(t))
	require.EqualValues(t, 1, b.keys(t))
	a.Close()
	require.Equal(t, []*Server{b}, clock.fakes)
	clock.Advance(15 * time.Second)
	require.Zero(t, b.keys(t))
}

// TestWaitsEndOnStoppedClock checks that timeouts, pauses and delays end in real time if the test does not advance
// the manual clock.
func TestWaitsEndOnStoppedClock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		clock, s := newWithClock(t)
		start := clock.Now()
		p, admin := dial(t, s), dial(t, s)
		require.NoError(t, p.SetDeadline(time.Time{}))
		took := func(send, want string) time.Duration {
			began := time.Now()
			p.do(send, want)
			return time.Since(began)
		}
		require.Equal(t, time.Second, took("BLPOP k 0.1", "*-1\r\n"),
			"a short timeout must last one second while the manual clock is stopped")
		require.Equal(t, 3*time.Second, took("BLPOP k 3", "*-1\r\n"))
		admin.do("CLIENT PAUSE 5000 WRITE", "+OK\r\n")
		require.Equal(t, 5*time.Second, took("SET k v", "+OK\r\n"))
		slow := s.Fault(Fault{Delay: 2 * time.Second})
		require.Equal(t, 2*time.Second, took("GET k", "$1\r\nv\r\n"))
		slow.Remove()
		require.Equal(t, start, clock.Now(), "the manual clock must not advance by itself")

		p.send("BLPOP none 10\r\n")
		awaitBlocked(t, s, 1)
		began := time.Now()
		for range 8 {
			time.Sleep(9 * time.Second)
			clock.Advance(time.Second)
		}
		require.EqualValues(t, 1, s.Store().Stats().Waiting,
			"the client must stay blocked while the test keeps advancing the clock")
		p.want("*-1\r\n")
		require.Equal(t, 82*time.Second, time.Since(began))
	})
}

// TestDefaultClockRunsAndAdvances checks that a fake's default clock follows real time and can also be advanced and
// set.
func TestDefaultClockRunsAndAdvances(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := New(t, Options{})
		p := dialNoDeadline(t, s)
		p.do("SET k v EX 60", "+OK\r\n")
		time.Sleep(20 * time.Second)
		s.Clock().Advance(15 * time.Second)
		p.do("TTL k", ":25\r\n")
		fork := s.Fork(t)
		fork.Clock().Advance(25 * time.Second)
		require.Zero(t, fork.keys(t))
		require.EqualValues(t, 1, s.keys(t))

		began := time.Now()
		p.send("BLPOP list 10\r\n")
		synctest.Wait()
		s.Clock().Advance(4 * time.Second)
		p.want("*-1\r\n")
		require.Equal(t, 6*time.Second, time.Since(began), "the rest of the timeout must elapse without Advance")
		p.do("TTL k", ":15\r\n")
		time.Sleep(15*time.Second + time.Second)
		synctest.Wait()
		require.Zero(t, s.keys(t), "the key must expire without Advance")
		s.Clock().Set(time.Unix(1e9, 0))
		time.Sleep(time.Second)
		p.do("TIME", "*2\r\n$10\r\n1000000001\r\n$1\r\n0\r\n")
	})
}
