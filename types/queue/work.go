package queue

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"time"

	"github.com/residedb/reside/internal/base/asynclog"
	"github.com/residedb/reside/internal/base/clocks"
)

// This file runs one attempt of a job.

const (
	// abandonDelay is how long a handler has to return after its timeout, unless the timeout itself is shorter.
	abandonDelay = time.Second

	// maxAbandoned is the number of handlers that may outlive their timeouts without occupying a worker. It bounds the
	// goroutines that a pool leaks.
	maxAbandoned = 1000
)

var errGoexit = errors.New("the handler called runtime.Goexit")

// A panicError is the panic of a handler.
type panicError struct {
	text   string
	public string // for the log, without the panic's value
}

func (e panicError) Error() string { return e.text }

// dispatch runs task in an idle worker goroutine, or in a new one. Reusing goroutines avoids growing a stack per job.
func (p *pool) dispatch(task func()) {
	select {
	case p.tasks <- task:
	default:
		go p.queue.eng.Contained("queue worker", func() {
			task()
			for next := range p.tasks {
				next()
			}
		})()
	}
}

// An attemptFunc is the part of an attempt that depends on the type of the values. It decodes the job of l, calls
// p.beginHandler and then the handler, and returns the handler's error. If it cannot decode the job, it sets
// l.undecoded and returns the reason.
type attemptFunc func(p *pool, l *lease) error

// work runs one attempt of a job and passes its result to the pool.
func (p *pool) work(l *lease) {
	l.ctx = p.queue.startSpan(l.ctx, l)
	err := errGoexit
	defer func() {
		if v := recover(); v != nil {
			err = p.queue.recovered(l, v)
		}
		cause := context.Cause(l.ctx)
		switch {
		case l.inTime != nil && !l.inTime(): // the timeout has already settled the attempt
		case l.undecoded:
			p.settle(l, func() result { return p.queue.undecodable(l, err) })
		default:
			p.settle(l, func() result { return p.queue.outcome(l, err, cause) })
		}
	}()
	err = p.attempt(p, l)
}

// beginHandler starts the timeout of a job that has been decoded, and returns its handler's context.
func (p *pool) beginHandler(l *lease) context.Context {
	if timeout := p.queue.timeout(l); timeout > 0 {
		l.ctx, l.inTime = p.limit(l.ctx, l, timeout)
	}
	return l.ctx
}

// settle passes the result of decide to the pool. If decide panics, as Options.Backoff or the Error method of a
// handler's error can, the attempt fails with that panic.
func (p *pool) settle(l *lease, decide func() result) {
	res := result{lease: l, action: actionRetry}
	defer func() {
		if v := recover(); v != nil {
			res = p.queue.failed(l, p.queue.recovered(l, v), defaultBackoff)
		}
		defer func() { p.finished <- res }() // even if the tracer panics
		l.endSpan(res.err)
	}()
	res = decide()
}

// recovered reports a panic, and returns it as an error. It must be called by the deferred function that recovered v.
func (q *queue) recovered(l *lease, v any) error {
	err := panicError{fmt.Sprintf("panic: %v\n\n%s", v, debug.Stack()), "panic: " + asynclog.DescribePanic(v)}
	if q.opts.OnError == nil {
		q.eng.Log().EmitPanic(fmt.Sprintf("handler of queue %.100q", q.name), v, l.traceArgs()...)
	} else {
		q.report("run job "+l.id, err)
	}
	return err
}

// timeout returns the job's timeout, or zero.
func (q *queue) timeout(l *lease) time.Duration {
	return min(cmp.Or(l.timeout, q.opts.Timeout), maxTimeout)
}

// limit applies a timeout to a handler's context. If the handler ignores it, limit ends the attempt without
// the handler. The function inTime must be called when the handler has returned, and reports whether that was in
// time.
func (p *pool) limit(ctx context.Context, l *lease, timeout time.Duration) (_ context.Context, inTime func() bool) {
	var stop func()
	if p.clock == (clocks.System{}) { // a deadline also reaches the servers that the handler calls
		ctx, stop = context.WithTimeoutCause(ctx, timeout, ErrTimeout)
	} else {
		timer := p.clock.AfterFunc(timeout, func() { l.cancel(ErrTimeout) })
		stop = func() { timer.Stop() }
	}
	abandon := p.clock.AfterFunc(timeout+min(timeout, abandonDelay), p.queue.eng.Contained("queue timeout", func() {
		if p.abandoned.Add(1) > maxAbandoned {
			p.queue.report("replace a worker", errTooManyAbandoned)
		}
		l.abandoned.Store(true)
		cause := context.Cause(ctx)
		p.settle(l, func() result { return p.queue.outcome(l, errAbandoned, cause) })
	}))
	return ctx, func() bool {
		stop()
		if abandon.Stop() {
			return true
		}
		l.returned.Store(true)
		p.abandoned.Add(-1)
		signal(p.alarm.rang) // the pool may have a free worker again
		return false
	}
}
