package cache

import (
	"context"
	"sync/atomic"

	"github.com/residedb/reside/internal/base/asynclog"
	"github.com/residedb/reside/internal/base/clocks"
	"github.com/residedb/reside/internal/handles"
)

// A Host provides what a cache needs from the store that it belongs to. Only Log is optional.
//
// It is a struct and not an interface, because a hit must not make an indirect call.
type Host struct {
	Closed *atomic.Bool // set when the store is closed, before Context is canceled
	Clock  clocks.Millis

	Context context.Context   // canceled when the store is closed
	Handles *handles.Registry // lists the cache, and has the tracer
	Log     *asynclog.Log

	// Recovered logs and counts a panic. It is called by the deferred function that recovered the value.
	Recovered func(task string, value any) error
	// InTx reports whether ctx belongs to a running transaction of the store.
	InTx func(ctx context.Context) bool
	// WithoutTx returns a context with the values of ctx that does not belong to a transaction.
	WithoutTx func(ctx context.Context) context.Context

	ErrClosed    error // matched by the errors of a closed cache
	ErrOversized error // matched by the error for an entry that is heavier than Options.MaxWeight
}

// contain calls f, and passes any panic to recovered, which is a Host.Recovered.
func contain(recovered func(task string, value any) error, task string, f func()) {
	defer func() {
		if v := recover(); v != nil {
			_ = recovered(task, v)
		}
	}()
	f()
}
