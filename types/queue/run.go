package queue

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/residedb/reside/internal/base/tracing"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

// Causes for which a handler's context is canceled; see [context.Cause].
var (
	// ErrLeaseLost means that the job's lease could not be renewed in time, so another worker may be running the job.
	ErrLeaseLost = errors.New("reside: the job's lease was lost")
	// ErrShutdownTimeout means that the handler was still running after [Options.ShutdownTimeout].
	ErrShutdownTimeout = errors.New("reside: handlers were still running after the shutdown timeout")
	// ErrTimeout means that the attempt has exceeded [Options.Timeout] or [JobOptions.Timeout].
	ErrTimeout = errors.New("reside: the job timed out")
	// ErrCanceled means that [Queue.Cancel] has deleted the job. If its message is lost, the cause is ErrLeaseLost.
	ErrCanceled = errors.New("reside: the job was canceled")
)

const maxWorkers = 10_000

// Run calls handler for each job, in up to workers goroutines at a time, until ctx is done. The number of workers
// must be from 1 to 10,000. Run may be called concurrently, and by several processes.
//
// If the handler returns nil, the job is deleted. If it returns an error or panics, the job is retried; see also
// [Permanent] and [Snooze]. The handler's context has the values of ctx, but is canceled only by [ErrTimeout],
// [ErrCanceled], [ErrLeaseLost], [ErrShutdownTimeout] or [store.ErrClosed].
//
// When ctx is done, Run stops claiming jobs, waits for the running handlers, stores their results and returns nil.
// After [Options.ShutdownTimeout] it cancels the remaining handlers, makes their jobs ready again without counting
// the attempt, and returns ErrShutdownTimeout. It does not wait for canceled handlers. If it cannot store its
// results for five more seconds, it returns the store's error, and the jobs run again when their leases expire.
//
// Until then, Run passes the store's errors to [Options.OnError] and retries with backoff. If the store is closed,
// Run cancels its handlers and returns store.ErrClosed. If ctx comes from [store.WithSync] and the store cannot sync,
// Run returns store.ErrNoBackend.
func (q *Queue[T]) Run(ctx context.Context, workers int, handler func(context.Context, Job[T]) error) error {
	if handler == nil {
		return q.untyped.run(ctx, workers, nil) // fails with store.ErrOptions
	}
	return q.untyped.run(ctx, workers, func(p *pool, l *lease) error {
		job, err := q.decode(&l.stored)
		if err != nil {
			l.undecoded = true
			return err
		}
		job.Attempt++
		return handler(p.beginHandler(l), job)
	})
}

func (q *queue) run(ctx context.Context, workers int, attempt attemptFunc) error {
	if err := q.checkRun(ctx, workers, attempt); err != nil {
		return q.wrap("run", err)
	}
	if err := q.awaitDataCheck(ctx); err != nil {
		return q.wrap("run", err)
	}
	q.register()
	p := newPool(q, workers, attempt)
	// Jobs can be canceled, and become dead letters, until the shutdown is complete.
	listenCtx, stopListening := context.WithCancel(tracing.Background(context.WithoutCancel(ctx)))
	var background sync.WaitGroup
	background.Go(q.eng.Contained("queue subscription", func() { p.listen(listenCtx) }))
	background.Go(q.eng.Contained("queue retention", func() { p.sweep(listenCtx) }))
	defer background.Wait()
	defer stopListening()
	p.awaitSubscription(ctx)
	return q.wrap("run", q.eng.Contain("queue", func() error { return p.run(ctx) }))
}

func (q *queue) checkRun(ctx context.Context, workers int, attempt attemptFunc) error {
	switch {
	case workers < 1 || workers > maxWorkers:
		return fmt.Errorf("%w: the number of workers must be from 1 to %d", store.ErrOptions, maxWorkers)
	case attempt == nil:
		return fmt.Errorf("%w: the handler is nil", store.ErrOptions)
	case q.opts.MaxAttempts < 0 || q.opts.MaxDead < 0:
		return fmt.Errorf("%w: MaxAttempts and MaxDead must not be negative", store.ErrOptions)
	case q.opts.Timeout < 0 || q.opts.MaxDeadAge < 0:
		return fmt.Errorf("%w: Timeout and MaxDeadAge must not be negative", store.ErrOptions)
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

// subscribeTimeout is how long a new pool waits for its subscription before it claims jobs.
const subscribeTimeout = 500 * time.Millisecond

// awaitSubscription waits for the first signal of listen, so that the pool does not miss the cancellation of its first
// jobs. The wait is limited, because the pool also works without messages, and must report an unreachable store.
func (p *pool) awaitSubscription(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, subscribeTimeout)
	defer cancel()
	select {
	case <-p.wake:
	case <-ctx.Done():
	}
}

// listen wakes the pool whenever a job may have become the next to run, and passes on the names of canceled leases,
// until ctx is done.
func (p *pool) listen(ctx context.Context) {
	topic := types.NewTopic[string](p.queue.store, p.queue.keys[readyKey])
	for failures := 1; ; failures++ {
		messages := topic.Subscribe(ctx)
		signal(p.wake) // a job may have been added before the subscription began
		var last error
		for name, err := range messages {
			last = err
			if name != "" {
				select {
				case p.canceled <- name:
				default: // the next heartbeat finds that the lease is gone
				}
			}
			if err == nil || errors.Is(err, store.ErrGap) {
				signal(p.wake)
			}
		}
		if ctx.Err() != nil || errors.Is(last, store.ErrClosed) {
			return
		}
		p.queue.reportStore("subscribe", last)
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
