package redistest

import (
	"fmt"
	"io"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/store/resp"
	"github.com/residedb/reside/types"
)

// linted sends lines to a fake with the lint rules l, and returns the reported failures.
func linted(t *testing.T, l Lint, fixture, lines string, allowed ...Exception) string {
	t.Helper()
	rec := &recorder{TB: t}
	return rec.run(func() {
		s := New(rec, Options{Lint: l})
		s.Load(rec, fixture)
		for _, e := range allowed {
			s.Allow(e)
		}
		dial(t, s).answered(lines)
	})
}

// answered sends lines, which are separated by "|", and waits for all replies.
func (p *peer) answered(lines string) {
	p.t.Helper()
	p.send(strings.ReplaceAll(lines, "|", "\r\n") + "\r\nQUIT\r\n")
	_, err := io.Copy(io.Discard, p.r)
	require.NoError(p.t, err)
}

// collections returns a fixture with collections of 20 elements each, and one small set.
func collections() string {
	var b strings.Builder
	for i := range 20 {
		fmt.Fprintf(&b, "SADD set %d\nSADD also %d\nHSET hash %d v\nRPUSH list %d\nZADD zset %d %d\nXADD stream %d-1 a b\n", i, i, i, i, i, i, i+1)
	}
	return b.String() + "SADD few a\n"
}

// TestLintFindsMistakes checks each lint rule with commands that violate it and similar commands that do not.
func TestLintFindsMistakes(t *testing.T) {
	declared, slots, slow := Lint{UndeclaredKeys: true}, Lint{CrossSlot: true}, Lint{Slow: true, Big: 10}
	for _, c := range []struct {
		name  string
		lint  Lint
		lines string
		want  string // "" if nothing is found
	}{
		{"no rule", Lint{}, `KEYS *|MGET a b|EVAL "return redis.call('GET', 'b')" 1 a|SMEMBERS set`, ""},

		{"a key that is not declared", declared, `EVAL "return redis.call('GET', 'b')" 1 a`, "a script uses the key b, which is not declared in KEYS"},
		{"one of several keys", declared, `EVAL "return redis.call('MGET', KEYS[1], 'b')" 1 a`, "uses the key b,"},
		{"an undeclared key in pcall", declared, `EVAL "return redis.pcall('INCR', 'b')" 0`, "uses the key b,"},
		{"a key made of a declared one", declared, `EVAL "return redis.call('GET', KEYS[1] .. ':x')" 1 a`, "uses the key a:x,"},
		{"a key among the arguments", declared, `EVAL "return redis.call('GET', ARGV[1])" 1 a b`, "uses the key b,"},
		{"declared keys", declared, `EVAL "return redis.call('MGET', KEYS[2], KEYS[1])" 2 a b`, ""},
		{"no keys", declared, `EVAL "return redis.call('PING')" 0|GET b`, ""},
		{"a function", declared, `FUNCTION LOAD "#!lua name=l\nredis.register_function('f', function(keys) return redis.call('MGET', keys[1], 'b') end)"|FCALL f 1 a`, "uses the key b,"},
		{"a script in a transaction", declared, `MULTI|EVAL "return redis.call('GET', 'b')" 0|EXEC`, "uses the key b,"},

		{"keys in several slots", slots, "MGET a b", "MGET has keys in different cluster slots: a in 15495, b in 3300"},
		{"a script's keys", slots, `EVAL "return 1" 2 a b`, "EVAL has keys in different cluster slots"},
		{"commands called by a script", slots, `EVAL "return redis.call('DEL', 'a', 'b')" 0`, "DEL has keys in different cluster slots"},
		{"a queued command", slots, "MULTI|MSET a 1 b 2|EXEC", "MSET has keys in different cluster slots"},
		{"a source and a destination", slots, "COPY a b", "COPY has keys in different cluster slots"},
		{"keys with one tag", slots, "MGET {u}a {u}b|DEL x{u}|MGET a a", ""},
		{"a transaction with keys in several slots", slots, "MULTI|GET a|GET b|EXEC", ""},

		{"KEYS", slow, "KEYS session:*", "KEYS is slow on a large server and blocks all other clients: use SCAN"},
		{"KEYS in a script", slow, `EVAL "return #redis.call('KEYS', '*')" 0`, "KEYS is slow"},
		{"FLUSHALL", slow, "FLUSHALL", "use FLUSHALL ASYNC"},
		{"FLUSHDB", slow, "FLUSHDB SYNC", "use FLUSHDB ASYNC"},
		{"SAVE", slow, "SAVE", "use BGSAVE"},
		{"non-blocking commands", slow, "FLUSHALL ASYNC|FLUSHDB async|SCAN 0|BGSAVE", ""},
		{"SMEMBERS", slow, "SMEMBERS set", "SMEMBERS may visit 20 elements and block all other clients: use SSCAN"},
		{"HGETALL", slow, "HGETALL hash", "HGETALL may visit 20 elements"},
		{"LRANGE of all", slow, "LRANGE list 0 -1", "LRANGE may visit 20 elements"},
		{"LRANGE of many", slow, "LRANGE list -12 100", "LRANGE may visit 12 elements"},
		{"SORT", slow, "SORT list", "SORT may visit 20 elements"},
		{"DEL", slow, "DEL nothing set hash", "DEL may visit 40 elements"},
		{"SINTER", slow, "SINTER set also", "SINTER may visit 20 elements"},
		{"SINTERSTORE", slow, "SINTERSTORE to set also", "SINTERSTORE may visit 20 elements"},
		{"ZRANGE of all", slow, "ZRANGE zset 0 -1", "ZRANGE may visit 20 elements"},
		{"ZRANGE of all scores", slow, "ZRANGE zset -inf +inf BYSCORE", "ZRANGE may visit 20 elements"},
		{"ZRANGEBYSCORE of all", slow, "ZRANGEBYSCORE zset -inf +inf WITHSCORES", "ZRANGEBYSCORE may visit 20 elements"},
		{"XRANGE of all", slow, "XRANGE stream - +", "XRANGE may visit 20 elements"},
		{"a big set in a script", slow, `EVAL "return #redis.call('SMEMBERS', KEYS[1])" 1 set`, "SMEMBERS may visit 20 elements"},
		{"few elements", slow, "SMEMBERS few|DEL few|SMEMBERS nothing|SINTER set few|SINTERSTORE also set few", ""},
		{"small ranges of big collections", slow, "LRANGE list 0 9|LRANGE list -5 -1|LRANGE list 50 60|ZRANGE zset 0 9|ZRANGE zset 3 (4 BYSCORE|" +
			"ZRANGEBYSCORE zset -inf +inf LIMIT 0 5|XRANGE stream - + COUNT 5|SSCAN set 0|UNLINK set", ""},
		{"1000 elements by default", Lint{Slow: true}, "SMEMBERS set", ""},
		{"invalid commands", Lint{Slow: true, CrossSlot: true}, "KEYS|MGET", ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			failed := linted(t, c.lint, collections(), c.lines)
			if c.want == "" {
				require.Empty(t, failed)
				return
			}
			require.Contains(t, failed, c.want)
			require.Equal(t, 1, strings.Count(failed, "redistest: "), failed)
		})
	}
}

// TestLintAllowsExceptions checks that an exception suppresses the violations that it matches, and no others.
func TestLintAllowsExceptions(t *testing.T) {
	all := Lint{UndeclaredKeys: true, CrossSlot: true, Slow: true, Big: 10, TTL: []string{"session:*"}}
	for _, c := range []struct {
		name        string
		lines       string
		allowed     Exception
		other, want string
	}{
		{"a command", "KEYS *", Exception{Command: "Keys"}, "FLUSHALL", "FLUSHALL is slow"},
		{"a key", "SMEMBERS set", Exception{Key: "s?t"}, "SMEMBERS also", "SMEMBERS may"},
		{"a command on a key", "SMEMBERS set", Exception{Command: "SMEMBERS", Key: "set"}, "DEL set", "DEL may"},
		{"a key of several", "MGET a b", Exception{Key: "b"}, "MGET a b c", "a in 15495, c in 7365"},
		{"a key of a script", `EVAL "return redis.call('GET', 'config')" 0`, Exception{Key: "config"}, `EVAL "return redis.call('GET', 'b')" 0`, "uses the key b,"},
		{"a script's command", `EVAL "return redis.call('GET', 'b')" 0`, Exception{Command: "EVAL"}, `EVAL_RO "return redis.call('GET', 'b')" 0`, "uses the key b,"},
		{"a key without a TTL", "SET session:admin x", Exception{Key: "session:admin"}, "SET session:1 x", "keys without a TTL: 1\n  session:1"},
	} {
		t.Run(c.name, func(t *testing.T) {
			require.NotEmpty(t, linted(t, all, collections(), c.lines))
			require.Empty(t, linted(t, all, collections(), c.lines, c.allowed))
			require.Contains(t, linted(t, all, collections(), c.lines+"|"+c.other, c.allowed), c.want)
		})
	}
	for _, c := range []struct {
		bad  Exception
		want string
	}{{Exception{}, "must set Command or Key"}, {Exception{Command: "KEYZ"}, `unknown command "KEYZ"`}} {
		require.Contains(t, linted(t, all, "", "PING", c.bad), c.want)
	}
	rec := &recorder{TB: t}
	require.Contains(t, rec.run(func() { New(rec, Options{Lint: Lint{Big: -1}}) }), "Options.Lint.Big is negative")
	rec = &recorder{TB: t}
	require.Contains(t, rec.run(func() { New(rec, Options{Lint: Lint{Big: 1}}) }), "requires Options.Lint.Slow")
}

// TestLintAsksForATimeToLive checks that TTLs are verified at the end of the test, so that SET followed by EXPIRE
// passes.
func TestLintAsksForATimeToLive(t *testing.T) {
	sessions := Lint{TTL: []string{"session:*", "cache:*"}}
	require.Empty(t, linted(t, sessions, "", "SET session:1 x|EXPIRE session:1 10|SETEX cache:1 10 x|SET user:1 x|SET cache:2 x|DEL cache:2"))
	require.Empty(t, linted(t, Lint{UndeclaredKeys: true}, "", "SET session:1 x"))
	failed := linted(t, sessions, "SET cache:loaded x", "SET session:1 x EX 10|SET session:1 y|GET session:1|SELECT 2|HSET cache:1 a b")
	require.Regexp(t, `^redistest: keys without a TTL: 3
  cache:loaded
  session:1, last written by
    client 1: SET session:1 y
    sent at \S+/main_test.go:\d+
  cache:1 \[2\], last written by
    client 1 \[2\]: HSET cache:1 a b
    sent at \S+/main_test.go:\d+
$`, failed)
}

func TestCheckTTLWhenAsked(t *testing.T) {
	s := New(t, Options{})
	require.NoError(t, types.NewString[string](s.Store(), "session:1").Set(t.Context(), "x"))
	rec := &recorder{TB: t}
	require.True(t, s.CheckTTL(rec), "CheckTTL must pass when no patterns are configured")
	require.True(t, s.CheckTTL(rec, "user:*"))
	require.Empty(t, rec.failed.String())
	require.False(t, s.CheckTTL(rec, "user:*", "session:*"))
	require.Equal(t, "redistest: keys without a TTL: 1\n  session:1\n", rec.failed.String())
	for i := range 30 {
		require.NoError(t, types.NewString[string](s.Store(), fmt.Sprint("session:", i)).Set(t.Context(), "x"))
	}
	s.CheckTTL(rec, "session:*")
	require.Contains(t, rec.failed.String(), "\n  and 10 more keys\n")
}

// TestLintReportsCallSite checks that a violation names the file and line that sent the command, and is reported
// once even in a loop.
func TestLintReportsCallSite(t *testing.T) {
	rec := &recorder{TB: t}
	failed := rec.run(func() {
		p := dial(t, New(rec, Options{Lint: Lint{UndeclaredKeys: true, Slow: true}}))
		p.do(`EVAL "local a = 1\nreturn redis.call('GET', 'b')" 1 a`, "$-1\r\n")
		for range 3 {
			p.do("KEYS nothing", "*0\r\n")
		}
	})
	require.Regexp(t, `^redistest: a script uses the key b, which is not declared in KEYS
  client 1: EVAL "local a = 1\\nreturn redis.call\('GET', 'b'\)" 1 a
  line 2 of the script: GET b
  sent at \S+/main_test.go:\d+
redistest: KEYS is slow on a large server and blocks all other clients: use SCAN
  client 1: KEYS nothing
  sent at \S+/main_test.go:\d+
$`, failed)
}

// TestLintOnAPort checks that violations on a TCP connection are reported without a call site.
func TestLintOnAPort(t *testing.T) {
	rec := &recorder{TB: t}
	failed := rec.run(func() {
		s := New(rec, Options{Lint: Lint{Slow: true}})
		nc, err := net.Dial("tcp", s.Addr())
		newPeer(t, nc, err).answered("KEYS a|KEYS a|KEYS b")
	})
	const why = "redistest: KEYS is slow on a large server and blocks all other clients: use SCAN\n  client 1: "
	require.Equal(t, why+"KEYS a\n"+why+"KEYS b\n", failed)
}

// TestForksAreLinted checks that a fork inherits the lint rules and exceptions.
func TestForksAreLinted(t *testing.T) {
	s := New(t, Options{Lint: Lint{Slow: true, CrossSlot: true}})
	s.Allow(Exception{Command: "KEYS"})
	rec := &recorder{TB: t}
	failed := rec.run(func() { dial(t, s.Fork(rec)).answered("KEYS *|MGET a b") })
	require.NotContains(t, failed, "KEYS")
	require.Contains(t, failed, "MGET has keys in different cluster slots")
}

// scriptHook is a user-supplied hook that records the commands that scripts call.
type scriptHook struct{ called []string }

func (h *scriptHook) Connect(net.Addr) bool          { return true }
func (h *scriptHook) Command(resp.Call) resp.Verdict { return resp.Verdict{} }
func (h *scriptHook) Called(c resp.Call, _ [][]byte, line int) {
	h.called = append(h.called, fmt.Sprint(c.Name, " in line ", line))
}

// TestHooksReceiveScriptCalls checks a user's script hook with and without lint rules.
func TestHooksReceiveScriptCalls(t *testing.T) {
	for _, l := range []Lint{{}, {UndeclaredKeys: true}} {
		h := new(scriptHook)
		s := New(t, Options{Lint: l, Server: resp.Options{Hook: h}})
		dial(t, s).do(`EVAL "return redis.call('EXISTS', KEYS[1])" 1 a`, ":0\r\n")
		require.Equal(t, []string{"exists in line 1"}, h.called)
	}
}

// TestLintInABubble checks that call sites are also reported in a synctest bubble.
func TestLintInABubble(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		rec := &recorder{TB: t}
		failed := rec.run(func() {
			p := dial(t, New(rec, Options{Lint: Lint{Slow: true, TTL: []string{"*"}}}))
			p.do("SET k v EX 60", "+OK\r\n")
			p.do("KEYS *", "*1\r\n$1\r\nk\r\n")
			time.Sleep(time.Hour)
		})
		require.Regexp(t, `^redistest: KEYS is slow .*\n.*\n  sent at \S+/main_test.go:\d+\n$`, failed)
	})
}
