package server

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// TestPauseKeepsKeys checks that keys are neither expired nor evicted while writes are paused.
func TestPauseKeepsKeys(t *testing.T) {
	eachServer(t, func(t *testing.T, addr string) {
		admin, writer := dial(t, addr), dial(t, addr)
		info := func(line string) bool { return strings.Contains(admin.ask("INFO"), `\r\n`+line+`\r\n`) }
		admin.do("MSET a 1 b 2", "+OK\r\n")
		admin.do("CONFIG SET maxmemory-policy allkeys-random", "+OK\r\n")
		admin.do("MULTI\r\nSET k v PX 50\r\nCLIENT PAUSE 3600000 WRITE\r\nEXEC", "+OK\r\n+QUEUED\r\n+QUEUED\r\n*2\r\n+OK\r\n+OK\r\n")
		until(t, func() bool { return admin.ask("GET k") == "nil" })
		admin.do("CONFIG SET maxmemory 1", "+OK\r\n")
		admin.do("GET a", "$1\r\n1\r\n")
		writer.send("SET late v\r\n")
		until(t, func() bool { return info("blocked_clients:1") })
		require.Regexp(t, " flags=b .* cmd=set ", admin.ask("CLIENT LIST"))
		require.Contains(t, []string{`"a"`, `"b"`}, admin.ask("RANDOMKEY"))
		admin.do("CONFIG SET maxmemory 0", "+OK\r\n")
		require.True(t, info("expired_keys:0") && info("evicted_keys:0"))
		admin.do("DBSIZE", ":3\r\n")
		admin.do("CLIENT UNPAUSE", "+OK\r\n")
		writer.want("+OK\r\n")
		until(t, func() bool { return info("expired_keys:1") && info("blocked_clients:0") })
		admin.do("DBSIZE", ":3\r\n")
		require.NotContains(t, admin.ask("CLIENT LIST"), " flags=b ")
	})
}

// TestWritePauseAllowsReadOnlyScripts checks that a pause of writes delays only the scripts that may write.
func TestWritePauseAllowsReadOnlyScripts(t *testing.T) {
	const (
		reader  = `"#!lua flags=no-writes\nreturn 1"`
		writer  = `"#!lua\nreturn 1"`
		library = `"#!lua name=lib\nredis.register_function('writer', function() return 1 end) ` +
			`redis.register_function{function_name='reader', callback=function() return 1 end, flags={'no-writes'}}"`
	)
	eachServer(t, func(t *testing.T, addr string) {
		admin, c := dial(t, addr), dial(t, addr)
		admin.do("FUNCTION LOAD "+library, "$3\r\nlib\r\n")
		plainSHA, readerSHA := admin.ask(`SCRIPT LOAD "return 1"`), admin.ask("SCRIPT LOAD "+reader)
		// check sends line during a pause, and requires that it waits for the end of the pause only if waits is true.
		check := func(line, reply string, waits bool) {
			t.Helper()
			admin.do("CLIENT PAUSE 600000 WRITE", "+OK\r\n")
			c.send(line + "\r\n")
			if waits {
				until(t, func() bool { return strings.Contains(admin.ask("INFO clients"), "blocked_clients:1") })
				admin.do("CLIENT UNPAUSE", "+OK\r\n")
			}
			require.Equal(t, reply, c.read(), line)
			admin.do("CLIENT UNPAUSE", "+OK\r\n")
		}
		for line, waits := range map[string]bool{
			`EVAL_RO "return 1" 0`:                       false,
			`EVAL "#!lua flags=no-writes\nreturn 2-1" 0`: false,
			"EVALSHA " + readerSHA + " 0":                false,
			"EVALSHA_RO " + plainSHA + " 0":              false,
			"FCALL reader 0":                             false,
			"FCALL_RO reader 0":                          false,
			`EVAL "return 1" 0`:                          true,
			"EVAL " + writer + " 0":                      true,
			"EVALSHA " + plainSHA + " 0":                 true,
			"FCALL writer 0":                             true,
		} {
			check(line, ":1", waits)
			c.do("MULTI\r\n"+line, "+OK\r\n+QUEUED\r\n")
			check("EXEC", "[:1]", waits)
		}
	})
}
