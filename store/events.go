package store

import (
	"context"
	"errors"
	"iter"
	"slices"
	"sync"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/engine/event"
	"github.com/residedb/reside/internal/engine/runner"
	"github.com/residedb/reside/internal/pubsub"
)

// EventOptions select the events that EventsWith delivers and limit how many it buffers. The zero value gives the
// behavior of Events.
type EventOptions struct {
	// Names lists the events to deliver. The default is all except EventNew, EventKeyMiss, EventOverwritten and
	// EventTypeChanged.
	Names []EventName
	// AllDatabases delivers the events of every database instead of only the selected one. The default is false.
	AllDatabases bool
	// Buffer is the number of events buffered for a slow reader. The default is 1024.
	Buffer int
	// OldBytes limits the total size of the old values in buffered events, as Stats.Memory counts it. A single
	// value may exceed the limit. The default is 16 MiB.
	OldBytes int64
}

// Events is a subscription to keyspace events. It ends when Close is called, when the context it was created with
// is done, or when the store is closed. If several goroutines read it, each event goes to one of them.
type Events struct {
	ctx           context.Context
	eng           *engine.Engine
	queue         *pubsub.Queue[Event]
	stop          func()      // removes the listener from the engine
	stopAfterFunc func() bool // cancels the unsubscription that is scheduled for when ctx is done
	closeOnce     sync.Once
	done          chan struct{} // closed by Close
}

// Events subscribes to the events of the keys that match pattern, which has the syntax of Keys. The subscription
// includes every change committed after Events returns.
//
//	events, err := s.Events(ctx, "session:*")
//	if err != nil { ... }
//	defer events.Close()
//	for e, err := range events.All() { ... }
//
// The events of a key arrive in commit order, and the events of one transaction are adjacent. A transaction that is
// rolled back has no events. As in Redis, neither have FLUSHDB, FLUSHALL and SWAPDB. The store expires keys
// actively, so a key is reported when it expires even if it is never accessed.
//
// Writers never wait for a subscriber. A subscriber that is too slow loses events, and receives a [GapError] in
// their place. A subscription slows down only the writes whose events it selects, by pattern and by
// [EventOptions.Names].
//
// If all data is replaced at once, as by Restore, an atomic Import or a replica's full sync, subscribers receive a
// GapError instead of events.
//
// The local store of a cluster node reports the changes that the node applies to its copies, and omits other shards.
// It reports a GapError when a copy is replaced by a snapshot or removed.
//
// Events waits for transactions in progress. Inside a transaction it returns ErrInTx.
//
// Redis: PSUBSCRIBE __keyevent@0__:*, CONFIG SET notify-keyspace-events
func (s *Store) Events(ctx context.Context, pattern string) (*Events, error) {
	return s.EventsWith(ctx, pattern, EventOptions{})
}

// EventsWith is like Events but takes options.
func (s *Store) EventsWith(ctx context.Context, pattern string, o EventOptions) (*Events, error) {
	own := s.eng
	sources := []*engine.Engine{s.eng}
	if c, ok := s.target().Remote.(*command.Copies); ok {
		own = s.target().Engine
		sources = c.Engines()
	}
	if err := runner.Check(ctx, own); err != nil {
		return nil, err
	}
	if o.Buffer < 0 || o.OldBytes < 0 {
		return nil, ErrOptions
	}
	if o.Buffer == 0 {
		o.Buffer = 1024
	}
	if o.OldBytes == 0 {
		o.OldBytes = 16 << 20
	}
	e := &Events{ctx: ctx, eng: own, queue: pubsub.NewQueue[Event](o.Buffer, o.OldBytes), done: make(chan struct{})}
	f := o.filter(s.target().DB, pattern)
	var stops []func()
	e.stop = sync.OnceFunc(func() {
		for _, stop := range stops {
			stop()
		}
	})
	for _, source := range sources {
		stop, err := source.Listen(ctx, f, func(list []engine.Event) { e.enqueue(list, f) })
		if err != nil {
			e.stop()
			return nil, err
		}
		stops = append(stops, stop)
		if slices.Contains(o.Names, EventKeyMiss) {
			source.WatchMisses(true)
			stops = append(stops, func() { source.WatchMisses(false) })
		}
	}
	e.stopAfterFunc = context.AfterFunc(ctx, e.unsubscribe)
	return e, nil
}

// filter returns the engine's form of the selection.
func (o *EventOptions) filter(db int, pattern string) *engine.EventFilter {
	f := &engine.EventFilter{DB: db, AllDBs: o.AllDatabases, Pattern: []byte(pattern)}
	for n := EventName(event.None + 1); n <= EventName(event.Last); n++ {
		rare := n == EventNew || n == EventKeyMiss || n == EventOverwritten || n == EventTypeChanged
		byDefault := len(o.Names) == 0 && !rare
		f.Names[n] = byDefault || slices.Contains(o.Names, n)
	}
	return f
}

// enqueue adds the events of one transaction that f selects to the subscription's buffer, and drops those that do
// not fit. It runs under the engine's locks.
func (e *Events) enqueue(list []engine.Event, f *engine.EventFilter) {
	e.queue.Lock()
	defer e.queue.Unlock()
	if list == nil {
		e.queue.Add(0) // a zero Event marks the replacement of all data
	}
	for i := range list {
		if ev := &list[i]; f.Selects(ev.Name, ev.DB, []byte(ev.Key)) {
			if at := e.queue.Add(ev.Memory); at != nil {
				*at = newEvent(ev)
			}
		}
	}
}

// dequeue returns the next buffered event, or a GapError if events were dropped before it. ok is false if the
// buffer is empty.
func (e *Events) dequeue() (ev Event, err error, ok bool) {
	ev, lost, ok := e.queue.Take()
	replaced := ok && ev.Name == EventName(event.None)
	if lost > 0 || replaced {
		err = &GapError{Lost: lost}
	}
	return ev, err, ok
}

// Next waits for the next event and returns it. If events were dropped, it returns one [GapError] in their place.
// It returns the context's error if ctx or the subscription's context is done. It returns ErrClosed after Close,
// and after the store has been closed and the buffered events have been read.
func (e *Events) Next(ctx context.Context) (Event, error) {
	for {
		if err := e.err(); err != nil {
			return Event{}, err
		}
		if e.queue.Ready() { // an event reveals a write, so the write must be durable first
			if err := e.eng.AwaitCommit(ctx, e.eng.Latest()); err != nil {
				return Event{}, err
			}
		}
		if ev, err, ok := e.dequeue(); ok {
			return ev, err
		}
		select {
		case <-e.queue.Wake:
		case <-e.done:
		case <-e.ctx.Done():
		case <-ctx.Done():
			return Event{}, ctx.Err()
		case <-e.eng.Done():
			if ev, err, ok := e.dequeue(); ok {
				return ev, err
			}
			return Event{}, e.eng.Err()
		}
	}
}

// err returns the reason why the subscription has ended, or nil if it is active.
func (e *Events) err() error {
	select {
	case <-e.ctx.Done():
		return e.ctx.Err()
	case <-e.done:
		return ErrClosed
	default:
		return nil
	}
}

// All returns an iterator over the events, which waits for new ones. It yields a [GapError] with a zero Event and
// continues. After Close the iteration ends without an error. Otherwise it ends by yielding the context's error, or
// ErrClosed if the store was closed.
//
// Breaking out of the loop does not end the subscription: another loop resumes at the next event. No lock is held
// while the loop body runs.
func (e *Events) All() iter.Seq2[Event, error] {
	return func(yield func(Event, error) bool) {
		for {
			ev, err := e.Next(e.ctx)
			last := err != nil && !errors.Is(err, ErrGap)
			if last && e.isClosed() {
				return
			}
			if !yield(ev, err) || last {
				return
			}
		}
	}
}

// Close ends the subscription and discards unread events. It does not block, and may be called more than once.
func (e *Events) Close() {
	e.closeOnce.Do(func() { close(e.done) })
	e.stopAfterFunc()
	e.unsubscribe()
}

func (e *Events) unsubscribe() {
	e.stop()
	e.queue.End()
}

func (e *Events) isClosed() bool {
	select {
	case <-e.done:
		return e.ctx.Err() == nil
	default:
		return false
	}
}
