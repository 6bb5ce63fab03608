package cache

import (
	"context"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"weak"

	"github.com/residedb/reside/internal/base/asynclog"
	"github.com/residedb/reside/internal/base/clocks"
	"github.com/residedb/reside/internal/cachehost"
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

// neverClosed is the Closed flag of every standaloneHost.
var neverClosed atomic.Bool

// standaloneHost returns the host of a cache without a store. It has the system clock, and logs to slog.Default.
func standaloneHost() *cachehost.Host {
	log := asynclog.New(nil, -1)
	return &cachehost.Host{
		Closed:    &neverClosed,
		Context:   context.Background(),
		Clock:     clocks.System{},
		Log:       log,
		Recovered: func(task string, value any) error { return log.Panic(task, value) },
		InTx:      func(context.Context) bool { return false },
		WithoutTx: func(ctx context.Context) context.Context { return ctx },
	}
}

// A lifetime ties a cache to its host. Only the cache refers to it, so both are collected together.
type lifetime struct {
	weak       weak.Pointer[core]
	cancel     context.CancelFunc
	unregister func() // removes the cache from the host's list; nil without a store
}

const closeTask = "closing a cache"

// startLifetime arranges for the new cache to end when its host is closed or it is collected.
func (c *core) startLifetime() {
	l := &lifetime{weak: weak.Make(c)}
	c.lifetime = l
	c.life, l.cancel = context.WithCancel(c.host.Context)
	c.life.Done() // creates the channel now, and not in a testing/synctest bubble that the cache outlives
	c.sweeper.timer = new(sweepTimer)

	// Cleanups and finalizers run outside any bubble, where using the bubble's channels and timers is a fatal error. In a
	// bubble, the remains of a collected cache stay until its timer fires or its store is closed.
	hasStore := c.host.Handles != nil
	ref := l.weak.Value
	inBubble := clocks.InSynctest()
	switch {
	case c.opts.hasOnRemove && inBubble:
		ref = func() *core { return c }
	case c.opts.hasOnRemove:
		runtime.SetFinalizer(c, func(c *core) { go c.Contain(closeTask, c.close) })
	case inBubble:
	case hasStore:
		runtime.AddCleanup(l, func(cancel context.CancelFunc) { cancel() }, l.cancel)
	default:
		runtime.AddCleanup(l, (*sweepTimer).stop, c.sweeper.timer)
	}
	if hasStore {
		c.register(ref)
	}
}

// register lists c in its store, and closes it when c.life ends, which may be at once. The function ref returns c, or
// nil once that has been collected.
func (c *core) register(ref func() *core) {
	// The store retains the functions below, so they must not refer to c or its lifetime.
	host := c.host
	timer := c.sweeper.timer
	unregister := host.Handles.Caches.Add(func() handles.Cache {
		if c := ref(); c != nil {
			return c
		}
		return nil
	})
	c.lifetime.unregister = unregister
	context.AfterFunc(c.life, func() {
		if c := ref(); c != nil {
			c.Contain(closeTask, c.close)
			return
		}
		defer func() { // the timer is user code
			if v := recover(); v != nil {
				_ = host.Recovered(closeTask, v)
			}
		}()
		unregister()
		timer.stop()
	})
}

// join subscribes the new cache to an InvalidationTopic. If that fails, it closes the cache.
func (c *core) join(topic string, background bool) (err error) {
	ref := c.lifetime.weak
	c.peers, err = c.host.Join(func() cachehost.Cache {
		if c := ref.Value(); c != nil {
			return c
		}
		return nil
	}, topic, background)
	if err != nil {
		c.close()
	}
	return err
}

// Context returns a context that is canceled when the cache is closed.
func (c *core) Context() context.Context { return c.life }

// close cancels running loads, stops the expiration timer and removes all entries. If another call is closing the cache,
// close waits for it, except inside Options.OnRemove, for which that call may be waiting.
func (c *core) close() {
	if c.closed.Load() && inOnRemove() {
		return
	}
	c.closeOnce.Do(func() {
		c.fastPathOff.Store(&alwaysSet)
		c.closed.Store(true)
		runtime.SetFinalizer(c, nil) // it would retain a cache that refers to itself
		if c.lifetime.unregister != nil {
			c.lifetime.unregister()
		}
		c.lifetime.cancel()
		c.watchdog.close(c.closedError())
		c.sweeper.timer.stop()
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
		if strings.HasSuffix(frame.Function, "/types/cache.(*core).callOnRemove") {
			return true
		}
		if !more {
			return false
		}
	}
}

// sweepFunc returns the function that the expiration timer calls.
func (c *core) sweepFunc() func() {
	const task = "cache expiration"
	if c.opts.hasOnRemove {
		return func() { c.Contain(task, c.onTimer) }
	}
	ref := c.lifetime.weak
	return func() {
		if c := ref.Value(); c != nil {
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
