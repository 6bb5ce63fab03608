package lock

import (
	"container/list"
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

// A database identifies the locks with one prefix in one database of one store.
type database struct {
	eng    *engine.Engine
	index  int
	prefix string
}

// A listener is the subscription that all waiters in one database share.
type listener struct {
	queues map[string]*queue // by the lock's key
	stop   context.CancelFunc
}

// A queue holds the waiters of this process for one lock. It has one entry in the lock's queue in the store.
type queue struct {
	waiters list.List     // of *waiter; only the first one sends requests
	wake    chan struct{} // tells that waiter to try again

	// Only the first waiter uses these fields.
	entry    string // the name of the entry
	enrolled bool   // the entry may exist
}

// A waiter is a call of Wait.
type waiter struct {
	arrived time.Time
	head    chan struct{} // closed when the waiter is the first of its queue
	tried   bool
}

func (l *Lock) database() database { return database{l.eng, bridge.Target(l.store).DB, l.prefix} }

// queueOf returns the queue of l's lock, or nil if this process has no waiters for it.
func queueOf(l *Lock) *queue {
	listeners.Lock()
	defer listeners.Unlock()
	ln := listeners.m[l.database()]
	if ln == nil {
		return nil
	}
	return ln.queues[l.key]
}

// waitInQueue waits until the caller is at the head of the lock's queue, and then until it acquires the lock.
func (l *Lock) waitInQueue(ctx context.Context) (*Lease, error) {
	w := &waiter{arrived: l.eng.Clock().Now(), head: make(chan struct{})}
	q, place := join(l, w)
	defer func() {
		if last := leave(l, q, place); last && q.enrolled {
			l.withdraw(ctx, q.entry)
		}
	}()
	select {
	case <-w.head:
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	for {
		lease, err := l.acquireOrSleep(ctx, q, w)
		if err != nil {
			return nil, err
		}
		if lease != nil {
			return lease, nil
		}
		w.tried = true
	}
}

// acquireOrSleep makes one attempt. If that fails, it returns nil when the next attempt is due.
func (l *Lock) acquireOrSleep(ctx context.Context, q *queue, w *waiter) (*Lease, error) {
	if err := l.check(ctx); err != nil {
		return nil, err
	}
	select {
	case <-q.wake: // this attempt covers earlier notifications
	default:
	}
	// The timer starts first, so that it fires even if a test advances the clock during the attempt.
	defer l.eng.Clock().AfterFunc(l.poll, q.notify).Stop()
	lease, delay, err := l.acquireInTurn(ctx, q, w)
	if lease != nil || err != nil {
		return lease, err
	}
	if delay > 0 {
		defer l.eng.Clock().AfterFunc(delay, q.notify).Stop()
	}
	select {
	case <-q.wake:
	case <-ctx.Done():
	case <-l.eng.Done():
	}
	return nil, nil
}

// second returns the second waiter of q, or nil.
func (q *queue) second() *waiter {
	listeners.Lock()
	defer listeners.Unlock()
	if next := q.waiters.Front().Next(); next != nil {
		return next.Value.(*waiter)
	}
	return nil
}

// notify makes the waiter at the head of q try again.
func (q *queue) notify() {
	select {
	case q.wake <- struct{}{}:
	default:
	}
}

// join adds a waiter to the queue of l's lock. The first waiter in a database starts its listener.
func join(l *Lock, w *waiter) (*queue, *list.Element) {
	listeners.Lock()
	defer listeners.Unlock()
	ln := listeners.m[l.database()]
	if ln == nil {
		ctx, stop := context.WithCancel(l.eng.Context())
		ln = &listener{queues: map[string]*queue{}, stop: stop}
		listeners.m[l.database()] = ln
		go l.eng.Contained("lock subscription", func() { ln.run(ctx, l) })()
	}
	q := ln.queues[l.key]
	if q == nil {
		q = &queue{wake: make(chan struct{}, 1), entry: newEntry(l.poll)}
		ln.queues[l.key] = q
		close(w.head)
	}
	return q, q.waiters.PushBack(w)
}

// leave undoes join, and reports whether q is now empty. The last waiter in a database stops its listener.
func leave(l *Lock, q *queue, place *list.Element) (last bool) {
	listeners.Lock()
	defer listeners.Unlock()
	if next := place.Next(); next != nil && place == q.waiters.Front() {
		close(next.Value.(*waiter).head)
	}
	q.waiters.Remove(place)
	if q.waiters.Len() > 0 {
		return false
	}
	ln := listeners.m[l.database()]
	delete(ln.queues, l.key)
	if len(ln.queues) == 0 {
		ln.stop()
		delete(listeners.m, l.database())
	}
	return true
}

// run passes each release to the lock's queue until ctx is done. l is any of the listener's locks.
func (ln *listener) run(ctx context.Context, l *Lock) {
	for ctx.Err() == nil {
		releases := types.NewTopic[string](l.store, l.channel()).Subscribe(ctx)
		ln.notifyAll() // a lock may have been released before the subscription began
		for key, err := range releases {
			switch {
			case err == nil:
				ln.notify(key)
			case errors.Is(err, store.ErrGap):
				ln.notifyAll()
			case ctx.Err() == nil:
				l.log("lock: cannot subscribe to releases, waiters poll", err)
			}
		}
		delay, elapsed := context.WithCancel(ctx)
		timer := l.eng.Clock().AfterFunc(resubscribeDelay, elapsed)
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
