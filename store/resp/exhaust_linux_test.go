//go:build !race

package resp

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store"
)

// greedy returns commands that would use gigabytes without a limit, each with a substring of its expected error.
func greedy() map[string]struct{ command, want string } {
	eval := func(source string) string { return fmt.Sprintf("EVAL %q 0", source) }
	const memory = "not enough memory"
	return map[string]struct{ command, want string }{
		"MGET":        {"MGET" + strings.Repeat(" big", 5000), "reply-size-limit"},
		"SRANDMEMBER": {"SRANDMEMBER set -100000", "reply-size-limit"},
		"EXEC":        {"MULTI\r\nDEL kept\r\n" + strings.Repeat("GET big\r\n", 5000) + "EXEC", "reply-size-limit"},

		"parser depth":   {eval("return " + strings.Repeat("(", 10_000) + "1" + strings.Repeat(")", 10_000)), "syntax levels"},
		"recursion":      {eval("local function f() return 1 + f() end return f()"), "stack overflow"},
		"tail recursion": {eval("local g local function f() return g() end g = function() return f()" + strings.Repeat(" + 1", 500) + " end return f()"), "stack overflow"},
		"table":          {eval("local t = {} while true do t[#t + 1] = {} end"), memory},
		"strings":        {eval("local t = {} while true do t[#t + 1] = redis.call('get', 'big') .. #t end"), memory},
		"coroutines":     {eval("local t = {} while true do t[#t + 1] = coroutine.wrap(function() coroutine.yield() end) t[#t]() end"), "ERR"},
		"cyclic result":  {eval("local t = {} t[1] = t t[2] = t return t"), "contains itself"},
		"large result":   {eval("local t = {'x'} for i = 1, 40 do t = {t, t} end return t"), memory},
		"called reply":   {eval("redis.call('del', 'kept') redis.call('srandmember', 'set', -100000)"), "script-memory-limit"},
		"writes":         {eval("redis.call('del', 'kept') for i = 1, 1e9 do redis.call('copy', 'big', 'copy' .. i) redis.call('append', 'copy' .. i, 'x') end"), "script-memory-limit"},
	}
}

// TestGreedyClientsUnderMemoryCap runs each case in a child process, which dies if it maps more than 768 MiB.
func TestGreedyClientsUnderMemoryCap(t *testing.T) {
	const childEnv, memoryCap = "RESIDE_TEST_CAPPED", 768 << 20
	testenv.SkipShort(t, "fills many limits of 64 MiB")
	for name, tt := range greedy() {
		t.Run(name, func(t *testing.T) {
			if os.Getenv(childEnv) != "" {
				require.NoError(t, syscall.Setrlimit(syscall.RLIMIT_DATA, &syscall.Rlimit{Cur: memoryCap, Max: memoryCap}))
				requireRefused(t, tt.command, tt.want)
				return
			}
			child := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+strings.ReplaceAll(t.Name(), "/", "$/^")+"$")
			child.Env = append(os.Environ(), childEnv+"=1", "GOMAXPROCS=2")
			out, err := child.CombinedOutput()
			require.NoError(t, err, "%.2000s", out)
			t.Logf("peak RSS: %d MiB", child.ProcessState.SysUsage().(*syscall.Rusage).Maxrss>>10)
		})
	}
}

// requireRefused requires that a store with 16 MiB of MaxMemory answers a command with an error and keeps its data.
func requireRefused(t *testing.T, command, want string) {
	_, addr := serve(t, store.New(store.Options{MaxMemory: 16 << 20}), Options{})
	p := dial(t, addr)
	p.do("SET kept 1\r\nSETRANGE big 999999 x", "+OK\r\n:1000000\r\n")
	p.do(`EVAL "return redis.call('sadd', 'set', redis.call('get', 'big'))" 0`, ":1\r\n")
	p.send(command + "\r\n")
	reply := "+"
	for strings.HasPrefix(reply, "+") { // skip the replies to MULTI and the queued commands
		var err error
		reply, err = p.r.ReadString('\n')
		require.NoError(t, err)
	}
	require.Contains(t, reply, want)
	p.do("GET kept\r\nDBSIZE", "$1\r\n1\r\n:3\r\n")
}
