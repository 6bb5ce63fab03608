package server

import (
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/oracle"
)

const loops = "FUNCTION LOAD \"#!lua name=lib\\nredis.register_function('loop', function() while true do end end)\\n" +
	"redis.register_function{function_name='one', callback=function() return 1 end, flags={'no-writes'}}\""

// TestEndlessFunctionIsBusyUntilKilled checks the BUSY errors, FUNCTION STATS and FUNCTION KILL while a function
// loops.
func TestEndlessFunctionIsBusyUntilKilled(t *testing.T) {
	_, addr := start(t, Options{})
	a, b := dial(t, addr), dial(t, addr)
	b.do("CONFIG SET busy-reply-threshold 20", "+OK\r\n")
	b.do(loops, "$3\r\nlib\r\n")
	a.send("FCALL loop 1 k x\r\n")
	until(t, func() bool { return b.ask("PING") != "+PONG" })
	const busy = "-BUSY Redis is busy running a script. You can only call FUNCTION KILL or SHUTDOWN NOSAVE.\r\n"
	b.do("GET k", busy)
	b.do("SCRIPT KILL", busy)
	require.Regexp(t, `^\["running_script" \["name" "loop" "command" \["fcall" "loop" "1" "k" "x"\] "duration_ms" :\d+\] "engines" `, b.ask("FUNCTION STATS"))
	b.do("FUNCTION KILL", "+OK\r\n")
	require.Equal(t, "-ERR Script killed by user with SCRIPT KILL... script: loop, on @user_function:2.", strings.TrimSpace(a.read()))
	b.do("FUNCTION KILL", "-NOTBUSY No scripts in execution right now.\r\n")
	a.do("FCALL one 0", ":1\r\n")

	a.send("EVAL \"while true do end\" 0\r\n")
	until(t, func() bool { return b.ask("PING") != "+PONG" })
	const script = "-BUSY Redis is busy running a script. You can only call SCRIPT KILL or SHUTDOWN NOSAVE.\r\n"
	b.do("FUNCTION KILL", script)
	b.do("FUNCTION STATS", script)
	b.do("SCRIPT KILL", "+OK\r\n")
	require.Contains(t, a.read(), "Script killed")
}

// TestFunctionStatsNamesFunctionBeforeItIsBusy checks that FUNCTION STATS does not deny that a function is running.
// Redis would answer only after busy-reply-threshold, and name the function then.
func TestFunctionStatsNamesFunctionBeforeItIsBusy(t *testing.T) {
	_, addr := start(t, Options{})
	a, b := dial(t, addr), dial(t, addr)
	b.do("CONFIG SET busy-reply-threshold 3600000", "+OK\r\n")
	b.do(loops, "$3\r\nlib\r\n")
	a.send("FCALL loop 1 k x\r\n")
	const running = `["running_script" ["name" "loop" "command" ["fcall" "loop" "1" "k" "x"] "duration_ms" :`
	until(t, func() bool { return strings.HasPrefix(b.ask("FUNCTION STATS"), running) })
	b.do("FUNCTION KILL", "+OK\r\n")
	require.Contains(t, a.read(), "Script killed")
	require.Contains(t, b.ask("FUNCTION STATS"), `["running_script" nil `)
}

// TestFcallDuringLibraryReplace checks that a concurrent FCALL runs either the old or the new function, and never
// finds it missing.
func TestFcallDuringLibraryReplace(t *testing.T) {
	_, addr := start(t, Options{})
	load := func(n string) string {
		return "FUNCTION LOAD REPLACE \"#!lua name=lib\\nredis.register_function('f', function(keys) return redis.call('INCRBY', keys[1], " + n + ") end)\""
	}
	c := dial(t, addr)
	c.do(load("1"), "$3\r\nlib\r\n")
	var all sync.WaitGroup
	for range 4 {
		p := dial(t, addr)
		all.Go(func() {
			for range 300 {
				if got := p.ask("FCALL f 1 k"); !strings.HasPrefix(got, ":") {
					t.Error(got)
					return
				}
			}
		})
	}
	for range 30 {
		c.do(load("1000000"), "$3\r\nlib\r\n")
		c.do(load("1"), "$3\r\nlib\r\n")
	}
	all.Wait()
	c.do("SET k 0", "+OK\r\n")
	c.do("FCALL f 1 k", ":1\r\n")
}

// TestFunctionRestoreIsAtomic checks that FUNCTION RESTORE changes nothing if a name conflicts, and that its
// replies match Redis.
func TestFunctionRestoreIsAtomic(t *testing.T) {
	_, own := start(t, Options{})
	for name, addr := range map[string]string{"redis": oracle.StartRedis(t), "reside": own} {
		t.Run(name, func(t *testing.T) {
			c, err := oracle.Dial(addr, 2)
			require.NoError(t, err)
			defer c.Close()
			do := func(want string, words ...string) string {
				v, err := c.Do(words...)
				require.NoError(t, err)
				if want != "" {
					require.Equal(t, want, v.String(), "%.40q", words)
				}
				return v.Text
			}
			load := func(library, function string) {
				do("+OK", "FUNCTION", "FLUSH")
				do("", "FUNCTION", "LOAD", "#!lua name="+library+"\nredis.register_function('"+function+"', function() return 1 end)")
			}
			load("a", "fa")
			do("-ERR Library a already exists", "FUNCTION", "RESTORE", do("", "FUNCTION", "DUMP"))
			do("", "FUNCTION", "LOAD", "#!lua name=b\nredis.register_function('fb', function() return 1 end)")
			both := do("", "FUNCTION", "DUMP")
			load("c", "fb")
			for _, policy := range []string{"APPEND", "REPLACE"} {
				do("-ERR Function fb already exists", "FUNCTION", "RESTORE", both, policy)
				do("-ERR Function not found", "FCALL", "fa", "0")
				do(":1", "FCALL", "fb", "0")
			}
			load("b", "fa") // the restore moves fa to library a
			do("+OK", "FUNCTION", "RESTORE", both, "REPLACE")
			do(":1", "FCALL", "fa", "0")
			do("+OK", "FUNCTION", "RESTORE", both, "FLUSH")
			do(":1", "FCALL", "fb", "0")
		})
	}
}
