package remote_test

import (
	"context"
	"crypto/tls"
	"net"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/remote"
	"github.com/residedb/reside/types"
)

// TestLoopsOutlastRefusedLogins changes the password on the server, and changes it back after a call has given up.
func TestLoopsOutlastRefusedLogins(t *testing.T) {
	t.Parallel()
	server := oracle.NodeAt(t, oracle.StartRedis(t))
	server.Must("ACL SETUSER app on >old allkeys +@all")
	server.Must("XGROUP CREATE stream g 0 MKSTREAM")
	s := open(t, remote.Options{Username: "app", Password: "old", RetryTimeout: 50 * time.Millisecond}, server.Addr)
	stream := types.NewStream[string](s, "stream")
	var loops sync.WaitGroup
	defer loops.Wait()
	loops.Go(func() {
		_, err := firstOf(stream.Follow(t.Context(), types.EntryID{}))
		assert.NoError(t, err)
	})
	loops.Go(func() {
		_, err := firstOf(stream.Group("g").Messages(t.Context(), "worker"))
		assert.NoError(t, err)
	})
	until(t, func() bool { return must(server.Blocked()) == 2 })
	server.Must("ACL SETUSER app resetpass >new")
	server.Must("CLIENT KILL USER app")
	until(t, func() bool {
		_, err := s.Len(t.Context())
		return assert.Error(t, err) && s.Stats().Remote.DialFailures > 30
	})
	server.Must("ACL SETUSER app >old")
	server.Must("XADD stream * value v")
}

func TestStaleCredentialsAreRetried(t *testing.T) {
	t.Parallel()
	server := oracle.NodeAt(t, oracle.StartRedis(t))
	server.Must("ACL SETUSER app on >new allkeys +@all")
	var asked atomic.Int64
	s := remote.New(remote.Options{Addresses: []string{server.Addr}, Credentials: func(context.Context) (string, string, error) {
		if asked.Add(1) < 3 {
			return "app", "old", nil
		}
		return "app", "new", nil
	}})
	defer func() { _ = s.Close() }()
	_, err := s.Len(t.Context())
	require.NoError(t, err)
}

// replying starts a server that sends a text to each client, and then closes the connection.
func replying(t *testing.T, text string) (addr string) {
	l := must(net.Listen("tcp", "127.0.0.1:0"))
	t.Cleanup(func() { _ = l.Close() })
	go func() {
		for c, err := l.Accept(); err == nil; c, err = l.Accept() {
			_, _ = c.Read(make([]byte, 4096))
			_, _ = c.Write([]byte(text))
			_ = c.Close()
		}
	}()
	return l.Addr().String()
}

func TestConnectErrorsNameAddressAndRemedy(t *testing.T) {
	t.Parallel()
	start := func(command string) string {
		server := oracle.NodeAt(t, oracle.StartRedis(t))
		server.Must(command)
		return server.Addr
	}
	plain, locked, full := start("PING"), start("CONFIG SET requirepass hunter2"), start("CONFIG SET maxclients 1")
	cluster := oracle.NodeAt(t, oracle.StartRedis(t, "--cluster-enabled", "yes", "--cluster-port", strconv.Itoa(oracle.FreePort(t))))
	cluster.Must("CLUSTER ADDSLOTSRANGE 0 16383")
	for _, c := range []struct {
		addr, want string
		o          remote.Options
		is         error
	}{
		{addr: locked, want: "set Options.Password"},
		{addr: locked, want: "check Options.Username and Options.Password", o: remote.Options{Password: "hunter3"}},
		{addr: plain, want: "remove Options.Password", o: remote.Options{Password: "hunter2"}},
		{addr: locked, want: "set Options.SentinelPassword", o: remote.Options{Sentinel: "g", Password: "hunter2"}},
		{addr: locked, want: "Options.SentinelUsername", o: remote.Options{Sentinel: "g", SentinelPassword: "hunter3"}},
		{addr: plain, want: "remove Options.Sentinel", o: remote.Options{Sentinel: "g"}},
		{addr: cluster.Addr, want: "only database 0", o: remote.Options{Database: 2}, is: store.ErrDB},
		{addr: plain, want: "Options.Database", o: remote.Options{Database: 99}, is: store.ErrDB},
		{addr: plain + "/2", want: "redis://" + plain + "/2"},
		{addr: full, want: "max number of clients"},
		{addr: replying(t, "-ERR max number of clients reached\r\n"), want: "max number of clients", o: remote.Options{Password: "hunter2"}},
		{addr: replying(t, "-ERR unknown command\r\n"), want: "without TLS", o: remote.Options{TLS: new(tls.Config)}},
		{addr: plain, want: "without TLS", o: remote.Options{TLS: new(tls.Config), Timeout: time.Second}},
		{addr: replying(t, ""), want: "rediss://"},
	} {
		c.o.Addresses = []string{c.addr}
		_, err := remote.Open(t.Context(), c.o)
		if !assert.ErrorContains(t, err, c.want) {
			continue
		}
		assert.ErrorContains(t, err, c.addr)
		assert.NotContains(t, err.Error(), "hunter")
		if c.is != nil {
			assert.ErrorIs(t, err, c.is)
		}
	}
}

func TestInvalidAddressIsRefusedAtOnce(t *testing.T) {
	t.Parallel()
	for _, addr := range []string{"127.0.0.1:", "127.0.0.1:99999", "default:hunter2@127.0.0.1", "127.0.0.1:1?password=hunter2"} {
		s := remote.New(remote.Options{Addresses: []string{addr}, RetryTimeout: time.Second})
		_, err := s.Len(t.Context())
		require.ErrorContains(t, err, "Options.Addresses[0]")
		require.NotContains(t, err.Error(), "hunter")
		require.Zero(t, s.Stats().Remote.DialFailures)
		require.NoError(t, s.Close())
	}
}

func TestLostConnectionNamesAddress(t *testing.T) {
	t.Parallel()
	_, link, s := behindProxy(t, remote.Options{Timeout: 10 * time.Minute})
	link.CutAfter(0)
	_, err := types.NewCounter(s, "n").Incr(t.Context())
	require.ErrorIs(t, err, remote.ErrUnknown)
	require.True(t, strings.Contains(err.Error(), "connection to "+link.Addr), err)
}
