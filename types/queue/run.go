package queue

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"runtime/debug"
	"strconv"
	"sync"
	"time"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

// Causes for which a handler's context is canceled; see [context.Cause].
var (
	// ErrLeaseLost means that the job's lease could not be renewed in time, so another worker may be running the job.
	ErrLeaseLost = errors.New("reside: the job's lease was lost")
	// ErrShutdownTimeout means that the handler was still running after [Options.ShutdownTimeout].
	ErrShutdownTimeout = errors.New("reside: handlers were still running after the shutdown timeout")
)

var errGoexit = errors.New("the handler called runtime.Goexit")

const maxWorkers = 10_000

// Run calls handler for each job, in up to workers goroutines at a time, until ctx is done. The number of workers
// must be from 1 to 10,000. Run may be called concurrently, and by several processes.
//
// If the handler returns nil, the job is deleted. If it returns an error or panics, the job is retried; see also
// [Permanent]. A job whose value cannot be decoded becomes a dead letter without a call to the handler. The handler's
// context has the values of ctx, but is canceled only by [ErrLeaseLost], [ErrShutdownTimeout] or [store.ErrClosed].
//
// When ctx is done, Run stops claiming jobs, waits for the running handlers, stores their results and returns nil.
// After [Options.ShutdownTimeout] it cancels the remaining handlers, makes their jobs ready again without counting
// the attempt, and returns ErrShutdownTimeout. It does not wait for canceled handlers. If it cannot store its
// results for five more seconds, it returns the store's error, and the jobs run again when their leases expire.
//
// Until then, Run passes the store's errors to [Options.OnError] and retries with backoff. If the store is closed,
// Run cancels its handlers and returns store.ErrClosed.
func (q *Queue[T]) Run(ctx context.Context, workers int, handler func(context.Context, Job[T]) error) error {
	if err := q.checkRun(ctx, workers, handler); err != nil {
		return q.wrap("run", err)
	}
	p := newPool(q, workers, handler)
	listenCtx, stopListening := context.WithCancel(ctx)
	var listener sync.WaitGroup
	listener.Go(q.eng.Contained("queue subscription", func() { p.listen(listenCtx) }))
	defer listener.Wait()
	defer stopListening()
	return q.wrap("run", q.eng.Contain("queue", func() error { return p.run(ctx) }))
}

func (q *Queue[T]) checkRun(ctx context.Context, workers int, handler func(context.Context, Job[T]) error) error {
	switch {
	case workers < 1 || workers > maxWorkers:
		return fmt.Errorf("%w: the number of workers must be from 1 to %d", store.ErrOptions, maxWorkers)
	case handler == nil:
		return fmt.Errorf("%w: the handler is nil", store.ErrOptions)
	case q.opts.MaxAttempts < 0:
		return fmt.Errorf("%w: MaxAttempts must not be negative", store.ErrOptions)
	case q.opts.ShutdownTimeout < time.Millisecond:
		return fmt.Errorf("%w: ShutdownTimeout is %v, but must be at least 1ms",
			store.ErrOptions, q.opts.ShutdownTimeout)
	case q.opts.Lease < minLease:
		return fmt.Errorf("%w: Lease is %v, but must be at least %v", store.ErrOptions, q.opts.Lease, minLease)
	case q.eng.InTx(ctx):
		return store.ErrInTx
	}
	return nil
}

// report passes an error from which Run recovers to Options.OnError, or logs it with the given attributes.
func (q *Queue[T]) report(op string, err error, attrs ...slog.Attr) {
	if q.opts.OnError == nil {
		q.eng.Log().Emit("queue: "+op, slog.LevelWarn, "queue: cannot "+op, "error", err, slog.GroupAttrs("", attrs...))
		return
	}
	q.eng.Contained("queue OnError", func() { q.opts.OnError(q.annotate(op, err)) })()
}

// listen wakes the pool whenever a job may have become the next to run, until ctx is done.
func (p *pool[T]) listen(ctx context.Context) {
	topic := types.NewTopic[string](p.q.store, p.q.keys[readyKey])
	for failures := 1; ; failures++ {
		messages := topic.Subscribe(ctx)
		signal(p.wake) // a job may have been added before the subscription began
		var last error
		for _, last = range messages {
			if last == nil || errors.Is(last, store.ErrGap) {
				signal(p.wake)
			}
		}
		if ctx.Err() != nil || errors.Is(last, store.ErrClosed) {
			return
		}
		p.q.report("subscribe", last)
		retry := make(chan struct{})
		timer := p.clock.AfterFunc(backoff(failures, firstRetryDelay, 2*pollInterval), func() { close(retry) })
		select {
		case <-retry:
		case <-ctx.Done():
			timer.Stop()
			return
		}
	}
}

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
func (p *pool[T]) work(ctx context.Context, l *lease, record string) {
	job, payload, err := parseHeader[T](record)
	job.Attempt++
	res := result{lease: l}
	defer func() { p.finished <- res }()
	defer func() {
		if res.action != "" {
			return
		}
		res.action, res.parameter = actionRetry, "0" // used if Options.Backoff panics
		err := errGoexit
		if v := recover(); v != nil {
			err = fmt.Errorf("panic: %v\n\n%s", v, debug.Stack())
			if p.q.opts.OnError == nil {
				p.q.eng.Log().EmitPanic("queue handler", v)
			} else {
				p.q.report("run job "+job.ID, err)
			}
		}
		res = p.q.outcome(ctx, l, job.Attempt, err)
	}()
	if err == nil {
		err = p.q.decode(&job, payload)
	}
	if err == nil {
		err = p.handler(ctx, job)
	} else {
		err = Permanent(err)
	}
	res = p.q.outcome(ctx, l, job.Attempt, err)
}

// outcome returns the result of an attempt that ended with err.
func (q *Queue[T]) outcome(ctx context.Context, l *lease, attempt int, err error) result {
	switch {
	case err == nil:
		return result{lease: l, action: actionAck}
	case context.Cause(ctx) == ErrShutdownTimeout:
		return result{lease: l, action: actionRelease}
	case attempt >= q.opts.MaxAttempts || isPermanent(err):
		return result{l, actionBury, strconv.Quote(errorText(err)), err}
	}
	return result{l, actionRetry, strconv.FormatInt(millis(q.opts.Backoff(attempt)), 10), err}
}
