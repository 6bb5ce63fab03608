package server

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// TestClientListShowsUnfinishedCommands checks that qbuf counts the bytes of a partially received argument.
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

// TestQueryLimitAppliesPerArgument checks that client-query-buffer-limit limits an incomplete argument, not the
// whole command.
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
		_, _ = p.Write([]byte(wireCommand("SET", "k", strings.Repeat("v", 2_000_000)))) // the server may disconnect during the write
		require.Empty(t, p.readUntilClosed())
	})
}
