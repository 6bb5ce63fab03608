package runner

import (
	"context"

	"github.com/residedb/reside/internal/base/overcommit"
	"github.com/residedb/reside/internal/engine"
)

// Overcommit returns nil if err says that e is out of memory or disk space, and the allowance of ctx lets the caller
// add data all the same; see package overcommit. Otherwise it returns err. It also notifies the owner of a full engine;
// see [engine.Engine.OnFull].
func Overcommit(ctx context.Context, e *engine.Engine, err error) error {
	if err != engine.ErrNoMemory && !engine.OnlyGrowth(err) {
		return err
	}
	e.NotifyFull()

	usage := overcommit.Usage{Size: e.Memory()}
	if err == engine.ErrNoMemory {
		usage.Limit = e.Config().MaxMemory
	}
	if overcommit.Allow(ctx, e, usage) {
		return nil
	}
	return err
}

// mayExceedLimit reports whether a transaction that has found e over its memory limit may proceed without eviction.
func mayExceedLimit(ctx context.Context, e *engine.Engine) bool {
	return (e.Full() || e.NothingToEvict()) && Overcommit(ctx, e, engine.ErrNoMemory) == nil
}
