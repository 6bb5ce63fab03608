package psync_test

import (
	"context"
	"flag"
	"fmt"
	"net"
	"path/filepath"
	"regexp"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/replicate"
	"github.com/residedb/reside/replicate/psync"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/resp"
	"github.com/residedb/reside/types"
)

func TestMain(m *testing.M) {
	// Most parallel tests wait for Redis's replication cron, so by default more of them run than there are processors.
	if err := flag.Set("test.parallel", strconv.Itoa(max(6, runtime.GOMAXPROCS(0)))); err != nil {
		panic(err)
	}
	goleak.VerifyTestMain(m)
}

// liveCopy is a store that follows a server, with a client for each.
type liveCopy struct {
	store       *store.Store
	server, own *oracle.Client
	end         context.CancelFunc
	ended       chan error

	mu      sync.Mutex
	changes []psync.Status
	conns   []net.Conn
}

func follow(t *testing.T, addr string, o psync.Options) *liveCopy {
	c := &liveCopy{store: store.New(store.Options{Follower: true}), ended: make(chan error, 1)}
	srv := resp.NewServer(c.store, resp.Options{})
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	go func() { _ = srv.Serve(l) }()
	c.server, c.own = dial(t, addr), dial(t, l.Addr().String())
	o.Address = addr
	o.Changed = func(s psync.Status) {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.changes = append(c.changes, s)
	}
	o.Dial = func(ctx context.Context, network, address string) (net.Conn, error) {
		nc, err := new(net.Dialer).DialContext(ctx, network, address)
		c.mu.Lock()
		defer c.mu.Unlock()
		c.conns = append(c.conns, nc)
		return nc, err
	}
	var ctx context.Context
	ctx, c.end = context.WithCancel(t.Context())
	go func() { c.ended <- psync.Follow(ctx, c.store, o) }()
	t.Cleanup(func() {
		c.end()
		select {
		case err := <-c.ended:
			require.ErrorIs(t, err, context.Canceled)
		case <-time.After(testenv.HangTimeout):
			require.Fail(t, "Follow did not return after its context was canceled")
		}
		require.NoError(t, srv.Close())
		require.NoError(t, c.store.Close())
	})
	return c
}

func dial(t testing.TB, addr string) *oracle.Client {
	c, err := oracle.Dial(addr, 2)
	require.NoError(t, err)
	t.Cleanup(c.Close)
	return c
}

func (c *liveCopy) last() psync.Status {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.changes) == 0 {
		return psync.Status{}
	}
	return c.changes[len(c.changes)-1]
}

// loads returns the number of full syncs.
func (c *liveCopy) loads() (n int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for i, s := range c.changes {
		if s.Phase == psync.Loading && (i == 0 || c.changes[i-1].Phase != psync.Loading) {
			n++
		}
	}
	return n
}

// disconnect closes the current connection to simulate a network failure.
func (c *liveCopy) disconnect() {
	c.mu.Lock()
	defer c.mu.Unlock()
	_ = c.conns[len(c.conns)-1].Close()
}

func do(t testing.TB, c *oracle.Client, words ...string) oracle.Value {
	v, err := c.Do(words...)
	require.NoError(t, err, "%.100q", words)
	return v
}

// wait waits until the copy has caught up with the server.
func (c *liveCopy) wait(t *testing.T) {
	t.Helper()
	for end := time.Now().Add(testenv.HangTimeout); do(t, c.server, "WAIT", "1", "100").Text != "1"; {
		select {
		case err := <-c.ended:
			require.NoError(t, err, "Follow ended unexpectedly")
		default:
		}
		require.True(t, time.Now().Before(end), "%+v", c.last())
	}
}

// requireSame checks that the copy has the same data as the server. It retries, because keys may be about
// to expire.
func (c *liveCopy) requireSame(t *testing.T, what string) {
	t.Helper()
	c.wait(t)
	both := func() (server, own string) {
		server, own = oracle.Contents(t, c.server), oracle.Contents(t, c.own)
		if do(t, c.server, "PEXPIRETIME", "").Kind == '-' {
			return oracle.WithoutTTLs(server), oracle.WithoutTTLs(own)
		}
		return server, own
	}
	server, own := both()
	for end := time.Now().Add(testenv.HangTimeout); server != own && time.Now().Before(end); server, own = both() {
		<-time.After(10 * time.Millisecond)
	}
	require.Equal(t, server, own, what)
}

func info(t *testing.T, c *oracle.Client, name string) string {
	for line := range strings.SplitSeq(do(t, c, "INFO").Text, "\r\n") {
		if value, ok := strings.CutPrefix(line, name+":"); ok {
			return value
		}
	}
	return ""
}

// noSyncDelay holds the arguments that make a server start a full sync immediately.
var noSyncDelay = []string{"--repl-diskless-sync-delay", "0"}

func start(t testing.TB, args ...string) string {
	return oracle.StartRedis(t, append(args, noSyncDelay...)...)
}

// servers returns a start function for each server that the tests replicate from, by name.
func servers() map[string]func(t testing.TB, args ...string) string {
	all := map[string]func(t testing.TB, args ...string) string{"redis-server": start}
	for _, name := range oracle.OtherVersions() {
		all[name] = func(t testing.TB, args ...string) string {
			return oracle.StartOther(t, name, append(args, noSyncDelay...)...)
		}
	}
	return all
}

// noContent matches the scripts to skip: those that do not change data, and those with random picks from a small
// set, on which old servers loop indefinitely.
var noContent = regexp.MustCompile(`(pubsub|server|connection|random)[^/]*$`)

// skippedScripts lists the scripts to skip on particular servers. Redis 6.0 loops on random picks from a small set
// and accepts expiration times that overflow. Valkey has a different HSETEX.
var skippedScripts = map[string]bool{
	"redis-6.0 set.script": true, "redis-6.0 string.script": true,
	"valkey-9.1 hash_8.0.script": true, "valkey-9.2 hash_8.0.script": true,
}

// TestCopyOfEveryCommand runs the command scripts on a real server and checks that the copy is equal after each
// script, for both the initial snapshot and the stream.
func TestCopyOfEveryCommand(t *testing.T) {
	testenv.Slow(t)
	paths, err := filepath.Glob("../../internal/command/testdata/*.script")
	require.NoError(t, err)
	require.NotEmpty(t, paths)
	for _, name := range testenv.Long(append(oracle.OtherVersions(), "redis-server"), testenv.Short([]string{"redis-8.0", "valkey-9.1"}, []string{"redis-8.0"})) {
		t.Run(name, func(t *testing.T) {
			addr := servers()[name](t)
			first := dial(t, addr)
			for i := range 300 {
				do(t, first, "HSET", fmt.Sprint("hash", i), "field", strings.Repeat("v", i))
			}
			c := follow(t, addr, psync.Options{})
			c.wait(t)
			for _, path := range paths {
				// After a RESTORE whose TTL overflows, an older server sends an invalid command.
				triggersBugs := filepath.Base(path) == "fixes_8.12.script" && name != "redis-8.12"
				if noContent.MatchString(path) || triggersBugs || skippedScripts[name+" "+filepath.Base(path)] {
					continue
				}
				f, err := oracle.Parse(path)
				require.NoError(t, err)
				for _, cs := range f.Cases {
					run(t, addr, cs)
				}
				t.Log(filepath.Base(path))
				c.requireSame(t, filepath.Base(path))
				do(t, c.server, "FLUSHALL")
			}
			require.Equal(t, 1, c.loads())
		})
	}
}

// run sends the commands of c to addr, except for DEBUG, SHUTDOWN, WAIT and CLIENT. It skips cases that block.
func run(t *testing.T, addr string, c oracle.Case) {
	for _, s := range c.Steps {
		if s.Blocks || s.Send == nil {
			return
		}
	}
	conns := map[string]*oracle.Client{}
	for _, s := range c.Steps {
		if conns[s.Conn] == nil {
			conns[s.Conn] = dial(t, addr)
		}
		if name := strings.ToUpper(s.Send[0]); name == "DEBUG" || name == "SHUTDOWN" || name == "WAIT" || name == "CLIENT" {
			continue
		}
		if _, err := conns[s.Conn].Do(s.Send...); err != nil {
			return // the server closed the connection
		}
	}
	for _, conn := range conns {
		conn.Close()
	}
}

// TestReconnectResumesOrResyncs checks that the copy resumes with a partial sync after a disconnection, and does a
// full sync if the backlog has overflowed.
func TestReconnectResumesOrResyncs(t *testing.T) {
	c := follow(t, start(t, "--repl-backlog-size", "1mb"), psync.Options{})
	c.wait(t)
	for i := range 20 {
		for j := range 50 {
			do(t, c.server, "MULTI")
			do(t, c.server, "RPUSH", "list", fmt.Sprint(i, j))
			do(t, c.server, "INCR", "n")
			do(t, c.server, "EXEC")
		}
		c.disconnect()
	}
	c.requireSame(t, "after cuts")
	require.Equal(t, "1", info(t, c.server, "sync_full"))
	require.NotEqual(t, "0", info(t, c.server, "sync_partial_ok"))
	require.Equal(t, psync.Following, c.last().Phase)
	require.Equal(t, info(t, c.server, "master_replid"), c.last().ID)

	func() {
		c.mu.Lock() // delays the reconnection
		defer c.mu.Unlock()
		do(t, c.server, "CLIENT", "KILL", "TYPE", "replica")
		for range 3 {
			do(t, c.server, "SET", "long", strings.Repeat("v", 1<<20))
		}
	}()
	c.requireSame(t, "after a full sync")
	require.Equal(t, "2", info(t, c.server, "sync_full"))
}

// TestStreamTrimMatchesPrimary checks trimming with LIMIT, which Redis propagates in a form that it would reject
// from a client.
func TestStreamTrimMatchesPrimary(t *testing.T) {
	p := redis(t, "--stream-node-max-entries", "2", "--repl-diskless-sync", "no")
	r := replicaOf(t, p)
	for range 9 {
		p.Must("XADD s MAXLEN ~ 6 LIMIT 2 * limit 1")
	}
	require.Equal(t, "2", p.Must("XTRIM s LIMIT 2 MAXLEN ~ 0"))
	requireSame(t, p, r.Node)
}

// TestKeysOfAMovingSlotAreFollowed checks that the replica applies RESTORE-ASKING, which a cluster node propagates
// when it imports a key.
func TestKeysOfAMovingSlotAreFollowed(t *testing.T) {
	p := redis(t, "--repl-diskless-sync", "no")
	r := replicaOf(t, p)
	p.Must("SET k v")
	p.Must("RESTORE-ASKING moved 3600000", p.Must("DUMP k"))
	requireSame(t, p, r.Node)
}

// TestReplicaDeliversMessages checks that a subscriber of the copy receives a message after the writes of the same
// transaction are visible.
func TestReplicaDeliversMessages(t *testing.T) {
	c := follow(t, start(t), psync.Options{})
	c.wait(t)
	do(t, c.own, "SUBSCRIBE", "channel")
	do(t, c.server, "MULTI")
	do(t, c.server, "PUBLISH", "channel", "hello")
	do(t, c.server, "SET", "k", "v")
	do(t, c.server, "EXEC")
	v, err := c.own.Receive()
	require.NoError(t, err)
	require.Equal(t, `["message" "channel" "hello"]`, v.String())
	k, _, err := types.NewString[string](c.store, "k").Get(t.Context())
	require.NoError(t, err)
	require.Equal(t, "v", k)
}

// TestCopyOnDisk checks that a reopened follower has its data before it connects to a primary.
func TestCopyOnDisk(t *testing.T) {
	addr, dir := start(t), t.TempDir()
	server := dial(t, addr)
	do(t, server, "SET", "before", "1")
	s, err := store.Open(dir, store.Options{Follower: true})
	require.NoError(t, err)
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- psync.Follow(ctx, s, psync.Options{Address: addr}) }()
	c := &liveCopy{server: server, ended: ended}
	c.wait(t)
	do(t, server, "SET", "since", "2")
	c.wait(t)
	cancel()
	require.ErrorIs(t, <-ended, context.Canceled)
	require.NoError(t, s.Close())

	s, err = store.Open(dir, store.Options{Follower: true})
	require.NoError(t, err)
	for key, want := range map[string]string{"before": "1", "since": "2"} {
		v, _, err := types.NewString[string](s, key).Get(t.Context())
		require.NoError(t, err)
		require.Equal(t, want, v, key)
	}
	require.NoError(t, s.Close())
}

// TestFollowErrors checks the error of Follow for a wrong password, for a store that is not a follower, and after a
// promotion.
func TestFollowErrors(t *testing.T) {
	addr := start(t, "--requirepass", "secret")
	refused := psync.Follow(t.Context(), newFollower(t), psync.Options{Address: addr, Password: "wrong"})
	require.ErrorIs(t, refused, psync.ErrRefused)
	require.NotContains(t, refused.Error(), "secret")
	s := store.New(store.Options{})
	require.ErrorIs(t, psync.Follow(t.Context(), s, psync.Options{Address: addr}), replicate.ErrNotFollower)
	require.NoError(t, s.Close())

	s = newFollower(t)
	ended := make(chan error, 1)
	following := make(chan struct{}, 10)
	go func() {
		ended <- psync.Follow(t.Context(), s, psync.Options{Address: addr, Username: "default", Password: "secret", Changed: func(s psync.Status) {
			if s.Phase == psync.Following {
				following <- struct{}{}
			}
		}})
	}()
	<-following
	c := dial(t, addr)
	do(t, c, "AUTH", "secret")
	do(t, c, "SET", "k", "v")
	require.Equal(t, "1", do(t, c, "WAIT", "1", "10000").Text)
	require.NoError(t, s.Promote(t.Context()))
	do(t, c, "SET", "k", "w")
	require.ErrorIs(t, <-ended, replicate.ErrNotFollower)
	v, _, err := types.NewString[string](s, "k").Get(t.Context())
	require.NoError(t, err)
	require.Equal(t, "v", v)
}

func newFollower(t *testing.T) *store.Store {
	s := store.New(store.Options{Follower: true})
	t.Cleanup(func() { _ = s.Close() })
	return s
}
