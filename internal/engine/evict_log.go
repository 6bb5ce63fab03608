package engine

import (
	"log/slog"
	"time"
)

// warnFull logs that the engine is over its memory limit and cannot evict. Every rejected write calls it, so it builds
// a record at most once a minute.
func (e *Engine) warnFull(c *Config) {
	// A replica leaves eviction to its primary.
	if !e.log.Enabled(slog.LevelWarn) || e.replica.Load() {
		return
	}
	now := time.Now().UnixNano()
	last := e.warnedFull.Load()
	if time.Duration(now-last).Abs() < time.Minute || !e.warnedFull.CompareAndSwap(last, now) {
		return
	}
	e.log.Emit("full", slog.LevelWarn, "store is full: writes that add data are rejected",
		"max_memory", c.MaxMemory, "policy", c.Policy.String(),
		"remedy", "raise MaxMemory, delete data, or choose a policy that can evict it")
}
