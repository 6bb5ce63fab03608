package ctxcall

import (
	"context"
	"runtime"

	"github.com/residedb/reside/internal/base/clocks"
)

// An Owner stands for an iterator whose subscription starts before its loop, and that therefore cannot rely on the loop
// to end it. Only the iterator may refer to its owner.
type Owner struct{ cancel context.CancelFunc }

// NewOwner returns an Owner and a context for its subscription. The context is canceled when the owner is released, or
// becomes unreachable.
func NewOwner(ctx context.Context) (*Owner, context.Context) {
	ctx, cancel := context.WithCancel(ctx)
	o := &Owner{cancel}

	// Cleanups run outside any testing/synctest bubble, where using the bubble's channels is a fatal error.
	if !clocks.InSynctest() {
		runtime.AddCleanup(o, func(cancel context.CancelFunc) { cancel() }, cancel)
	}
	return o, ctx
}

// Release cancels the context of the subscription. A loop defers it, which also keeps o reachable until then.
func (o *Owner) Release() { o.cancel() }
