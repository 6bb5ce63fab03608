package engine

import (
	"context"
	"fmt"
	"log/slog"
	"runtime"
	"time"

	"github.com/residedb/reside/internal/base/asynclog"
)

// This file warns of a transaction that holds up other work. A waiter logs the warning, so a transaction for which
// no caller waits needs no timer.

// slowWait is the time after which a caller that waits for a transaction logs a warning.
const slowWait = 2 * time.Second

const slowLeaseRemedy = "shorten the transaction; if it waits for itself, " +
	"use handle.In(tx) and the context that its function receives"

// An Origin identifies the transaction of a lease in the log.
type Origin struct {
	Kind string  // such as "update" or "view"
	Func uintptr // the entry point of the user's function, or 0
}

// taskKey is the context key under which WithTask stores its name.
type taskKey struct{}

// WithTask returns a context that names the work which uses it, such as "replication". If a slow transaction holds up
// that work, the warning in the log includes the name.
func WithTask(ctx context.Context, name string) context.Context {
	return context.WithValue(ctx, taskKey{}, name)
}

// slowWaitTimer returns a channel that fires after slowWait, or nil if the engine has no log.
func (e *Engine) slowWaitTimer() <-chan time.Time {
	if !e.log.Enabled(slog.LevelWarn) {
		return nil
	}
	return time.After(slowWait)
}

// warnLater is called when a caller has given up waiting for the lease of h. It logs a warning if the lease
// still has its keys after slowWait. A service whose timeouts are shorter than that would otherwise get none.
func (e *Engine) warnLater(ctx context.Context, h hold, task string) {
	holder := h.lease
	if !e.log.Enabled(slog.LevelWarn) || ctx.Err() == errWouldWait || holder.warned.Swap(true) {
		return
	}
	task = taskOf(ctx, task) // a server reuses its context for the next command
	time.AfterFunc(slowWait, e.Contained("logging", func() {
		if holder.releases.Load() == h.releases {
			e.warnOfSlowLease(holder, task)
		}
	}))
}

// taskOf returns the name that WithTask has stored in ctx, or else fallback.
func taskOf(ctx context.Context, fallback string) string {
	if name, ok := ctx.Value(taskKey{}).(string); ok {
		return name
	}
	return fallback
}

// warnOfSlowLease logs that holder has kept the given task waiting.
func (e *Engine) warnOfSlowLease(holder *Lease, task string) {
	holder.warned.Store(true)
	args := []any{"blocked", task, "for", slowWait, "kind", holder.Origin.Kind}

	at := ""
	if f := runtime.FuncForPC(holder.Origin.Func); f != nil {
		file, line := f.FileLine(holder.Origin.Func)
		at = fmt.Sprintf("%s:%d", file, line)
		args = append(args, "func", at)
	}
	if waiter := asynclog.Caller(); waiter != "" {
		args = append(args, "caller", waiter)
	}
	if at != "" {
		args = append(args, "remedy", slowLeaseRemedy)
	}

	// Each task has its own rate limit, so that many waiting writes cannot hide a stalled replication.
	e.log.Emit("blocked "+task+at, slog.LevelWarn, "transaction blocks other work", args...)
}
