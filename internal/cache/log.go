package cache

import (
	"context"
	"errors"
	"log/slog"
	"reflect"

	"github.com/residedb/reside/internal/base/asynclog"
)

// Name returns Options.Name, or else the type of the cache.
func (c *Cache[K, V]) Name() string {
	if c.opts.Name != "" {
		return c.opts.Name
	}
	return "Cache[" + reflect.TypeFor[K]().String() + ", " + reflect.TypeFor[V]().String() + "]"
}

// Log logs a failure that no caller may learn of. Each message of each cache has its own rate limit.
func (c *Cache[K, V]) Log(level slog.Level, message string, args ...any) {
	if log := c.host.Log; log.Enabled(level) {
		name := c.Name()
		args = append([]any{"cache", name}, args...)
		log.Emit("cache "+name+": "+message, level, "cache: "+message, args...)
	}
}

// Contain calls f, and reports whether it returned. It logs a panic with the name of the cache; see
// Host.Recovered.
func (c *Cache[K, V]) Contain(task string, f func()) (returned bool) {
	defer func() {
		if v := recover(); v != nil {
			_ = c.host.Recovered(c.taskName(task), v)
		}
	}()
	f()
	return true
}

func (c *Cache[K, V]) taskName(task string) string { return task + " (" + c.Name() + ")" }

// logFailure logs the error of a load that ran in the background or that a caller has stopped waiting for.
func (c *Cache[K, V]) logFailure(l *load[K, V]) {
	switch {
	case c.Err() != nil:
	case l.refresh:
		c.Log(slog.LevelWarn, "background refresh failed", "keys", len(l.keys), "error", l.err)
	case l.abandoned.Load():
		level := asynclog.WarnIf(!errors.Is(l.err, context.Canceled))
		c.Log(level, "load failed after its caller had returned", "keys", len(l.keys), "error", l.err)
	}
}
