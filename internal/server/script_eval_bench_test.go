package server

import (
	"strconv"
	"strings"
	"testing"

	"github.com/residedb/reside/internal/engine"
)

// BenchmarkScripts measures EVAL from the request bytes to the reply bytes, in pipelines of 16 commands.
func BenchmarkScripts(b *testing.B) {
	for name, source := range map[string]string{
		"get": "return redis.call('GET', KEYS[1])",
		"lock": `if redis.call('GET', KEYS[1]) == 'token' then return redis.call('DEL', KEYS[1]) end
return redis.call('SET', KEYS[1], 'token', 'PX', 30000)`,
		"window": `local time = redis.call('TIME')
local now = time[1] * 1000000 + time[2]
redis.call('ZREMRANGEBYSCORE', KEYS[1], 0, now - 1000000)
if redis.call('ZCARD', KEYS[1]) >= 100 then return 0 end
redis.call('ZADD', KEYS[1], now, ARGV[1])
redis.call('PEXPIRE', KEYS[1], 1000)
return 1`,
	} {
		b.Run(name, func(b *testing.B) {
			e := engine.New(engine.Options{})
			defer e.Close()
			tx := e.Begin(engine.Plan{AllKeys: true})
			for i := range 100_000 {
				if err := tx.PutString(engine.KeyOf(strconv.AppendInt(nil, int64(i), 10)), []byte("value"), 0); err != nil {
					b.Fatal(err)
				}
			}
			tx.Commit()
			s := New(e, nil, Options{})
			defer func() { _ = s.Close() }()
			c := &repeatingConn{input: strings.Repeat(wireCommand("EVAL", source, "1", "key", "token"), 16), next: make(chan struct{}), waits: make(chan struct{})}
			s.ServeConn(c)
			<-c.waits
			b.ReportAllocs()
			for i := 0; i < b.N; i += 16 {
				c.next <- struct{}{}
				<-c.waits
			}
			close(c.next)
		})
	}
}
