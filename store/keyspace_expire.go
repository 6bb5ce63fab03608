package store

import (
	"context"
	"time"

	"github.com/residedb/reside/internal/command"
)

// When is a condition for setting a TTL.
type When uint8

// Conditions for setting a TTL. If several are given, all must hold. A key without a TTL counts as having an
// infinite one.
const (
	Always   When = 0                // no condition
	IfNoTTL  When = command.IfNoTTL  // the key has no TTL (Redis: NX)
	IfTTL    When = command.IfTTL    // the key has a TTL (Redis: XX)
	IfLonger When = command.IfLonger // the new expiration time is later (Redis: GT)
	IfSooner When = command.IfSooner // the new expiration time is earlier (Redis: LT)
)

// Expire sets the TTL of a key to d, rounded up to a millisecond. If d is not positive, it deletes the key. It
// returns false if the key does not exist or a condition does not hold. O(1).
//
// Redis: EXPIRE, PEXPIRE
func (k keyspace) Expire(ctx context.Context, key string, d time.Duration, conds ...When) (bool, error) {
	return command.ExpireAfter(ctx, k.target(), k.key(key), d, conds)
}

// ExpireAt sets the expiration time of a key to t, rounded up to a millisecond. If t is in the past, it deletes the
// key. It returns false if the key does not exist or a condition does not hold. O(1).
//
// Redis: EXPIREAT, PEXPIREAT
func (k keyspace) ExpireAt(ctx context.Context, key string, t time.Time, conds ...When) (bool, error) {
	return command.ExpireAtTime(ctx, k.target(), k.key(key), t, conds)
}

// Persist removes the TTL of a key. It returns false if the key does not exist or has no TTL. O(1).
//
// Redis: PERSIST
func (k keyspace) Persist(ctx context.Context, key string) (bool, error) {
	a := command.KeyArgs{Key: k.key(key)}
	return command.Value(ctx, k.target(), command.Persist, a.Key, a)
}

// TTL returns the remaining time to live of a key, in whole milliseconds and at least one. ok is false if the key does
// not exist or has no TTL; use Exists to distinguish the two. O(1).
//
// Redis: TTL, PTTL
func (k keyspace) TTL(ctx context.Context, key string) (d time.Duration, ok bool, err error) {
	a := command.KeyArgs{Key: k.key(key)}
	ms, err := command.Value(ctx, k.target(), command.PTTL, a.Key, a)
	if err != nil || ms < 0 {
		return 0, false, err
	}
	return command.RemainingTTL(ms), true, nil
}

// ExpireTime returns the expiration time of a key, in whole milliseconds. ok is false if the key does not exist or
// has no TTL. O(1).
//
// Redis: EXPIRETIME, PEXPIRETIME
func (k keyspace) ExpireTime(ctx context.Context, key string) (t time.Time, ok bool, err error) {
	a := command.KeyArgs{Key: k.key(key)}
	ms, err := command.Value(ctx, k.target(), command.PExpireTime, a.Key, a)
	if err != nil || ms < 0 {
		return t, false, err
	}
	return time.UnixMilli(ms), true, nil
}

// Now returns the store's current time: that of Options.Clock or, on a remote store, that of the server. On a cluster
// it asks one primary, whose clock may differ from those of the others. O(1).
//
// Redis: TIME
func (k keyspace) Now(ctx context.Context) (time.Time, error) { return command.Now(ctx, k.target()) }
