package main

import (
	"context"
	"errors"

	"github.com/redis/go-redis/v9"
)

// atomically runs f as an optimistic transaction: f reads and then writes with TxPipelined, and runs again if
// another client changed keys in between. It also retries a few times after a lost connection. The outcome of the
// writes is unknown in that case, so they must be idempotent.
func atomically(ctx context.Context, c redis.UniversalClient, f func(tx *redis.Tx) error, keys ...string) error {
	const maxAttempts = 3
	lost := 0
	for {
		err := c.Watch(ctx, f, keys...)
		var reply redis.Error
		switch {
		case errors.Is(err, redis.TxFailedErr):
		case err == nil || errors.As(err, &reply): // the server replied
			return err
		default:
			lost++
			if lost == maxAttempts || ctx.Err() != nil {
				return err
			}
		}
	}
}
