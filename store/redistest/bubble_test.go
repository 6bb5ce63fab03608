package redistest

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/types"
)

// dialNoDeadline returns a peer without a deadline, for tests that advance virtual time by days.
func dialNoDeadline(t testing.TB, s *Server) *peer {
	p := dial(t, s)
	require.NoError(t, p.SetDeadline(time.Time{}))
	return p
}

func TestVirtualTimeouts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := New(t, Options{})
		p, other := dialNoDeadline(t, s), dialNoDeadline(t, s)
		took := func(want time.Duration, f func()) {
			t.Helper()
			began := time.Now()
			f()
			require.Equal(t, want, time.Since(began))
		}
		took(90*time.Second, func() { p.do("BLPOP k 90", "*-1\r\n") })
		took(time.Hour, func() {
			p.send("BLPOP k 0\r\n")
			time.Sleep(time.Hour)
			other.do("RPUSH k v", ":1\r\n")
			p.want("*2\r\n$1\r\nk\r\n$1\r\nv\r\n")
		})
		took(time.Minute, func() {
			p.do("CLIENT PAUSE 60000 ALL", "+OK\r\n")
			other.do("GET k", "$-1\r\n")
		})
		took(0, func() { p.do("SET k v EX 100", "+OK\r\n") })
		time.Sleep(99 * time.Second)
		p.do("PTTL k", ":1000\r\n")
		time.Sleep(time.Second)
		p.do("GET k", "$-1\r\n")
	})
}

func TestKeysExpireExactlyOnTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := New(t, Options{}).Fork(t)
		p := dialNoDeadline(t, s)
		p.do("SET first v PX 990", "+OK\r\n") // background expiration sleeps after deleting this key
		p.do("SET k v EX 1", "+OK\r\n")
		p.do("SET typed v EX 1", "+OK\r\n")
		p.do("HSET h f v g w", ":2\r\n")
		p.do("HEXPIRE h 1 FIELDS 1 f", "*1\r\n:1\r\n")
		time.Sleep(999 * time.Millisecond)
		p.do("PTTL k", ":1\r\n")
		time.Sleep(time.Millisecond)
		p.do("KEYS *", "*1\r\n$1\r\nh\r\n")
		p.do("GET k", "$-1\r\n")
		p.do("HGET h f", "$-1\r\n")
		_, there, err := types.NewString[string](s.Store(), "typed").Get(t.Context())
		require.NoError(t, err)
		require.False(t, there)
	})
}

func TestAddrFailsInBubble(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := &recorder{TB: t}
		require.Contains(t, r.run(func() { New(r, Options{}).Addr() }), "Dialer: fake.Dial")
	})
}

// TestLocalhostInBubbles checks that localhost can be resolved in successive synctest bubbles. It needs a new
// process, in which no other test has used the resolver.
func TestLocalhostInBubbles(t *testing.T) {
	if os.Getenv("REDISTEST_ALONE") == "" {
		for _, resolver := range []string{"go", "cgo"} {
			alone := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$")
			alone.Env = append(os.Environ(), "REDISTEST_ALONE=1", "GODEBUG=netdns="+resolver)
			out, err := alone.CombinedOutput()
			require.NoError(t, err, "%s", out)
		}
		return
	}
	for range 2 {
		synctest.Test(t, func(t *testing.T) {
			_, err := net.DefaultResolver.LookupIPAddr(t.Context(), "localhost") // as go-redis does
			require.NoError(t, err)
		})
	}
}

// TestVirtualDayIsFast runs a virtual day with a key that expires each minute, a blocked client and an idle client.
// A periodic timer in the fake would make it slow.
func TestVirtualDayIsFast(t *testing.T) {
	const day = 24 * time.Hour
	synctest.Test(t, func(t *testing.T) {
		passDay(t, day)
		const idleHours = 300 * 24
		wakeups := testenv.Wakeups(func() { time.Sleep(idleHours * time.Hour) })
		require.Less(t, wakeups, int64(idleHours), "expected less than one wakeup per idle hour")
	})
}

func passDay(t *testing.T, day time.Duration) {
	s := New(t, Options{})
	p, blocked := dialNoDeadline(t, s), dialNoDeadline(t, s)
	const keys = 24 * 60
	for i := range keys {
		p.do(fmt.Sprintf("SET k%d v EX %d", i, (i+1)*60), "+OK\r\n")
	}
	began := time.Now()
	blocked.send("BLPOP list 86400\r\n")
	time.Sleep(day/2 + time.Second)
	require.EqualValues(t, keys/2, s.keys(t), "expired keys must be deleted without being read")
	time.Sleep(day / 2)
	require.Zero(t, s.keys(t))
	require.EqualValues(t, keys, s.Store().Stats().Expired)
	blocked.want("*-1\r\n")
	p.do("PING", "+PONG\r\n")
	require.Equal(t, day+time.Second, time.Since(began))
}
