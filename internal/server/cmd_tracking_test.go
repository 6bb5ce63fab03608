package server

import (
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/test/oracle"
)

// This file has the tracking tests that tracking.script cannot express. They also run against Redis where the two
// servers agree.

// eachServer runs f against Redis and against Reside.
func eachServer(t *testing.T, f func(t *testing.T, addr string)) {
	t.Run("redis", func(t *testing.T) { f(t, oracle.StartRedis(t)) })
	t.Run("reside", func(t *testing.T) {
		_, addr := start(t, Options{Debug: true})
		f(t, addr)
	})
}

// dial3 connects with RESP3. If on is not empty, it enables CLIENT TRACKING with those options.
func dial3(t testing.TB, addr, on string) *peer {
	t.Helper()
	p := dial(t, addr)
	p.send("HELLO 3\r\n")
	_, err := oracle.ReadValue(p.r)
	require.NoError(t, err)
	if on != "" {
		p.do("CLIENT TRACKING ON "+on, "+OK\r\n")
	}
	return p
}

// read returns the next reply or push, in the notation of the test scripts.
func (p *peer) read() string {
	p.t.Helper()
	v, err := oracle.ReadValue(p.r)
	require.NoError(p.t, err)
	return v.String()
}

// ask sends line and returns the reply, in the notation of the test scripts.
func (p *peer) ask(line string) string {
	p.t.Helper()
	p.send(line + "\r\n")
	return p.read()
}

// pushOf returns the invalidation push for keys, in the notation of the test scripts.
func pushOf(keys ...string) string { return `>["invalidate" ["` + strings.Join(keys, `" "`) + `"]]` }

func TestInfoTrackingCounters(t *testing.T) {
	eachServer(t, func(t *testing.T, addr string) {
		one, two, three, w := dial3(t, addr, ""), dial3(t, addr, ""), dial3(t, addr, ""), dial(t, addr)
		counts := func(clients, stats string) {
			t.Helper()
			require.Contains(t, w.ask("INFO clients"), `\r\ntracking_clients:`+clients+`\r\n`)
			fields := regexp.MustCompile(`tracking_total_(keys|items|prefixes):(\d+)`).FindAllStringSubmatch(w.ask("INFO stats"), -1)
			require.Len(t, fields, 3)
			require.Equal(t, stats, fields[0][2]+" "+fields[1][2]+" "+fields[2][2])
		}
		counts("0", "0 0 0")
		one.do("CLIENT TRACKING ON", "+OK\r\n")
		two.do("CLIENT TRACKING ON OPTOUT", "+OK\r\n")
		three.do("CLIENT TRACKING ON BCAST PREFIX x PREFIX y", "+OK\r\n")
		one.do("MGET a b c", "*3\r\n_\r\n_\r\n_\r\n")
		two.do("GET a", "_\r\n")
		three.do("GET a", "_\r\n")
		counts("3", "3 4 2")
		w.do("SET a 1", "+OK\r\n")
		counts("3", "2 2 2")
		one.do("CLIENT TRACKING OFF", ">2\r\n$10\r\ninvalidate\r\n*1\r\n$1\r\na\r\n+OK\r\n")
		counts("2", "2 2 2")
		w.do("FLUSHALL", "+OK\r\n")
		counts("2", "0 0 2")
		require.NoError(t, three.Close())
		until(t, func() bool { return strings.Contains(w.ask("INFO clients"), "tracking_clients:1") })
		counts("1", "0 0 0")
	})
}

func TestReplyOffDeliversInvalidations(t *testing.T) {
	eachServer(t, func(t *testing.T, addr string) {
		c, w := dial3(t, addr, ""), dial(t, addr)
		c.do("CLIENT TRACKING ON", "+OK\r\n")
		c.send("CLIENT REPLY OFF\r\nGET k\r\nGET l\r\nSET l v\r\nPING\r\n")
		require.Equal(t, pushOf("l"), c.read())
		w.do("SET k v", "+OK\r\n")
		require.Equal(t, pushOf("k"), c.read())
		c.do("CLIENT REPLY ON", "+OK\r\n")
		c.send("GET k\r\nCLIENT REPLY SKIP\r\nSET k w\r\nPING\r\n")
		require.Equal(t, `"v"`, c.read())
		require.Equal(t, pushOf("k"), c.read())
		require.Equal(t, `+PONG`, c.read())
	})
}

func TestRedirect(t *testing.T) {
	eachServer(t, func(t *testing.T, addr string) {
		c, to, w := dial3(t, addr, ""), dial3(t, addr, ""), dial(t, addr)
		id := strings.TrimPrefix(to.ask("CLIENT ID"), ":")
		require.Equal(t, "-ERR A client can only redirect to a single other client", c.ask("CLIENT TRACKING ON REDIRECT "+id+" REDIRECT "+id))
		for _, on := range []string{"", "NOLOOP", "BCAST PREFIX k"} {
			c.do("CLIENT TRACKING OFF", "+OK\r\n")
			c.do("CLIENT TRACKING ON REDIRECT "+id+" "+on, "+OK\r\n")
			require.Equal(t, ":"+id, c.ask("CLIENT GETREDIR"))
			require.Contains(t, c.ask("CLIENT TRACKINGINFO"), `"redirect" :`+id)
			require.Regexp(t, ` flags=tB? .* redir=`+id+` `, c.ask("CLIENT INFO"))
			c.ask("GET k")
			w.do("SET k v", "+OK\r\n")
			require.Equal(t, pushOf("k"), to.read())
			w.do("FLUSHALL", "+OK\r\n")
			require.Equal(t, `>["invalidate" nil]`, to.read())
			require.Equal(t, "+PONG", c.ask("PING"))
			require.Equal(t, "+PONG", to.ask("PING"))
		}
		// A RESP2 client may redirect.
		two := dial(t, addr)
		two.do("CLIENT TRACKING ON REDIRECT "+id, "+OK\r\n")
		two.do("GET l", "$-1\r\n")
		w.do("SET l v", "+OK\r\n")
		require.Equal(t, pushOf("l"), to.read())
	})
}

func TestRedirectToDisconnectedClient(t *testing.T) {
	eachServer(t, func(t *testing.T, addr string) {
		c, to, w := dial3(t, addr, ""), dial3(t, addr, ""), dial(t, addr)
		id := strings.TrimPrefix(to.ask("CLIENT ID"), ":")
		c.do("CLIENT TRACKING ON REDIRECT "+id, "+OK\r\n")
		require.Equal(t, "[nil nil]", c.ask("MGET k l"))
		to.do("QUIT", "+OK\r\n")
		require.Empty(t, to.readUntilClosed())
		until(t, func() bool { return !strings.Contains(w.ask("CLIENT LIST"), "id="+id+" ") })
		w.do("SET k v", "+OK\r\n")
		broken := `>["tracking-redir-broken" :` + id + `]`
		require.Equal(t, broken, c.read())
		require.Contains(t, c.ask("CLIENT TRACKINGINFO"), `"broken_redirect"`)
		require.Contains(t, c.ask("CLIENT INFO"), " flags=tR ")
		w.do("SET l v", "+OK\r\n")
		require.Equal(t, broken, c.read())
		c.do("CLIENT TRACKING ON", "+OK\r\n")
		require.NotContains(t, c.ask("CLIENT TRACKINGINFO"), `"broken_redirect"`)
		c.do("GET k", "$1\r\nv\r\n")
		w.do("SET k w", "+OK\r\n")
		require.Equal(t, pushOf("k"), c.read())
	})
}

// TestRedirectToResp2 checks that a RESP2 redirect target receives invalidations as pub/sub messages, and only
// while it has a subscription.
func TestRedirectToResp2(t *testing.T) {
	eachServer(t, func(t *testing.T, addr string) {
		c, to, w := dial(t, addr), dial(t, addr), dial(t, addr)
		id := strings.TrimPrefix(to.ask("CLIENT ID"), ":")
		c.do("CLIENT TRACKING ON REDIRECT "+id, "+OK\r\n")
		c.do("GET k", "$-1\r\n")
		w.do("SET k v", "+OK\r\n")
		to.do("PING", "+PONG\r\n")
		require.Equal(t, `["subscribe" "__redis__:invalidate" :1]`, to.ask("SUBSCRIBE __redis__:invalidate"))
		require.Equal(t, "[nil nil]", c.ask("MGET a b"))
		w.do("MSET a 1 b 2", "+OK\r\n")
		require.Equal(t, `["message" "__redis__:invalidate" ["a"]]`, to.read())
		require.Equal(t, `["message" "__redis__:invalidate" ["b"]]`, to.read())
		c.do("GET a", "$1\r\n1\r\n")
		c.do("SET a 2", "+OK\r\n")
		require.Equal(t, `["message" "__redis__:invalidate" ["a"]]`, to.read())
		w.do("FLUSHALL", "+OK\r\n")
		require.Equal(t, `["message" "__redis__:invalidate" nil]`, to.read())
		require.NotContains(t, c.ask("CLIENT TRACKINGINFO"), "broken_redirect")
		to.do("QUIT", "+OK\r\n")
		require.Empty(t, to.readUntilClosed())
		until(t, func() bool { return !strings.Contains(w.ask("CLIENT LIST"), "id="+id+" ") })
		c.do("GET a", "$-1\r\n")
		w.do("SET a 1", "+OK\r\n")
		require.Contains(t, c.ask("CLIENT TRACKINGINFO"), `"broken_redirect"`)
		require.Equal(t, "-ERR The client ID you want redirect to does not exist", w.ask("CLIENT TRACKING ON REDIRECT "+id))
	})
}

// TestSwapDBInvalidatesEverything checks a deviation from Redis, which sends no invalidation for SWAPDB and so
// leaves its clients with stale values.
func TestSwapDBInvalidatesEverything(t *testing.T) {
	_, addr := start(t, Options{})
	c, b, w := dial3(t, addr, "NOLOOP"), dial3(t, addr, "BCAST PREFIX p"), dial(t, addr)
	c.do("GET k", "_\r\n")
	w.do("SWAPDB 0 1", "+OK\r\n")
	require.Equal(t, `>["invalidate" nil]`, c.read())
	require.Equal(t, `>["invalidate" nil]`, b.read())
	w.do("SET k v", "+OK\r\n")
	require.Equal(t, "+PONG", c.ask("PING"), "expected no invalidation: SWAPDB must clear the tracked keys")
}

// TestNoLoopInvalidatesExpiredKeys checks a deviation from Redis: a NOLOOP client is notified even if its own read
// triggers the expiration, because the client did not cause the change.
func TestNoLoopInvalidatesExpiredKeys(t *testing.T) {
	_, addr := start(t, Options{Debug: true})
	c := dial3(t, addr, "NOLOOP")
	c.do("DEBUG SET-ACTIVE-EXPIRE 0", "+OK\r\n")
	// The commands of a transaction see the same time, so the key cannot expire before it is tracked.
	c.do("MULTI\r\nSET k v PX 1\r\nEXISTS k\r\nEXEC", "+OK\r\n+QUEUED\r\n+QUEUED\r\n*2\r\n+OK\r\n:1\r\n")
	until(t, func() bool { return strings.Contains(c.ask("PTTL k"), ":-2") })
	require.Equal(t, pushOf("k"), c.read())
}

// TestEvictionInvalidatesOnce checks that a key that is evicted just before the client's own read is invalidated
// only once.
func TestEvictionInvalidatesOnce(t *testing.T) {
	s, addr := start(t, Options{})
	c := dial3(t, addr, "NOLOOP")
	for range 20 {
		s.eng.Configure(func(c *engine.Config) { c.MaxMemory, c.Policy = 0, engine.AllKeysRandom })
		c.do("SET k v\r\nGET k", "+OK\r\n$1\r\nv\r\n")
		c.do("PING", "+PONG\r\n")
		s.eng.Configure(func(c *engine.Config) { c.MaxMemory = 1 })
		require.Equal(t, pushOf("k"), c.ask("GET other"))
		require.Equal(t, "nil", c.read())
		require.Equal(t, "+PONG", c.ask("PING"))
	}
}

// TestOverlapOfSecondPrefix checks a deviation from Redis. If an overlap does not involve the first prefix, Redis
// replies with both an error and OK, and enables tracking.
func TestOverlapOfSecondPrefix(t *testing.T) {
	_, addr := start(t, Options{})
	c := dial3(t, addr, "")
	require.Equal(t, "-ERR Prefix 'b' overlaps with another provided prefix 'bc'. Prefixes for a single client must not overlap.",
		c.ask("CLIENT TRACKING ON BCAST PREFIX a PREFIX b PREFIX bc"))
	require.Contains(t, c.ask("CLIENT TRACKINGINFO"), `"off"`)
}

func TestTrackingNeedsToBeLoggedIn(t *testing.T) {
	_, addr := start(t, Options{Password: "secret"})
	c := dial(t, addr)
	require.Contains(t, c.ask("CLIENT TRACKING ON"), "-NOAUTH")
	require.Contains(t, c.ask("HELLO 3 AUTH default secret"), `"proto" :3`)
	c.do("CLIENT TRACKING ON", "+OK\r\n")
	c.do("GET k", "_\r\n")
	c.do("AUTH secret", "+OK\r\n")
	require.Contains(t, c.ask("CLIENT TRACKINGINFO"), `"on"`, "AUTH must not turn tracking off")
	require.Equal(t, "+RESET", c.ask("RESET"))
	require.Contains(t, c.ask("CLIENT TRACKINGINFO"), "-NOAUTH")
}
