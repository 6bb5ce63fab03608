package interop

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/store"
)

// BenchmarkDial compares go-redis on a directory, connected by Dial, with go-redis on redis-server without persistence.
func BenchmarkDial(b *testing.B) {
	s, err := store.Open(b.TempDir(), store.Options{})
	require.NoError(b, err)
	peers := []struct {
		name   string
		client *redis.Client
	}{
		{"reside", redis.NewClient(&redis.Options{Dialer: dialServer(b, s)})},
		{"redis-server", redis.NewClient(&redis.Options{Addr: oracle.StartRedis(b)})},
	}
	ctx := context.Background()
	value := strings.Repeat("x", 100)
	large := strings.Repeat("x", 1<<20)
	calls := []struct {
		name string
		call func(c *redis.Client) error
	}{
		{"get", func(c *redis.Client) error { return c.Get(ctx, "k").Err() }},
		{"set", func(c *redis.Client) error { return c.Set(ctx, "k", value, 0).Err() }},
		{"get_1MiB", func(c *redis.Client) error { return c.Get(ctx, "large").Err() }},
		{"set_1MiB", func(c *redis.Client) error { return c.Set(ctx, "large", large, 0).Err() }},
		{"publish", func(c *redis.Client) error { return c.Publish(ctx, "c", value).Err() }},
		{"transaction", func(c *redis.Client) error {
			p := c.TxPipeline()
			p.Get(ctx, "k")
			p.Incr(ctx, "n")
			_, err := p.Exec(ctx)
			return err
		}},
		{"pipeline_16", func(c *redis.Client) error {
			p := c.Pipeline()
			for range 8 {
				p.Get(ctx, "k")
				p.Set(ctx, "k", value, 0)
			}
			_, err := p.Exec(ctx)
			return err
		}},
	}
	for _, peer := range peers {
		b.Cleanup(func() { require.NoError(b, peer.client.Close()) })
		require.NoError(b, peer.client.MSet(ctx, "k", value, "large", large).Err())
	}
	for _, call := range calls {
		for _, goroutines := range []int{1, 16} {
			for _, peer := range peers {
				b.Run(fmt.Sprintf("call=%s/goroutines=%d/peer=%s", call.name, goroutines, peer.name), func(b *testing.B) {
					var all sync.WaitGroup
					for g := range goroutines {
						all.Go(func() {
							for i := g; i < b.N; i += goroutines {
								if err := call.call(peer.client); err != nil {
									b.Error(err)
									return
								}
							}
						})
					}
					all.Wait()
				})
			}
		}
	}
}
