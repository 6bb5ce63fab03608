package dropin

import (
	"net"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	original "github.com/alicebob/miniredis/v2"
	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/store/miniredis"
	"github.com/residedb/reside/store/miniredis/proto"
)

// fake is implemented by both the original miniredis and Reside's replacement.
type fake interface {
	sync.Locker
	Addr() string
	ClockTTL(bool)
	Close()
	CommandCount() int
	CurrentConnectionCount() int
	Dial() (net.Conn, error)
	Dump() string
	FastForward(time.Duration)
	Keys() []string
	Publish(string, string) int
	RequireUserAuth(string, string)
	Restart() error
	Seed(int)
	SetError(string)
	SetTime(time.Time)
	StartAddr(string) error
	TotalConnectionCount() int
	Type(string) string
}

// onBoth runs test on Reside's replacement and on the original miniredis, which validates the expectations.
func onBoth(t *testing.T, test func(*testing.T, fake)) {
	both(t, func(t *testing.T, f func(*testing.T)) { f(t) }, test)
}

func both(t *testing.T, within func(*testing.T, func(*testing.T)), test func(*testing.T, fake)) {
	for name, fresh := range map[string]func() fake{
		"miniredis": func() fake { return original.NewMiniRedis() },
		"reside":    func() fake { return miniredis.NewMiniRedis() },
	} {
		t.Run(name, func(t *testing.T) {
			within(t, func(t *testing.T) {
				m := fresh()
				defer m.Close()
				test(t, m)
			})
		})
	}
}

type client struct {
	*proto.Client
	t *testing.T
}

func dial(t *testing.T, m fake) client {
	nc, err := m.Dial()
	require.NoError(t, err)
	require.NoError(t, nc.SetDeadline(time.Now().Add(time.Minute)))
	t.Cleanup(func() { _ = nc.Close() })
	return client{proto.NewClient(nc), t}
}

const ok = "+OK\r\n"

// do sends a command, checks that the raw reply starts with want, and returns the reply.
func (c client) do(line, want string) string {
	c.t.Helper()
	got, err := c.Do(strings.Split(line, " ")...)
	require.NoError(c.t, err, line)
	require.True(c.t, strings.HasPrefix(got, want), "%s: got %q, want %q", line, got, want)
	return got
}

func (c client) expect(want string) {
	c.t.Helper()
	got, err := c.Read()
	require.NoError(c.t, err)
	require.Equal(c.t, want, got)
}

func TestKeysWaitForFastForward(t *testing.T) {
	both(t, synctest.Test, func(t *testing.T, m fake) {
		c, began := dial(t, m), time.Now()
		c.do("SET k v PX 100", ok)
		c.do("SET far v EX 3600", ok)
		c.do("BLPOP list 0.5", proto.NilList)
		c.do("PTTL k", proto.Int(100))
		time.AfterFunc(time.Second, func() { m.FastForward(time.Hour) })
		c.do("BLPOP list 2", proto.NilList)
		require.Equal(t, 2500*time.Millisecond, time.Since(began))
		c.do("DBSIZE", proto.Int(0))
		m.ClockTTL(true)
		c.do("SET k v EX 5", ok)
		time.Sleep(5 * time.Second)
		c.do("DBSIZE", proto.Int(0))
	})
}

func TestClockTTLPublishesExpiry(t *testing.T) {
	for name, pass := range map[string]func(m fake){
		"real time": func(m fake) { m.ClockTTL(true) },
		"SetTime": func(m fake) {
			m.SetTime(time.Now())
			m.ClockTTL(true)
			m.SetTime(time.Now().Add(time.Second))
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				m := miniredis.NewMiniRedis()
				defer m.Close()
				c := dial(t, m)
				c.do("CONFIG SET notify-keyspace-events Ex", ok)
				c.do("SET session x PX 300", ok)
				c.do("SUBSCRIBE __keyevent@0__:expired", proto.Array(proto.String("subscribe"), proto.String("__keyevent@0__:expired"), proto.Int(1)))
				time.Sleep(time.Second)
				pass(m)
				c.expect(proto.Strings("message", "__keyevent@0__:expired", "session"))
			})
		})
	}
}

func TestSetTimeIsIndependentOfTTLs(t *testing.T) {
	onBoth(t, func(t *testing.T, m fake) {
		c := dial(t, m)
		c.do("SET k v EX 100", ok)
		m.SetTime(time.Unix(1000, 0))
		m.FastForward(30 * time.Second)
		c.do("TIME", proto.Strings("1000", "0"))
		c.do("EXPIRETIME k", proto.Int(1070))
		c.do("SET k v EXAT 1010", ok)
		c.do("XADD s * f v", proto.String("1000000-0"))
		m.SetTime(time.Unix(5000, 0))
		c.do("OBJECT IDLETIME k", proto.Int(4000))
		c.do("TTL k", proto.Int(10))
	})
}

func TestDirectCallsReachClients(t *testing.T) {
	both(t, synctest.Test, func(t *testing.T, m fake) {
		c := dial(t, m)
		time.AfterFunc(time.Second, func() { call(m, "Push", "list", "job") })
		c.do("BLPOP list 0", proto.Strings("list", "job"))
		c.do("WATCH k", ok)
		call(m, "Set", "k", "v")
		c.do("MULTI", ok)
		c.do("EXEC", proto.NilList)
		c.do("SUBSCRIBE news", "*3")
		require.Equal(t, 1, m.Publish("news", "hello"))
		c.expect(proto.Strings("message", "news", "hello"))
	})
}

func TestSetError(t *testing.T) {
	onBoth(t, func(t *testing.T, m fake) {
		m.SetError("boom")
		c := dial(t, m)
		c.do("SET k v", proto.Error("boom"))
		m.SetError("two\r\nlines")
		c.do("NOSUCH", proto.Error("two  lines"))
		m.SetError("")
		c.do("GET k", proto.Nil)
		require.Equal(t, 1, m.CommandCount())
	})
}

func TestUsers(t *testing.T) {
	onBoth(t, func(t *testing.T, m fake) {
		c, other := dial(t, m), dial(t, m)
		c.do("PING", "+PONG")
		m.RequireUserAuth("ada", "secret")
		c.do("GET k", "-NOAUTH")
		for _, wrong := range []string{"AUTH secret", "AUTH ada x", "AUTH bob ", "HELLO 3 AUTH default secret"} {
			c.do(wrong, "-WRONGPASS")
		}
		c.do("HELLO 3 AUTH ada secret", "%7")
		c.do("GET k", proto.NilResp3)
		other.do("GET k", "-NOAUTH")
		m.RequireUserAuth("ada", "")
		other.do("GET k", proto.Nil)
	})
}

func TestSeed(t *testing.T) {
	onBoth(t, func(t *testing.T, m fake) {
		c := dial(t, m)
		c.do("SADD s a b c d e f g h", ":8")
		picks := func(seed int) (all string) {
			m.Seed(seed)
			for range 20 {
				all += c.do("SRANDMEMBER s", "$1")
			}
			return all
		}
		first := picks(0)
		require.NotEqual(t, first, picks(1))
		require.Equal(t, first, picks(0))
	})
}

func TestUnorderedRepliesAreSorted(t *testing.T) {
	onBoth(t, func(t *testing.T, m fake) {
		c, sorted := dial(t, m), strings.Split("abcdefghijklmnopqrstuvwxyz", "")
		for _, k := range sorted {
			c.do("HSET "+k+" b 1 aa 2", ":2")
		}
		c.do("SCAN 0", proto.Array(proto.String("0"), proto.Strings(sorted...)))
		c.do("EVAL return(redis.call('KEYS','*')) 0", proto.Strings(sorted...))
		c.do("HGETALL a", proto.Strings("aa", "2", "b", "1"))
	})
}

func TestRestart(t *testing.T) {
	onBoth(t, func(t *testing.T, m fake) {
		require.NoError(t, m.StartAddr("127.0.0.1:0"))
		addr, c := m.Addr(), dial(t, m)
		require.Error(t, m.StartAddr(addr))
		c.do("SET k v", ok)
		sha, _ := proto.ReadString(c.do("SCRIPT LOAD return(redis.call('GET','k'))", "$40"))
		m.Close()
		require.NoError(t, m.Restart())
		_, err := c.Do("PING")
		require.Error(t, err)
		require.Equal(t, addr, m.Addr())
		again, err := proto.Dial(addr)
		require.NoError(t, err)
		defer func() { _ = again.Close() }()
		client{again, t}.do("EVALSHA "+sha+" 0", proto.String("v"))
		require.Equal(t, []int{1, 1, 2}, []int{m.CurrentConnectionCount(), m.TotalConnectionCount(), m.CommandCount()})
	})
}

func TestClientOfACluster(t *testing.T) {
	onBoth(t, func(t *testing.T, m fake) {
		require.NoError(t, m.StartAddr("127.0.0.1:0"))
		c := redis.NewClusterClient(&redis.ClusterOptions{Addrs: []string{m.Addr()}})
		defer func() { _ = c.Close() }()
		require.NoError(t, c.MSet(t.Context(), "a", 1, "b", 2).Err())
		require.Equal(t, []string{"a", "b"}, m.Keys())
	})
}

func TestLockBlocksClients(t *testing.T) {
	onBoth(t, func(t *testing.T, m fake) {
		c, unlocked := dial(t, m), make(chan bool, 1)
		m.Lock()
		time.AfterFunc(20*time.Millisecond, func() { unlocked <- true; m.Unlock() })
		c.do("GET k", proto.Nil)
		require.Len(t, unlocked, 1)
	})
}
