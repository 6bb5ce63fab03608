package server

import (
	"io"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/oracle"
)

// BenchmarkDispatch measures the cost of permission checks and of monitoring, per command in pipelines of 64.
func BenchmarkDispatch(b *testing.B) {
	const depth = 64
	setups := []struct{ name, line string }{
		{"default", "SELECT 0"},
		{"unmonitored", "CONFIG SET slowlog-log-slower-than -1 latency-tracking no"},
		{"restricted", "ACL SETUSER default resetkeys ~other:* ~app:* -@dangerous"},
	}
	commands := []struct{ name, request, reply string }{
		{"get", wireCommand("GET", "app:key"), "$5\r\nvalue\r\n"},
		{"lrange", wireCommand("LRANGE", "app:list", "0", "-1"), "*1\r\n$1\r\na\r\n"},
		{"eval", wireCommand("EVAL", "redis.call('get', KEYS[1]) return redis.call('get', KEYS[1])", "1", "app:key"), "$5\r\nvalue\r\n"},
	}
	for _, cmd := range commands {
		for _, setup := range setups {
			for _, peer := range []string{"reside", "redis"} {
				b.Run("op="+cmd.name+"/setup="+setup.name+"/peer="+peer, func(b *testing.B) {
					var addr string
					if peer == "redis" {
						addr = oracle.StartRedis(b)
					} else {
						_, addr = start(b, Options{})
					}
					p := dial(b, addr)
					p.do("SET app:key value\r\nRPUSH app:list a\r\n"+setup.line, "+OK\r\n:1\r\n+OK\r\n")
					requests, replies := strings.Repeat(cmd.request, depth), make([]byte, depth*len(cmd.reply))
					b.ResetTimer()
					for n := 0; n < b.N; n += depth {
						p.send(requests)
						if _, err := io.ReadFull(p.r, replies); err != nil {
							b.Fatal(err)
						}
					}
					require.Equal(b, strings.Repeat(cmd.reply, depth), string(replies))
				})
			}
		}
	}
}
