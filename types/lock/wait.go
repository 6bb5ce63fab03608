package lock

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/residedb/reside/internal/bridge"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

// resubscribeDelay is the time between a failed subscription and the next. Waiters poll meanwhile.
const resubscribeDelay = 5 * time.Second

// listeners has an entry for each database with waiters. It is global because handles are independent values.
var listeners = struct {
	sync.Mutex // also guards listener.queues and queue.waiters
	m          map[database]*listener
}{m: map[database]*listener{}}

// A database identifies one database of one store.
type database struct {
	eng   *engine.Engine
	index int
}

// A listener is the subscription that all waiters in one database share.
type listener struct {
	queues map[string]*queue // by the lock's key
	stop   context.CancelFunc
}

// A queue holds the waiters for one lock.
type queue struct {
	waiters int
	head    chan struct{} // a semaphore, held by the only waiter that sends requests
	wake    chan struct{} // tells that waiter to try again
}

func (l *Lock) database() database { return database{l.eng, bridge.Target(l.store).DB} }

// hasWaiters reports whether l's lock has a queue.
func hasWaiters(l *Lock) bool {
	listeners.Lock()
	defer listeners.Unlock()
	ln := listeners.m[l.database()]
	return ln != nil && ln.queues[l.key] != nil
}

// waitInQueue waits until the caller is at the head of the lock's queue, and then until it acquires the lock.
func (l *Lock) waitInQueue(ctx context.Context) (*Lease, error) {
	q := join(l)
	defer leave(l, q)
	select {
	case q.head <- struct{}{}:
		defer func() { <-q.head }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	for {
		if lease, err := l.acquireOrSleep(ctx, q); lease != nil || err != nil {
			return lease, err
		}
	}
}

// acquireOrSleep makes one attempt. If the lock is held, it returns nil when the next attempt is due.
func (l *Lock) acquireOrSleep(ctx context.Context, q *queue) (*Lease, error) {
	if err := l.check(ctx); err != nil {
		return nil, err
	}
	select {
	case <-q.wake: // this attempt covers earlier notifications
	default:
	}
	// The timer starts first, so that it fires even if a test advances the clock during the attempt.
	defer l.eng.Clock().AfterFunc(l.poll, q.notify).Stop()
	if lease, err := l.acquire(ctx, true); lease != nil || err != nil {
		return lease, err
	}
	select {
	case <-q.wake:
	case <-ctx.Done():
	case <-l.eng.Done():
	}
	return nil, nil
}

// notify makes the waiter at the head of q try again.
func (q *queue) notify() {
	select {
	case q.wake <- struct{}{}:
	default:
	}
}

// join adds a waiter to the queue of l's lock. The first waiter in a database starts its listener.
func join(l *Lock) *queue {
	listeners.Lock()
	defer listeners.Unlock()
	ln := listeners.m[l.database()]
	if ln == nil {
		ctx, stop := context.WithCancel(l.eng.Context())
		ln = &listener{queues: map[string]*queue{}, stop: stop}
		listeners.m[l.database()] = ln
		go l.eng.Contained("lock subscription", func() { ln.run(ctx, l.store) })()
	}
	q := ln.queues[l.key]
	if q == nil {
		q = &queue{head: make(chan struct{}, 1), wake: make(chan struct{}, 1)}
		ln.queues[l.key] = q
	}
	q.waiters++
	return q
}

// leave undoes join. The last waiter in a database stops its listener.
func leave(l *Lock, q *queue) {
	listeners.Lock()
	defer listeners.Unlock()
	ln := listeners.m[l.database()]
	if q.waiters--; q.waiters == 0 {
		delete(ln.queues, l.key)
	}
	if len(ln.queues) == 0 {
		ln.stop()
		delete(listeners.m, l.database())
	}
}

// run passes each release to the lock's queue until ctx is done.
func (ln *listener) run(ctx context.Context, s *store.Store) {
	for ctx.Err() == nil {
		releases := types.NewTopic[string](s, channel).Subscribe(ctx)
		ln.notifyAll() // a lock may have been released before the subscription began
		for key, err := range releases {
			if err == nil {
				ln.notify(key)
			} else if errors.Is(err, store.ErrGap) {
				ln.notifyAll()
			}
		}
		delay, elapsed := context.WithCancel(ctx)
		timer := bridge.Engine(s).Clock().AfterFunc(resubscribeDelay, elapsed)
		<-delay.Done()
		timer.Stop()
	}
}

func (ln *listener) notify(key string) {
	listeners.Lock()
	defer listeners.Unlock()
	if q := ln.queues[key]; q != nil {
		q.notify()
	}
}

func (ln *listener) notifyAll() {
	listeners.Lock()
	defer listeners.Unlock()
	for _, q := range ln.queues {
		q.notify()
	}
}
