// Package deadorder lets the debug page choose the order in which queue.Queue.Dead yields dead letters. The choice is
// not a part of the public API, because the store has no index by the time of failure. Sorting scans all dead letters
// before it yields the first, and again after every 32,768.
package deadorder

import "context"

type newestFirstKey struct{}

// NewestFirst returns a context with which Dead begins with the latest failure.
func NewestFirst(ctx context.Context) context.Context {
	return context.WithValue(ctx, newestFirstKey{}, true)
}

// IsNewestFirst reports whether ctx comes from [NewestFirst].
func IsNewestFirst(ctx context.Context) bool { return ctx.Value(newestFirstKey{}) != nil }
