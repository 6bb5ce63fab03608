package bench

import (
	"testing"

	original "github.com/alicebob/miniredis/v2"
	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/store/miniredis"
	"github.com/residedb/reside/store/miniredis/proto"
)

// BenchmarkMiniredis measures starting a fake server on a port and closing it, as a test would: once unused, and
// once with a direct call and a client command.
func BenchmarkMiniredis(b *testing.B) {
	b.Run("use=none/peer=miniredis", runAndClose(original.Run, false))
	b.Run("use=none/peer=reside", runAndClose(miniredis.Run, false))
	b.Run("use=client/peer=miniredis", runAndClose(original.Run, true))
	b.Run("use=client/peer=reside", runAndClose(miniredis.Run, true))
}

func runAndClose[M interface {
	Addr() string
	Set(k, v string) error
	Close()
}](run func() (M, error), used bool) func(*testing.B) {
	return func(b *testing.B) {
		b.ReportAllocs()
		for b.Loop() {
			m, err := run()
			require.NoError(b, err)
			if used {
				require.NoError(b, m.Set("k", "v"))
				c, err := proto.Dial(m.Addr())
				require.NoError(b, err)
				reply, _ := c.Do("GET", "k")
				require.Equal(b, proto.String("v"), reply)
				require.NoError(b, c.Close())
			}
			m.Close()
		}
	}
}
