package engine

import "github.com/residedb/reside/internal/base/tracing"

// SetTracer sets the tracer of all components that work on the engine. Operations in progress are not affected.
func (e *Engine) SetTracer(t tracing.Tracer) { e.tracer.Store(&t) }

// Tracer returns the tracer, or nil if there is none or e is nil.
func (e *Engine) Tracer() tracing.Tracer {
	if e != nil {
		if t := e.tracer.Load(); t != nil {
			return *t
		}
	}
	return nil
}
