package dropin

import (
	"bufio"
	"crypto/tls"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	original "github.com/alicebob/miniredis/v2"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/store/miniredis"
	"github.com/residedb/reside/store/miniredis/proto"
	"github.com/residedb/reside/store/miniredis/server"
)

func echo(c *server.Peer, cmd string, args []string) { c.WriteStrings(append([]string{cmd}, args...)) }

func TestCustomCommands(t *testing.T) {
	m := miniredis.RunT(t)
	s, c := m.Server(), dial(t, m)
	require.NoError(t, s.Register("config", echo))
	require.NoError(t, s.Register("mute", func(*server.Peer, string, []string) {}))
	require.NoError(t, s.Register("half", func(c *server.Peer, _ string, _ []string) { c.WriteFloat(0.5) }, server.ReadOnlyOption()))
	require.ErrorContains(t, s.Register("Config", echo), "already registered")
	c.do("Config x", proto.Strings("CONFIG", "x"))
	c.do("EVAL return(redis.call('config','y')) 0", proto.Strings("CONFIG", "y"))
	c.do("EVAL_RO return(redis.call('config')) 0", "-ERR Write commands")
	c.do("EVAL_RO return(redis.call('half')) 0", proto.String("0.5"))
	c.do("EVAL return(redis.call('mute')) 0", "-ERR the command handler")
	c.do("HELLO 3", "%7")
	c.do("HALF", proto.Float(0.5))

	var out strings.Builder
	p := server.NewPeer(bufio.NewWriter(&out))
	for _, line := range []string{"SELECT 1", "INCR n", "MULTI", "EVAL return(2) 0"} {
		s.Dispatch(p, strings.Fields(line))
	}
	p.Flush()
	require.Equal(t, ok+":1\r\n-ERR 'multi' is only available on a client connection\r\n:2\r\n", out.String())
	require.True(t, m.DB(1).Exists("n"))
}

// TestSameCommandNamesCanBeRegistered checks that Register accepts the same names as in miniredis. It fails for a
// new command until package standin lists that command as overridable.
func TestSameCommandNamesCanBeRegistered(t *testing.T) {
	m, theirs := miniredis.RunT(t), original.RunT(t).Server()
	names, err := dial(t, m).DoStrings("COMMAND", "LIST")
	require.NoError(t, err)
	require.Contains(t, names, "get")
	for _, name := range names {
		if !strings.Contains(name, "|") {
			assert.Equal(t, theirs.IsRegisteredCommand(name), m.Server().Register(name, echo) != nil, name)
		}
	}
}

func TestHookInAPipeline(t *testing.T) {
	m := miniredis.RunT(t)
	m.Server().SetPreHook(func(c *server.Peer, cmd string, _ ...string) bool {
		if cmd == "GET" {
			c.WriteBulk(m.Type("n"))
		}
		return cmd == "GET"
	})
	nc, err := m.Dial()
	require.NoError(t, err)
	_, err = nc.Write([]byte(strings.Repeat(proto.Strings("INCR", "n")+proto.Strings("get", "n"), 1000)))
	require.NoError(t, err)
	c := client{proto.NewClient(nc), t}
	for i := range 1000 {
		c.expect(proto.Int(i + 1))
		c.expect(proto.String("string"))
	}
}

func TestHandlerSeesItsClientLeave(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, left := miniredis.NewMiniRedis(), make(chan bool, 1)
		defer m.Close()
		c := dial(t, m)
		require.NoError(t, m.Server().Register("HANG", func(p *server.Peer, _ string, _ []string) {
			p.OnDisconnect(func() { left <- true })
			p.WriteOK()
			for p.Flush(); !p.Closed(); {
				time.Sleep(time.Second)
			}
		}))
		c.do("HANG", ok)
		require.NoError(t, c.Close())
		time.Sleep(time.Minute)
		require.Len(t, left, 1)
		require.Zero(t, m.CurrentConnectionCount())
	})
}

// TestCloseLeaksNoGoroutines runs in a synctest bubble, which fails if a goroutine remains.
func TestCloseLeaksNoGoroutines(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := miniredis.NewMiniRedis()
		m.NewSubscriber().Subscribe("unread")
		for _, line := range []string{"BLPOP k 0", "PUBLISH unread x", "SUBSCRIBE c", "WAIT 1 0", "CLIENT PAUSE 1000000", "GET k"} {
			nc, _ := m.Dial()
			require.NoError(t, proto.Write(nc, strings.Fields(line)))
			synctest.Wait()
		}
		began := time.Now()
		m.Close()
		require.Zero(t, time.Since(began))
		require.Error(t, m.Ctx.Err())
	})
}

func TestCloseEndsAScript(t *testing.T) {
	m, begun := miniredis.RunT(t), make(chan bool)
	require.NoError(t, m.Server().Register("BEGUN", func(p *server.Peer, _ string, _ []string) { p.WriteOK(); close(begun) }))
	c := dial(t, m)
	go func() { <-begun; m.Close() }()
	_, _ = c.Do("EVAL", "redis.call('begun') while true do end", "1", "k")
	require.NoError(t, m.Set("k", "free again"))
}

func TestSubscriber(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := miniredis.NewMiniRedis()
		defer m.Close()
		c, sub := dial(t, m), m.NewSubscriber()
		require.Equal(t, []int{1, 2, 1}, []int{sub.Subscribe("news"), sub.Psubscribe("x*"), m.PubSubNumPat()})
		go func() {
			m.Publish("xy", "0")
			m.Publish("news", "1")
			sub.Publish("news", "2")
			_, _ = c.Do("PUBLISH", "news", "3")
			sub.Close()
		}()
		require.Equal(t, miniredis.PubsubPmessage{Pattern: "x*", Channel: "xy", Message: "0"}, <-sub.Pmessages())
		heard := ""
		for msg := range sub.Messages() {
			heard += msg.Message
			time.Sleep(time.Second)
		}
		require.Equal(t, "123", heard)
		require.Empty(t, m.PubSubChannels(""))
	})
}

func TestPublishDoesNotWaitForSubscriber(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := miniredis.NewMiniRedis()
		defer m.Close()
		c, read, unread := dial(t, m), m.NewSubscriber(), m.NewSubscriber()
		read.Subscribe("news")
		unread.Psubscribe("n*")
		var want, got []string
		for i := range 300 { // more than the channel holds
			want = append(want, strconv.Itoa(i), "direct")
			c.do("PUBLISH news "+strconv.Itoa(i), proto.Int(2))
			require.Equal(t, 2, m.Publish("news", "direct"))
		}
		read.Close()
		unread.Close()
		for msg := range read.Messages() {
			got = append(got, msg.Message)
		}
		require.Equal(t, want, got)
	})
}

func TestBareServerWithTLS(t *testing.T) {
	web := httptest.NewTLSServer(nil) // for its certificate
	web.Close()
	s, err := server.NewServerTLS(":0", &tls.Config{Certificates: web.TLS.Certificates})
	require.NoError(t, err)
	defer s.Close()
	require.True(t, s.Addr().IP.IsLoopback())
	require.NoError(t, s.Register("GET", echo))
	c, err := proto.DialTLS(s.Addr().String(), web.Client().Transport.(*http.Transport).TLSClientConfig)
	require.NoError(t, err)
	defer func() { _ = c.Close() }()
	client{c, t}.do("get k", proto.Strings("GET", "k"))
	client{c, t}.do("PING", "-ERR unknown command")
}

func TestBadInput(t *testing.T) {
	m, err := miniredis.RunTLS(nil)
	require.ErrorContains(t, err, "no certificate")
	require.ErrorContains(t, m.StartAddr("127.0.0.1"), "missing port")
	require.Nil(t, m.Server())
	require.PanicsWithValue(t, "miniredis: database 256 is out of range 0 to 255", func() { m.Select(256) })
	_, err = m.XAdd("s", "*", []string{"odd"})
	require.Error(t, err)
	require.Empty(t, m.Keys())
	for _, broken := range []string{"", "\n", "$5\r\nab", "*2\r\n:1\r\n", "$x\r\n", "?\r\n", "%1\r\n*0\r\n:1\r\n"} {
		_, err = proto.Parse(broken)
		require.Error(t, err, broken)
		_, err = server.ParseReply(bufio.NewReader(strings.NewReader(broken)))
		require.Error(t, err, broken)
	}
}

// TestAdminCommands checks that the fake survives persistence, replication and cluster commands.
func TestAdminCommands(t *testing.T) {
	m := miniredis.RunT(t)
	c := dial(t, m)
	for line := range strings.SplitSeq("INFO everything,SAVE,BGSAVE,LASTSAVE,ROLE,CONFIG GET *,REPLICAOF NO ONE,CLIENT LIST,CLUSTER INFO,CLUSTER NODES,CLUSTER SHARDS,ASKING,RESET", ",") {
		c.do(line, "")
	}
	_, _ = c.Do("SHUTDOWN", "NOSAVE")
	m.Close()
	dial(t, m).do("PING", "+PONG")
}

// TestRunIsCheap compares allocation counts with miniredis. The timings are in internal/bench.
func TestRunIsCheap(t *testing.T) {
	require.Less(t, testing.AllocsPerRun(20, func() { miniredis.RunT(t).Close() }), testing.AllocsPerRun(20, func() { original.RunT(t).Close() }))
}
