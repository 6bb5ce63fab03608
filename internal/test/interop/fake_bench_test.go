package interop

import (
	"testing"

	"github.com/alicebob/miniredis/v2"
	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/store/redistest"
)

// BenchmarkFake measures creating and closing a fake server, as a test would: once without a client, and once with
// a client that sends a command.
func BenchmarkFake(b *testing.B) {
	for _, peer := range []struct {
		name string
		make func() (o redis.Options, end func())
	}{
		{"reside", func() (redis.Options, func()) {
			fake := redistest.New(b, redistest.Options{})
			return redis.Options{Addr: ":0", Dialer: fake.Dial}, fake.Close
		}},
		{"miniredis", func() (redis.Options, func()) {
			fake := miniredis.NewMiniRedis()
			require.NoError(b, fake.Start())
			return redis.Options{Addr: fake.Addr()}, fake.Close
		}},
	} {
		b.Run("client=none/peer="+peer.name, func(b *testing.B) {
			for b.Loop() {
				_, end := peer.make()
				end()
			}
		})
		b.Run("client=goredis/peer="+peer.name, func(b *testing.B) {
			for b.Loop() {
				o, end := peer.make()
				client := redis.NewClient(&o)
				require.NoError(b, client.Set(b.Context(), "k", "v", 0).Err())
				require.NoError(b, client.Close())
				end()
			}
		})
	}
}
