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
		admin.do("SET k v PX 50", "+OK\r\n")
		admin.do("CLIENT PAUSE 100000 WRITE", "+OK\r\n")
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
