package engine

import (
	"context"

	"github.com/residedb/reside/internal/effect"
	"github.com/residedb/reside/internal/engine/event"
)

// This file has the write fast paths for keys of any type. If ok is false, the caller must use a transaction.

// DeleteFast is the fast path of DEL. It reports whether the key existed.
func (e *Engine) DeleteFast(ctx context.Context, k *Key) (was bool, m CommitPoint, ok bool) {
	// With create set, lockFast accepts a missing key. It does not create one.
	c, old := e.lockFast(ctx, k, anyValue, event.Del, true, 0)
	if c.stripe == nil {
		return false, m, false
	}
	defer c.Guard()

	if old != nil {
		c.stripe.unlink(*k, old)
		c.Record(k, effect.Delete, nil)
	}
	m = c.Release()
	return old != nil, m, true
}

// ExpireFast is the fast path of PEXPIRE. It reports whether the key exists. If read is not nil, it is the fast path of
// GETEX instead, and passes the value of an existing key to read, which must not retain it.
func (e *Engine) ExpireFast(ctx context.Context, k *Key, ttl int64, second uint32, read func([]byte)) (found bool, m CommitPoint, ok bool) {
	// The time is read before locking, so that a custom clock that panics here leaves nothing locked.
	now := e.Now()
	kind := anyValue
	if !validTTL(now, ttl) {
		return false, m, false
	}
	if read != nil {
		kind = String
	}

	// With create set, lockFast accepts a missing key. It does not create one.
	c, ent := e.lockFast(ctx, k, kind, event.Expire, true, now)
	if c.stripe == nil {
		return false, m, false
	}
	defer c.Guard()

	if read != nil {
		c.CountLookup(ent != nil)
	}
	if ent == nil {
		return false, c.Release(), true
	}

	// setDeadline must be the last use of ent. A packed string that gains a TTL moves to a new block, and its old one
	// is freed.
	if read != nil {
		read(ent.Bytes())
	}
	ent.access = c.stripe.accessFast(k, ent, second)
	c.stripe.setDeadline(k, ent, now+ttl)

	// The effect has the absolute time, so that a later replay does not extend the TTL.
	c.Record(k, effect.Deadline, []int64{now + ttl})
	return true, c.Release(), true
}
