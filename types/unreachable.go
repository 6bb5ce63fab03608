package types

import (
	"context"
	"runtime"

	"github.com/residedb/reside/internal/base/clocks"
)

// An owner stands for an iterator whose subscription starts before its loop, and that therefore cannot rely on the loop
// to end it. Only the iterator may refer to its owner.
type owner struct{ cancel context.CancelFunc }

// newOwner returns an owner and a context for its subscription. The context is canceled when the owner is released, or
// becomes unreachable.
func newOwner(ctx context.Context) (*owner, context.Context) {
	ctx, cancel := context.WithCancel(ctx)
	o := &owner{cancel}

	// Cleanups run outside any testing/synctest bubble, where using the bubble's channels is a fatal error.
	if !clocks.InSynctest() {
		runtime.AddCleanup(o, func(cancel context.CancelFunc) { cancel() }, cancel)
	}
	return o, ctx
}

// release cancels the context of the subscription. A loop defers it, which also keeps o reachable until then.
func (o *owner) release() { o.cancel() }
