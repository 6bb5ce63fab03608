package server

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// TestClientListShowsUnfinishedCommands: what has come of an argument, and those before it.
func TestClientListShowsUnfinishedCommands(t *testing.T) {
	eachServer(t, func(t *testing.T, addr string) {
		admin, p := dial(t, addr), dial(t, addr)
		p.do("CLIENT SETNAME p", "+OK\r\n")
		is := func(fields string) {
			t.Helper()
			until(t, func() bool {
				_, line, _ := strings.Cut(admin.ask("CLIENT LIST"), " name=p ")
				line, _, _ = strings.Cut(line, `\n`)
				return strings.Contains(line, fields)
			})
		}
		is(" qbuf=0 ")
		long := strings.Repeat("x", 1_000_000)
		p.send("*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$1000000\r\n" + long[:300_000])
		is(" qbuf=300000 ")
		p.send(long[300_000:] + "\r\n")
		p.want("+OK\r\n")
		is(" qbuf=0 ")
		require.Regexp(t, ` qbuf=26 qbuf-free=\d{4,} `, p.ask("*2\r\n$6\r\nCLIENT\r\n$4\r\nINFO"))
	})
}

// TestQueryLimitAppliesPerArgument: client-query-buffer-limit is for what is no whole argument
// yet, not for commands.
func TestQueryLimitAppliesPerArgument(t *testing.T) {
	eachServer(t, func(t *testing.T, addr string) {
		p := dial(t, addr)
		p.do("CONFIG SET client-query-buffer-limit 1mb", "+OK\r\n")
		many, value := []string{"MSET"}, strings.Repeat("v", 100)
		for range 10_000 {
			many = append(many, "k", value, "l", value)
		}
		p.send(wireCommand(many...))
		p.want("+OK\r\n")
		p.send(wireCommand("SET", "k", strings.Repeat("v", 1_000_000)))
		p.want("+OK\r\n")
		_, _ = p.Write([]byte(wireCommand("SET", "k", strings.Repeat("v", 2_000_000)))) // it may be cut off meanwhile
		require.Empty(t, p.readUntilClosed())
	})
}
