package lock

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"
	"testing"
	"time"

	"github.com/bsm/redislock"
	"github.com/redis/go-redis/v9"

	"github.com/residedb/reside/internal/test/interop/backend"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types/lock"
)

// BenchmarkLock acquires and releases a free lock. Each goroutine has its own key.
func BenchmarkLock(b *testing.B) {
	server := backend.Redis(b)
	client := redis.NewClient(&redis.Options{Addr: server.Addrs[0]})
	defer func() { _ = client.Close() }()
	theirs := redislock.New(client)
	peers := []struct {
		name  string
		cycle func(ctx context.Context, key string) error
	}{
		{"redislock", func(ctx context.Context, key string) error {
			held, err := theirs.Obtain(ctx, key, time.Minute, nil)
			if err != nil {
				return err
			}
			return held.Release(ctx)
		}},
		{"reside_redis", cycle(server.Open(b))},
		{"reside", cycle(backend.Memory(b).Open(b))},
		{"reside_redis_wait", waitCycle(server.Open(b))},
		{"reside_wait", waitCycle(backend.Memory(b).Open(b))},
	}
	for _, goroutines := range []int{1, 8} {
		for _, p := range peers {
			b.Run(fmt.Sprintf("g=%d/peer=%s", goroutines, p.name), func(b *testing.B) {
				ctx := b.Context()
				backend.Spread(b, goroutines, func(g, _ int) error { return p.cycle(ctx, "lock:"+strconv.Itoa(g)) })
			})
		}
	}
}

var errHeld = errors.New("the lock is held")

func cycle(s *store.Store) func(ctx context.Context, key string) error {
	return func(ctx context.Context, key string) error {
		lease, ok, err := lock.New(s, key, lock.Options{TTL: time.Minute}).Try(ctx)
		if !ok {
			return cmp.Or(err, errHeld)
		}
		return lease.Release(ctx)
	}
}

func waitCycle(s *store.Store) func(ctx context.Context, key string) error {
	return func(ctx context.Context, key string) error {
		lease, err := lock.New(s, key, lock.Options{TTL: time.Minute}).Wait(ctx)
		return cmp.Or(err, lease.Release(ctx))
	}
}
