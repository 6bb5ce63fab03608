package replica

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/residedb/reside/internal/repl"
	"github.com/residedb/reside/internal/test/testenv"
)

// repeater is an endless stream of the same bytes.
type repeater struct {
	text []byte
	rest bytes.Reader
}

func (r *repeater) Read(b []byte) (int, error) {
	if r.rest.Len() == 0 {
		r.rest.Reset(r.text)
	}
	return r.rest.Read(b)
}

// BenchmarkApply applies a primary's writes to 100,000 keys in random order.
func BenchmarkApply(b *testing.B) {
	const keys = 100_000
	value := strings.Repeat("v", 64)
	for _, c := range []struct{ name, format string }{
		{"SET", "SET key:%012d " + value},
		{"SET_PXAT", "SET key:%012d " + value + " PXAT 9000000000000"},
		{"HSET", "HSET key:%012d field " + value},
	} {
		b.Run(c.name, func(b *testing.B) {
			var text []byte
			for _, i := range testenv.Rand(b, 0).Perm(keys) {
				text = append(text, encodeCommands(fmt.Sprintf(c.format, i))...)
			}
			ctx := b.Context()
			follower := newTestFollower(ctx, b, repl.Part{}, &repeater{text: text})
			b.ReportAllocs()
			for b.Loop() {
				if _, err := follower.step(ctx); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
