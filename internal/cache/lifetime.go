package cache

import (
	"context"
	"log/slog"
	"runtime"
	"sync"
	"weak"

	"github.com/residedb/reside/internal/base/clocks"
	"github.com/residedb/reside/internal/handles"
)

// This file lets the garbage collector reclaim a cache that the program has dropped without closing it.
//
// A loader often refers to its own cache, so a cleanup on an outer handle would never run. Instead, everything that
// outlives the program's references points to the cache weakly: the host's list of caches, the host's context, the
// expiration timer and the subscription to invalidations.
//
// Options.OnRemove must still be called for each value, and with the reason that it would have had. A cache with that
// option is therefore retained by its expiration timer, and closed by a finalizer. If the cache's options or values
// refer to the cache, the finalizer never runs, and the cache lives until it or its host is closed.

// Untyped has the methods of a Cache that do not depend on its type parameters. Code that uses it is compiled once.
type Untyped interface {
	handles.Cache
	Clear()
	Close()
	Context() context.Context
	Err() error
	Log(level slog.Level, message string, args ...any)
	Contain(task string, f func()) (returned bool)
	onTimer()
}

// Weak returns a function that returns c, or nil once c has been collected. It does not keep c alive.
func Weak[K comparable, V any](c *Cache[K, V]) func() Untyped {
	ref := weak.Make(c)
	return func() Untyped {
		if c := ref.Value(); c != nil {
			return c
		}
		return nil
	}
}

// A lifetime ties a cache to its host. Only the cache refers to it, so both are collected together.
type lifetime struct {
	weak       func() Untyped // the result of Weak
	cancel     context.CancelFunc
	unregister func() // removes the cache from the host's list
	timer      *sweepTimer
	onRemove   bool // the cache has Options.OnRemove
}

// start registers the new cache with host, and arranges for it to end when host is closed or the cache is collected.
// The parameter life is the context that l.cancel cancels.
func (l *lifetime) start(life context.Context, host *Host, c Untyped) {
	// Cleanups and finalizers run outside any testing/synctest bubble, where using the bubble's channels and timers is
	// a fatal error. In a bubble, the remains of a collected cache stay until the host is closed.
	ref := l.weak
	inBubble := clocks.InSynctest()
	switch {
	case l.onRemove && inBubble:
		ref = func() Untyped { return c }
	case l.onRemove:
		runtime.SetFinalizer(c, func(c Untyped) { go c.Contain(closeTask, c.Close) })
	case !inBubble:
		runtime.AddCleanup(l, func(cancel context.CancelFunc) { cancel() }, l.cancel)
	}

	// The host retains the functions below, so they must not refer to l.
	unregister := host.Handles.Caches.Add(func() handles.Cache { return ref() })
	l.unregister = unregister
	timer := l.timer
	end := func() {
		if c := ref(); c != nil {
			c.Contain(closeTask, c.Close)
			return
		}
		unregister()
		timer.stop()
	}
	recovered := host.Recovered
	context.AfterFunc(life, func() { contain(recovered, closeTask, end) })
}

const closeTask = "closing a cache"

// end undoes start, and stops the expiration timer.
func (l *lifetime) end(c Untyped) {
	runtime.SetFinalizer(c, nil) // it would retain a cache that refers to itself
	l.unregister()
	l.cancel()
	l.timer.stop()
}

// sweepFunc returns the function that the expiration timer of c calls.
func (l *lifetime) sweepFunc(c Untyped) func() {
	const task = "cache expiration"
	if l.onRemove {
		return func() { c.Contain(task, c.onTimer) }
	}
	ref := l.weak
	return func() {
		if c := ref(); c != nil {
			c.Contain(task, c.onTimer)
		}
	}
}

// A sweepTimer holds the timer of a sweeper. It is allocated separately, so that it can be stopped after the cache has
// been collected.
type sweepTimer struct {
	sync.Mutex
	timer clocks.Timer
}

func (s *sweepTimer) stop() {
	s.Lock()
	defer s.Unlock()
	s.stopLocked()
}

// stopLocked stops the timer and drops it, because its function may refer to the cache.
func (s *sweepTimer) stopLocked() {
	if s.timer != nil {
		s.timer.Stop()
		s.timer = nil
	}
}
