package queue

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"time"

	"github.com/residedb/reside/internal/base/asynclog"
	"github.com/residedb/reside/internal/engine"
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
func (p *pool[T]) dispatch(task func()) {
	select {
	case p.tasks <- task:
	default:
		go p.q.eng.Contained("queue worker", func() {
			task()
			for next := range p.tasks {
				next()
			}
		})()
	}
}

// work runs one attempt of a job and passes its result to the pool.
func (p *pool[T]) work(ctx context.Context, l *lease) {
	ctx = p.q.startSpan(ctx, l)
	err, returned := errGoexit, func() bool { return true }
	defer func() {
		if v := recover(); v != nil {
			err = p.q.recovered(l.id, v)
		}
		cause := context.Cause(ctx)
		switch {
		case !returned():
		case l.undecoded:
			p.settle(l, func() result { return p.q.undecodable(l, err) })
		default:
			p.settle(l, func() result { return p.q.outcome(l, err, cause) })
		}
	}()
	job := newJobOf[T](l.stored)
	job.Attempt++
	if decodeErr := p.q.decode(&job, l.stored); decodeErr != nil {
		err, l.undecoded = decodeErr, true
		return
	}
	p.q.warnUnknownFields(l, job.Value)
	if timeout := p.q.timeout(l); timeout > 0 {
		ctx, returned = p.limit(ctx, l, timeout)
	}
	err = p.handler(ctx, job)
}

// settle passes the result of decide to the pool. If decide panics, as Options.Backoff or the Error method of a
// handler's error can, the attempt fails with that panic.
func (p *pool[T]) settle(l *lease, decide func() result) {
	res := result{lease: l, action: actionRetry}
	defer func() {
		if v := recover(); v != nil {
			res = p.q.failed(l, p.q.recovered(l.id, v), defaultBackoff)
		}
		defer func() { p.finished <- res }() // even if the tracer panics
		l.endSpan(res.err)
	}()
	res = decide()
}

// recovered reports a panic, and returns it as an error. It must be called by the deferred function that recovered v.
func (q *Queue[T]) recovered(id string, v any) error {
	err := panicError{fmt.Sprintf("panic: %v\n\n%s", v, debug.Stack()), "panic: " + asynclog.DescribePanic(v)}
	if q.opts.OnError == nil {
		q.eng.Log().EmitPanic(fmt.Sprintf("handler of queue %.100q", q.name), v)
	} else {
		q.report("run job "+id, err)
	}
	return err
}

// timeout returns the job's timeout, or zero.
func (q *Queue[T]) timeout(l *lease) time.Duration {
	return min(cmp.Or(l.timeout, q.opts.Timeout), maxTimeout)
}

// limit applies a timeout to a handler's context. If the handler ignores it, limit ends the attempt without
// the handler. The function returned must be called when the handler has returned, and reports whether that was in
// time.
func (p *pool[T]) limit(ctx context.Context, l *lease, timeout time.Duration) (_ context.Context, returned func() bool) {
	var stop func()
	if p.clock == (engine.SystemClock{}) { // a deadline also reaches the servers that the handler calls
		ctx, stop = context.WithTimeoutCause(ctx, timeout, ErrTimeout)
	} else {
		timer := p.clock.AfterFunc(timeout, func() { l.cancel(ErrTimeout) })
		stop = func() { timer.Stop() }
	}
	abandon := p.clock.AfterFunc(timeout+min(timeout, abandonDelay), p.q.eng.Contained("queue timeout", func() {
		if p.abandoned.Add(1) > maxAbandoned {
			p.q.report("replace a worker", errTooManyAbandoned)
		}
		cause := context.Cause(ctx)
		p.settle(l, func() result { return p.q.outcome(l, errAbandoned, cause) })
	}))
	return ctx, func() bool {
		stop()
		if abandon.Stop() {
			return true
		}
		p.abandoned.Add(-1)
		signal(p.alarm.rang) // the pool may have a free worker again
		return false
	}
}
