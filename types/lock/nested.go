package lock

import (
	"context"
	"reflect"
	"sync"

	"github.com/residedb/reside/internal/bridge"
)

// This file detects a wait for a lock by its own holder. It reports one only if that is certain, because a needless
// ErrNested fails a correct program, whereas a missed one only lets an incorrect program wait.

// A holderKey is the context key for the innermost leaseContext of a lock.
type holderKey struct{ lock *Lock }

func (c *leaseContext) Value(key any) any {
	if k, ok := key.(holderKey); ok && c.lease != nil && c.lease.lock.sameAs(k.lock) {
		return c
	}
	return c.Context.Value(key)
}

func (l *Lock) sameAs(other *Lock) bool {
	return l.eng == other.eng && l.key == other.key && bridge.Target(l.store).DB == bridge.Target(other.store).DB
}

// isHeldBy reports whether ctx is known to end with a valid lease of l.
func (l *Lock) isHeldBy(ctx context.Context) bool {
	// Values pass through WithoutCancel, so the holder may also be that of a context from which ctx is detached.
	holder, ok := ctx.Value(holderKey{l}).(*leaseContext)
	if !ok || holder.Err() != nil {
		return false
	}
	for ; ctx != nil; ctx = cancelParent(ctx) {
		if ctx.Done() == holder.Done() {
			return true
		}
	}
	return false
}

// cancelParent returns the parent that was passed to WithCancel, WithTimeout or the like when the Done channel of ctx
// was created. It returns nil if package context has not created that channel.
//
// Package context has no function for this, so each step checks what it finds, and gives up on anything unexpected.
func cancelParent(ctx context.Context) context.Context {
	// Package context finds the context that owns a channel in the same way, also through types that it does not know.
	owner, ok := ctx.Value(cancelKey()).(context.Context)
	if !ok {
		return nil
	}
	v := reflect.Indirect(reflect.ValueOf(owner))
	if v.Kind() != reflect.Struct || v.Type().PkgPath() != "context" || owner.Done() != ctx.Done() {
		return nil
	}

	embedded := v.FieldByName("Context")
	if !embedded.IsValid() {
		return nil
	}
	parent, _ := reflect.TypeAssert[context.Context](embedded)
	return parent
}

// cancelKey returns the key with which package context looks up the innermost context that can be canceled.
var cancelKey = sync.OnceValue(func() any {
	recorder := &keyRecorder{Context: context.Background(), key: struct{}{}}
	_ = context.Cause(recorder)
	return recorder.key
})

// A keyRecorder is a canceled context that records the key of the last call of Value.
type keyRecorder struct {
	context.Context
	key any
}

func (*keyRecorder) Err() error { return context.Canceled }

func (r *keyRecorder) Value(key any) any {
	r.key = key
	return nil
}
