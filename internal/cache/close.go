package cache

import (
	"runtime"
	"strings"
)

// Close cancels running loads, stops the expiration timer and removes all entries. If another call is closing the cache,
// Close waits for it, except inside Options.OnRemove, for which that call may be waiting.
func (c *Cache[K, V]) Close() {
	if c.closed.Load() && inOnRemove() {
		return
	}
	c.closeOnce.Do(func() {
		c.closed.Store(true)
		c.lifetime.end(c)
		c.Clear()
	})
}

// inOnRemove reports whether the calling goroutine is running the Options.OnRemove of a cache. The callback has no
// context that could say so.
func inOnRemove() bool {
	stack := make([]uintptr, 64)
	n := runtime.Callers(0, stack)
	for n == len(stack) {
		stack = make([]uintptr, 2*n)
		n = runtime.Callers(0, stack)
	}
	frames := runtime.CallersFrames(stack[:n])
	for {
		frame, more := frames.Next()
		if strings.HasSuffix(frame.Function, "/internal/cache.(*Cache[...]).callOnRemove") {
			return true
		}
		if !more {
			return false
		}
	}
}
