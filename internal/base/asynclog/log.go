// Package asynclog carries what a store has to tell to the slog.Logger of a program. It may be told under any lock:
// the handler is called by a goroutine of its own, which is there while records wait.
package asynclog

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"
)

// What keeps a log short, and its memory small.
const (
	period       = time.Minute
	burst        = 10          // records of a topic in a period; of further ones the last is told when it ends
	maxTopics    = 256         // in a period; further ones count as one
	maxQueued    = 1024        // records that wait for the handler; older ones are dropped
	flushTimeout = time.Second // of Flush
)

// Log is the way to a handler. A nil *Log is silent.
type Log struct {
	Scripts bool // what scripts write is told, though it may hold values; set before the first use

	handler slog.Handler
	slow    time.Duration
	known   []error

	mu      sync.Mutex // a leaf
	closed  bool
	began   time.Time // the period
	topics  map[string]*topic
	timer   *time.Timer // ends a period in which something is held back
	queue   []slog.Record
	dropped int
	drained chan struct{} // closed when the handler has had all; nil while no goroutine works
}

// topic is what has come about one thing in a period.
type topic struct {
	count int
	last  slog.Record
}

// New makes the way to a logger. Transactions are slow from a duration on, never if that is negative. The texts of
// the known errors show no data.
func New(to *slog.Logger, slow time.Duration, known ...error) *Log {
	return &Log{handler: to.Handler(), slow: slow, known: slices.Concat(known, standard), topics: map[string]*topic{}}
}

// Emit tells of a topic, with arguments as slog takes them. An error among them is shown as Cause shows it.
func (l *Log) Emit(topicName string, level slog.Level, message string, args ...any) {
	if l == nil {
		return
	}
	args = slices.Clone(args)
	for i, arg := range args {
		if err, ok := arg.(error); ok {
			args[i] = l.Cause(err)
		}
	}
	r := slog.NewRecord(time.Now(), level, message, 0)
	r.Add(args...)
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.closed {
		l.admit(topicName, r)
	}
}

// admit passes a record on, or holds it back. mu is held.
func (l *Log) admit(about string, r slog.Record) {
	if r.Time.Sub(l.began) >= period {
		l.endPeriod()
	}
	if l.topics[about] == nil && len(l.topics) >= maxTopics {
		about = ""
	}
	t := l.topics[about]
	if t == nil {
		t = new(topic)
		l.topics[about] = t
	}
	if t.count++; t.count <= burst {
		l.push(r)
		return
	}
	if t.last = r; l.timer == nil {
		l.timer = time.AfterFunc(period-time.Since(l.began), func() {
			l.mu.Lock()
			defer l.mu.Unlock()
			l.endPeriod()
		})
	}
}

// endPeriod passes on what was held back, so that the last word about a topic is true. mu is held.
func (l *Log) endPeriod() {
	for _, t := range l.topics {
		if t.count > burst {
			t.last.Add("skipped", t.count-burst-1)
			l.push(t.last)
		}
	}
	clear(l.topics)
	if l.timer != nil {
		l.timer.Stop()
	}
	l.began, l.timer = time.Now(), nil
}

// push queues a record. mu is held.
func (l *Log) push(r slog.Record) {
	if l.queue = append(l.queue, r); len(l.queue) > maxQueued {
		l.queue, l.dropped = l.queue[1:], l.dropped+1
	}
	if l.drained == nil {
		l.drained = make(chan struct{})
		go l.drain()
	}
}

func (l *Log) drain() {
	ctx := context.Background()
	for r, ok := l.pop(); ok; r, ok = l.pop() {
		if l.handler.Enabled(ctx, r.Level) {
			_ = l.handler.Handle(ctx, r) // as slog.Logger does
		}
	}
}

// pop is the next record. Without one the goroutine has to end.
func (l *Log) pop() (r slog.Record, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case l.dropped > 0:
		r = slog.NewRecord(time.Now(), slog.LevelWarn, "logger too slow", 0)
		r.Add("skipped", l.dropped)
		l.dropped = 0
	case len(l.queue) > 0:
		r, l.queue = l.queue[0], l.queue[1:]
	default:
		close(l.drained)
		l.queue, l.drained = nil, nil
		return r, false
	}
	return r, true
}

// Flush waits until the handler has had what is queued, but not for ever: it may hang, or be the caller.
func (l *Log) Flush() {
	if l == nil {
		return
	}
	l.mu.Lock()
	drained := l.drained
	l.mu.Unlock()
	if drained == nil {
		return
	}
	select {
	case <-drained:
	case <-time.After(flushTimeout):
	}
}

// Close tells what was held back, flushes, and makes the log silent.
func (l *Log) Close() {
	if l == nil {
		return
	}
	l.mu.Lock()
	l.closed = true
	l.endPeriod()
	l.mu.Unlock()
	l.Flush()
}
