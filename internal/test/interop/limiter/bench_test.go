package limiter

import (
	"context"
	"fmt"
	"strconv"
	"testing"
	"time"

	"github.com/go-redis/redis_rate/v10"
	"github.com/redis/go-redis/v9"

	"github.com/residedb/reside/internal/test/interop/backend"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types/limiter"
)

// An allowFunc asks one implementation for a token.
type allowFunc func(ctx context.Context, key string) error

// BenchmarkLimiter asks for one token, for 100 keys in turn. With op=allow every request is allowed, and with op=deny
// all but the first for each key are denied.
func BenchmarkLimiter(b *testing.B) {
	server := backend.Redis(b)
	client := redis.NewClient(&redis.Options{Addr: server.Addrs[0]})
	defer func() { _ = client.Close() }()
	onRedis, inProcess := server.Open(b), backend.Memory(b).Open(b)
	for _, op := range []struct {
		name  string
		limit limiter.Limit
	}{
		{"allow", limiter.Limit{Rate: 10, Per: time.Second, Burst: 1e8}},
		{"deny", limiter.Limit{Rate: 1, Per: time.Hour, Burst: 1}},
	} {
		keys := make([]string, 100)
		for i := range keys {
			keys[i] = op.name + strconv.Itoa(i)
		}
		allow := []allowFunc{theirs(client, op.limit), ours(b, onRedis, op.limit), ours(b, inProcess, op.limit)}
		for _, goroutines := range []int{1, 8} {
			for p, peer := range []string{"redis_rate", "reside_redis", "reside"} {
				b.Run(fmt.Sprintf("op=%s/g=%d/peer=%s", op.name, goroutines, peer), func(b *testing.B) {
					ctx := b.Context()
					backend.Spread(b, goroutines, func(g, i int) error {
						return allow[p](ctx, keys[(13*g+i)%len(keys)])
					})
				})
			}
		}
	}
}

func theirs(client *redis.Client, limit limiter.Limit) allowFunc {
	l := redis_rate.NewLimiter(client)
	return func(ctx context.Context, key string) error {
		_, err := l.Allow(ctx, key, redis_rate.Limit{Rate: limit.Rate, Period: limit.Per, Burst: limit.Burst})
		return err
	}
}

func ours(b *testing.B, s *store.Store, limit limiter.Limit) allowFunc {
	l, err := limiter.New(s, "ours:", limit)
	if err != nil {
		b.Fatal(err)
	}
	return func(ctx context.Context, key string) error {
		_, err := l.Allow(ctx, key)
		return err
	}
}
