package lock

import (
	"context"
	"fmt"
	"strings"

	"github.com/residedb/reside/internal/bridge"
)

// A holderKey is the context key for the innermost leaseContext of a lock.
type holderKey struct{ lock *Lock }

func (c *leaseContext) Value(key any) any {
	k, ok := key.(holderKey)
	if !ok || c.lease == nil {
		return c.Context.Value(key)
	}
	if c.lease.lock.sameAs(k.lock) {
		return c
	}

	// isDetached cannot see beyond this lease of another lock, so the search repeats the test here.
	if isDetached(c.lease.values) {
		return nil
	}
	return c.Context.Value(key)
}

func (l *Lock) sameAs(other *Lock) bool {
	return l.eng == other.eng && l.key == other.key && bridge.Target(l.store).DB == bridge.Target(other.store).DB
}

// isHeldBy reports whether ctx belongs to the work of a valid lease of l.
func (l *Lock) isHeldBy(ctx context.Context) bool {
	holder, ok := ctx.Value(holderKey{l}).(*leaseContext)
	return ok && holder.Err() == nil && !isDetached(ctx)
}

// isDetached reports whether ctx does not end with the innermost leaseContext from which it is derived.
func isDetached(ctx context.Context) bool {
	if ctx.Done() == nil {
		return true
	}

	// Background work usually adds a timeout to the result of WithoutCancel. Only the description of the context then
	// shows that step. It begins at the leaseContext, which has no String method.
	described, ok := ctx.(fmt.Stringer)
	return ok && strings.Contains(described.String(), ".WithoutCancel")
}
