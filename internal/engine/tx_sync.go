package engine

import (
	"context"
	"sync/atomic"
)

// This file marks the writes that must be synced to disk, and rejects them if they cannot be.

// syncKey is the context key set by WithSync.
type syncKey struct{}

// syncRequested is set once WithSync has been called. Until then, a write need not search its context.
var syncRequested atomic.Bool

// WithSync returns a copy of ctx with which writes return only when they are durable, regardless of the sync
// policy.
func WithSync(ctx context.Context) context.Context {
	// Writers on all processors read the flag, and each store would invalidate their cache line.
	if !syncRequested.Load() {
		syncRequested.Store(true)
	}
	return context.WithValue(ctx, syncKey{}, true)
}

// WithoutSync returns a context in which an earlier WithSync has no effect.
func WithoutSync(ctx context.Context) context.Context { return context.WithValue(ctx, syncKey{}, nil) }

// WantsSync reports whether ctx comes from WithSync.
func WantsSync(ctx context.Context) bool { return syncRequested.Load() && ctx.Value(syncKey{}) != nil }

// SetSyncError makes writes whose context comes from WithSync fail with *err. A nil pointer admits them.
func (e *Engine) SetSyncError(err *error) { e.syncErr.Store(err) }

// CheckSync returns an error if ctx asks for a sync that the engine cannot give.
func (e *Engine) CheckSync(ctx context.Context) error {
	if err := e.syncErr.Load(); err != nil && WantsSync(ctx) {
		return *err
	}
	return nil
}

// refusesSync is like CheckSync for the fast paths, into which it is inlined.
func (e *Engine) refusesSync(ctx context.Context) bool {
	return e.syncErr.Load() != nil && e.CheckSync(ctx) != nil
}
