package lock

import (
	"context"
	"log/slog"
	"time"

	"github.com/residedb/reside/internal/base/asynclog"
	"github.com/residedb/reside/internal/bridge"
)

// longNestedWait is how long Wait waits for the lease of its own context before it logs a warning.
const longNestedWait = 10 * time.Second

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

// warnIfNested logs a warning if ctx is derived from a lease of l that outlasts longNestedWait, unless stop is called
// first. Such a wait is not an error, because the holder may have left it to another goroutine. A context that cannot
// be canceled was detached for that purpose.
func (l *Lock) warnIfNested(ctx context.Context) (stop func()) {
	holder, nested := ctx.Value(holderKey{l}).(*leaseContext)
	if !nested || ctx.Done() == nil {
		return func() {}
	}

	const message = "lock: a call is waiting for a lock that its context holds; locks are not reentrant"
	caller := asynclog.Caller()
	timer := l.eng.Clock().AfterFunc(longNestedWait, func() {
		if holder.Context.Err() == nil {
			l.eng.Log().Emit(message+caller, slog.LevelWarn, message, "caller", caller)
		}
	})
	return func() { timer.Stop() }
}
