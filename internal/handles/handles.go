// Package handles holds the state that the handles of one store share with each other and with its debug page: the
// lists of open tables, queues and caches, the results of checks, the tracer, and the runtimes of scripts.
//
// A store creates one [Registry] for its engine, and passes both on in each command.Target. Stores that share an
// engine, as the two stores of a cluster node do, share its Registry too. The engine does not know of it.
package handles

import (
	"sync"
	"sync/atomic"

	"github.com/residedb/reside/internal/base/tracing"
)

// A Registry is the shared state of one store. It is safe for concurrent use, and the zero value is ready to use.
type Registry struct {
	Caches Caches
	Queues Queues
	Tables Tables

	Reclaimer      Reclaimer
	CopyChecks     CopyChecks
	EvictionChecks EvictionChecks

	rateLimits Lazy

	// The state of packages scripting and server. Naming its types here would link those packages into every store.
	Scripts, Servers Lazy

	tracer atomic.Pointer[tracing.Tracer]
}

// SetTracer sets the tracer of the store. Operations in progress are not affected.
func (r *Registry) SetTracer(t tracing.Tracer) { r.tracer.Store(&t) }

// Tracer returns the tracer, or nil if there is none or r is nil.
func (r *Registry) Tracer() tracing.Tracer {
	if r != nil {
		if t := r.tracer.Load(); t != nil {
			return *t
		}
	}
	return nil
}

// A Lazy holds a value that is created on first use; see [Load].
type Lazy struct {
	once  sync.Once
	value any
}

// Load returns the value of l. The first call obtains it from create. All calls for l must use the same type.
func Load[T any](l *Lazy, create func() *T) *T {
	l.once.Do(func() { l.value = create() })
	return l.value.(*T)
}
