package store

import (
	"context"
	"time"

	"github.com/residedb/reside/internal/command"
)

// When is a condition under which a time to live is set.
type When uint8

// The conditions. Several must all hold; a key without a time to live counts as
// living for ever.
const (
	Anyway   When = 0                // no condition
	IfNoTTL  When = command.IfNoTTL  // there is none (Redis: NX)
	IfTTL    When = command.IfTTL    // there is one (Redis: XX)
	IfLonger When = command.IfLonger // the new one ends later (Redis: GT)
	IfSooner When = command.IfSooner // the new one ends sooner (Redis: LT)
)

// Expire makes a key expire after d, rounded up to a millisecond; a d that is not
// positive deletes it. It reports false if the key is missing or a condition
// does not hold. O(1).
//
// Redis: EXPIRE, PEXPIRE
func (k keyspace) Expire(ctx context.Context, key string, d time.Duration, conds ...When) (bool, error) {
	return command.ExpireAfter(ctx, k.tgt, k.key(key), d, conds)
}

// ExpireAt makes a key expire at a time, rounded up to a millisecond; one that has
// passed deletes it. It reports false if the key is missing or a condition
// does not hold. O(1).
//
// Redis: EXPIREAT, PEXPIREAT
func (k keyspace) ExpireAt(ctx context.Context, key string, t time.Time, conds ...When) (bool, error) {
	return command.ExpireAtTime(ctx, k.tgt, k.key(key), t, conds)
}

// Persist makes a key live for ever. It reports false if the key is missing or
// does so already. O(1).
//
// Redis: PERSIST
func (k keyspace) Persist(ctx context.Context, key string) (bool, error) {
	a := command.KeyArgs{Key: k.key(key)}
	return command.Value(ctx, k.tgt, command.Persist, a.Key, a)
}

// TTL is how long a key has to live, to the millisecond. ok is false if the key
// is missing or lives for ever, which Exists tells apart. O(1).
//
// Redis: TTL, PTTL
func (k keyspace) TTL(ctx context.Context, key string) (d time.Duration, ok bool, err error) {
	a := command.KeyArgs{Key: k.key(key)}
	ms, err := command.Value(ctx, k.tgt, command.PTTL, a.Key, a)
	if err != nil || ms < 0 {
		return 0, false, err
	}
	return command.DurationOf(ms), true, nil
}

// ExpireTime is when a key expires, to the millisecond. ok is false if the key is
// missing or lives for ever. O(1).
//
// Redis: EXPIRETIME, PEXPIRETIME
func (k keyspace) ExpireTime(ctx context.Context, key string) (t time.Time, ok bool, err error) {
	a := command.KeyArgs{Key: k.key(key)}
	ms, err := command.Value(ctx, k.tgt, command.PExpireTime, a.Key, a)
	if err != nil || ms < 0 {
		return t, false, err
	}
	return time.UnixMilli(ms), true, nil
}
