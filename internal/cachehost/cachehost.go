// Package cachehost connects a cache to a store. Package types/cache must not import the store, and exports no way to
// attach one.
package cachehost

import (
	"context"
	"log/slog"
	"sync/atomic"

	"github.com/residedb/reside/internal/base/asynclog"
	"github.com/residedb/reside/internal/base/clocks"
	"github.com/residedb/reside/internal/handles"
)

// Attach makes cache.New create a cache that belongs to h. The argument options is a pointer to its Options. Package
// types/cache sets this variable.
var Attach func(options any, h *Host)

// A Host provides what a cache uses of its store.
type Host struct {
	Closed  *atomic.Bool    // set when the store is closed, before Context is canceled
	Context context.Context // canceled when the store is closed
	Clock   clocks.Clock
	Handles *handles.Registry // lists the cache, and has the tracer; nil without a store
	Log     *asynclog.Log

	// Recovered logs and counts a panic. It is called by the deferred function that recovered the value.
	Recovered func(task string, value any) error
	// InTx reports whether ctx belongs to a running transaction of the store.
	InTx func(ctx context.Context) bool
	// WithoutTx returns a context with the values of ctx that does not belong to a transaction.
	WithoutTx func(ctx context.Context) context.Context
	// Join subscribes a cache to its InvalidationTopic. The function ref returns the cache, or nil once that has been
	// collected.
	Join func(ref func() Cache, topic string, background bool) (Peers, error)
}

// A Cache is the view that a host has of a cache. Its methods affect no other cache.
type Cache interface {
	// DeleteKey removes the key that [Peers.Invalidate] has received in another cache. It reports false if the key
	// cannot be decoded.
	DeleteKey(encoded []byte) bool
	// Clear removes all entries.
	Clear()
	// Context returns a context that is canceled when the cache is closed or collected.
	Context() context.Context
	// Err returns an error if the cache or its host is closed.
	Err() error
	// Log logs a message with the name of the cache.
	Log(level slog.Level, message string, args ...any)
	// Contain calls f, passes a panic to Host.Recovered, and reports whether f returned.
	Contain(task string, f func()) (returned bool)
}

// Peers are the other caches of an InvalidationTopic. An error means that they have not been notified yet.
//
// The sending cache is an argument, because a cache that its Peers pointed to would never be finalized.
type Peers interface {
	// Invalidate removes a key from the other caches.
	Invalidate(ctx context.Context, from Cache, encodedKey []byte) error
	// Clear removes all keys from the other caches.
	Clear(ctx context.Context, from Cache) error
	// Flush waits briefly for the messages that could not be published at once.
	Flush(from Cache) error
}
