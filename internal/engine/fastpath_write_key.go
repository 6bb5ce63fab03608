package engine

import (
	"context"

	"github.com/residedb/reside/internal/effect"
	"github.com/residedb/reside/internal/engine/event"
)

// This file has the write fast paths for keys of any type. If ok is false, the caller must use a transaction.

// DeleteFast is the fast path of DEL. It reports whether the key existed.
func (e *Engine) DeleteFast(ctx context.Context, k *Key) (was bool, point CommitPoint, ok bool) {
	// With create set, lockFast accepts a missing key. It does not create one.
	guard, old := e.lockFast(ctx, k, anyValue, event.Del, true, 0)
	if guard.stripe == nil {
		return false, point, false
	}
	defer guard.Guard()

	if old != nil {
		guard.stripe.unlink(*k, old)
		guard.Record(k, effect.Delete, nil)
	}
	point = guard.Release()
	return old != nil, point, true
}

// ExpireFast is the fast path of PEXPIRE. It reports whether the key exists. If read is not nil, it is the fast path of
// GETEX instead, and passes the value of an existing key to read, which must not retain it.
func (e *Engine) ExpireFast(
	ctx context.Context, key *Key, ttl int64, second uint32, read func([]byte),
) (found bool, point CommitPoint, ok bool) {
	// The time is read before locking, so that a custom clock that panics here leaves nothing locked.
	now := e.Now()
	kind := anyValue
	if !validTTL(now, ttl) {
		return false, point, false
	}
	if read != nil {
		kind = String
	}

	// With create set, lockFast accepts a missing key. It does not create one.
	guard, ent := e.lockFast(ctx, key, kind, event.Expire, true, now)
	if guard.stripe == nil {
		return false, point, false
	}
	defer guard.Guard()

	if read != nil {
		guard.CountLookup(ent != nil)
	}
	if ent == nil {
		return false, guard.Release(), true
	}

	// setDeadline must be the last use of ent. A packed entry that gains a TTL moves to a new block, and its old one
	// is freed.
	if read != nil {
		read(ent.Bytes())
	}
	ent.access = guard.stripe.accessFast(key, ent, second)
	guard.stripe.setDeadline(key, ent, now+ttl)

	// The effect has the absolute time, so that a later replay does not extend the TTL.
	guard.Record(key, effect.Deadline, []int64{now + ttl})
	return true, guard.Release(), true
}
