package server

import (
	"bytes"
	"fmt"
	"runtime"
	"runtime/pprof"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/test/testenv"
)

// TestKilledScriptsAreAtomic checks that a killed script has written nothing, regardless of when it is killed.
func TestKilledScriptsAreAtomic(t *testing.T) {
	s, addr := start(t, Options{})
	c := dial(t, addr)
	var over atomic.Bool
	var killer sync.WaitGroup
	killer.Go(func() {
		r := testenv.Rand(t, 0)
		for !over.Load() {
			_ = s.killScripts(false) // fails if no script runs or the script has written
			for range r.IntN(300) {
				runtime.Gosched()
			}
		}
	})
	defer killer.Wait()
	defer over.Store(true)
	killed, done := 0, 0
	for i := 0; i < testenv.Short(300, 100) || min(killed, done) == 0 && i < 100000; i++ { // on a busy machine the killer may start late
		reply := c.ask(`EVAL "for i = 1, 9000 do end redis.call('INCR', 'a') for i = 1, 11000 do end return redis.call('INCR', 'b')" 0`)
		if strings.Contains(reply, "killed by user") {
			killed++
		} else {
			done++
		}
		require.Equal(t, c.ask("GET a"), c.ask("GET b"), reply)
	}
	require.Positive(t, killed)
	require.Positive(t, done)
}

// TestScriptKillUnblocksWaiters checks that SCRIPT KILL works while a client waits for the script's key, and that
// the client then proceeds.
func TestScriptKillUnblocksWaiters(t *testing.T) {
	s, addr := start(t, Options{})
	looping, waiting, killer := dial(t, addr), dial(t, addr), dial(t, addr)
	killer.do("CONFIG SET busy-reply-threshold 3600000", "+OK\r\n")
	looping.send("EVAL \"while true do end\" 1 k\r\n")
	until(t, s.scriptHoldsKey)
	waiting.send("INCR k\r\n")
	until(t, s.clientWaitsForKey)
	killer.do("SCRIPT KILL", "+OK\r\n")
	require.Contains(t, looping.read(), "killed by user")
	waiting.want(":1\r\n")
}

// TestWaitersReceiveBusyError checks that a client that already waits for a script's key gets BUSY when the script
// exceeds the threshold, as in Redis, and that its command has no effect.
func TestWaitersReceiveBusyError(t *testing.T) {
	const busy = "BUSY Redis is busy running a script. You can only call SCRIPT KILL or SHUTDOWN NOSAVE.\r\n"
	for name, c := range map[string]struct{ before, asks, hears string }{
		"incr":     {"", "INCR k", "-" + busy},
		"get":      {"", "GET k", "-" + busy},
		"mset":     {"", "MSET a 1 k 2 z 3", "-" + busy},
		"flushall": {"", "FLUSHALL", "-" + busy},
		"eval":     {"", `EVAL "redis.call('SET', 'a', 1) return redis.call('INCR', 'k')" 0`, "-" + busy},
		"exec":     {"INCR k", "EXEC", "-EXECABORT Transaction discarded because of: " + busy},
	} {
		t.Run(name, func(t *testing.T) {
			s, addr := start(t, Options{})
			looping, waiting, admin := dial(t, addr), dial(t, addr), dial(t, addr)
			admin.do("SET k 7", "+OK\r\n")
			for range 2 { // the second round checks that commands can wait again
				waiting.do("PING", "+PONG\r\n")
				if c.before != "" {
					waiting.do("MULTI", "+OK\r\n")
					waiting.do(c.before, "+QUEUED\r\n")
				}
				admin.do("CONFIG SET busy-reply-threshold 3600000", "+OK\r\n")
				looping.send("EVAL \"while true do end\" 1 k\r\n")
				until(t, s.scriptHoldsKey)
				waiting.send(c.asks + "\r\n")
				until(t, s.clientWaitsForKey) // a script that is still running could exceed the threshold itself
				s.configure(func(s *settings) { s.busyAfter = 1 })
				waiting.want(c.hears)
				admin.do("SCRIPT KILL", "+OK\r\n")
				require.Contains(t, looping.read(), "killed by user")
				admin.do("MGET a k", "*2\r\n$-1\r\n$1\r\n7\r\n")
			}
		})
	}
}

// TestBusyScriptLocksMoreKeys checks that a script can lock further keys after other clients start to get BUSY, and
// that it waits for an in-process transaction that holds one of them.
func TestBusyScriptLocksMoreKeys(t *testing.T) {
	s, addr := start(t, Options{})
	slow, other := dial(t, addr), dial(t, addr)
	other.do("CONFIG SET busy-reply-threshold 1", "+OK\r\n")
	lease, _ := s.eng.Lease(t.Context())
	defer lease.End()
	held := engine.KeyOf([]byte("k100"))
	require.NotZero(t, held.Hash>>60, "the key must not be in the first stripe, where a script without keys starts")
	require.NoError(t, lease.Begin([]engine.Key{held}, false))
	slow.send(`EVAL "for i = 1, 5e6 do end for i = 1, 200 do redis.call('INCR', 'k' .. i) end return 1" 0` + "\r\n")
	until(t, func() bool { return strings.Contains(other.ask("PING"), "BUSY") })
	until(t, func() bool {
		var stacks bytes.Buffer
		_ = pprof.Lookup("goroutine").WriteTo(&stacks, 1)
		return bytes.Contains(stacks.Bytes(), []byte("(*request).sleep+"))
	})
	_, err := lease.Rollback()
	require.NoError(t, err)
	slow.want(":1\r\n")
	other.do("DBSIZE", ":200\r\n")
	other.do("MGET k1 k100", "*2\r\n$1\r\n1\r\n$1\r\n1\r\n")
}

// clientWaitsForKey reports whether the current command of any client has had to wait for a reserved key.
func (s *Server) clientWaitsForKey() bool {
	return slices.ContainsFunc(s.clients(), func(c *conn) bool { return c.keyWait.waited() })
}

// scriptHoldsKey reports whether a script runs and the key "k" is locked. A script counts as running before it has
// its locks.
func (s *Server) scriptHoldsKey() bool {
	k := engine.StringKey("k")
	if guard, _, free := s.eng.AcquireString(s.ctx, &k, 0, false); free {
		guard.Cancel()
		return false
	}
	return slices.ContainsFunc(s.clients(), func(c *conn) bool { return c.script.RunsScript() })
}

// TestConcurrentSlowScriptsAreAtomic runs scripts near the busy threshold that transfer amounts between undeclared
// keys, with concurrent readers. It checks that each script is applied completely or rejected.
func TestConcurrentSlowScriptsAreAtomic(t *testing.T) {
	_, addr := start(t, Options{})
	admin := dial(t, addr)
	admin.do("CONFIG SET busy-reply-threshold 1", "+OK\r\n")
	const move = `EVAL "redis.call('DECR', 'from' .. ARGV[1]) for i = 1, 4e5 do end return redis.call('INCR', 'to' .. ARGV[1])" 0 `
	const keys = 5
	moves := testenv.Short[int64](40, 15)
	var moved atomic.Int64
	var clients sync.WaitGroup
	for i := range 4 {
		c := dial(t, addr)
		clients.Go(func() {
			for n := i; moved.Load() < moves; n++ {
				k := strconv.Itoa(n % keys)
				if reply := c.ask(move + k); reply[0] == ':' {
					moved.Add(1)
				} else if !strings.HasPrefix(reply, "-BUSY") {
					t.Error(reply)
					return
				}
				reply := c.ask(`EVAL "return (redis.call('GET', KEYS[1]) or 0) + (redis.call('GET', KEYS[2]) or 0)" 2 from` + k + " to" + k)
				if reply != ":0" && !strings.HasPrefix(reply, "-BUSY") {
					t.Error("a reader saw a partially applied script:", reply)
				}
			}
		})
	}
	clients.Wait()
	admin.do(`EVAL "local n = 0 for _, k in ipairs(redis.call('KEYS', 'to*')) do n = n + redis.call('GET', k) end return n" 0`, fmt.Sprintf(":%d\r\n", moved.Load()))
}
