package main

import (
	"context"
	"crypto/rand"
	"slices"
	"strconv"
	"time"

	"github.com/redis/go-redis/v9"
)

// Limiter is a sliding-window rate limiter: it allows each user a number of visits in any window of time.
//
// It stores the times of a user's recent visits in a sorted set. The times come from the Redis server, so the
// clocks of the clients do not matter.
type Limiter struct {
	client redis.UniversalClient
	limit  int
	window time.Duration
}

// NewLimiter returns a limiter that allows limit visits per window. limit must be at least 1.
func NewLimiter(c redis.UniversalClient, limit int, window time.Duration) *Limiter {
	return &Limiter{c, limit, window}
}

// Allow records a visit by user and returns 0 if the user is within the rate limit. Otherwise it returns how long
// the user must wait.
func (l *Limiter) Allow(ctx context.Context, user string) (wait time.Duration, err error) {
	key := "limit:" + user
	visit := rand.Text()
	err = atomically(ctx, l.client, func(tx *redis.Tx) error {
		now, err := tx.Time(ctx).Result()
		if err != nil {
			return err
		}
		begin := strconv.FormatInt(now.Add(-l.window).UnixMicro(), 10)
		visits, err := tx.ZRangeArgsWithScores(ctx, redis.ZRangeArgs{
			Key:     key,
			Start:   begin,
			Stop:    "+inf",
			ByScore: true,
		}).Result()
		if err != nil {
			return err
		}
		wait = l.wait(visits, visit, now)
		if wait > 0 {
			return nil
		}
		_, err = tx.TxPipelined(ctx, func(p redis.Pipeliner) error {
			p.ZRemRangeByScore(ctx, key, "-inf", begin)
			p.ZAddNX(ctx, key, redis.Z{Score: float64(now.UnixMicro()), Member: visit})
			p.PExpire(ctx, key, l.window) // the key of an inactive user expires
			return nil
		})
		return err
	}, key)
	return wait, err
}

// wait returns the time until the rate limit allows another visit, given the recent visits. It returns 0 if the
// visit with the ID visit is already among them, which happens when an earlier attempt recorded it but lost the
// reply.
func (l *Limiter) wait(visits []redis.Z, visit string, now time.Time) time.Duration {
	first := len(visits) - l.limit // the visit that must leave the window first
	if first < 0 || slices.ContainsFunc(visits, func(z redis.Z) bool { return z.Member == visit }) {
		return 0
	}
	return time.UnixMicro(int64(visits[first].Score)).Add(l.window).Sub(now)
}
