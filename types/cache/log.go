package cache

import "log/slog"

// name returns Options.Name, or else the type of the cache.
func (c *core) name() string {
	if c.opts.name != "" {
		return c.opts.name
	}
	key, value := c.typed.types()
	return "Cache[" + key.String() + ", " + value.String() + "]"
}

// Log logs a failure that no caller may learn of. Each message of each cache has its own rate limit.
func (c *core) Log(level slog.Level, message string, args ...any) {
	if log := c.host.Log; log.Enabled(level) {
		name := c.name()
		args = append([]any{"cache", name}, args...)
		log.Emit("cache "+name+": "+message, level, "cache: "+message, args...)
	}
}

// Contain calls f, and reports whether it returned. It logs a panic with the name of the cache; see
// Host.Recovered.
func (c *core) Contain(task string, f func()) (returned bool) {
	defer func() {
		if v := recover(); v != nil {
			_ = c.host.Recovered(c.taskName(task), v)
		}
	}()
	f()
	return true
}

func (c *core) taskName(task string) string { return task + " (" + c.name() + ")" }
