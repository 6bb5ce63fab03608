// Package asynclog passes a store's log records to the program's slog.Logger, with rate limiting and without stored
// data. Callers may log while holding any lock: the handler runs in a separate goroutine, which exists only while
// records are queued.
//
// If the program has set no logger, a Log is in default mode, and writes errors and warnings to slog.Default. A healthy
// program must print nothing, so a warning that needs no action has the level [Routine] or [Retrying].
package asynclog

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"
)

// Limits on the rate and the memory of a Log.
const (
	period       = time.Minute
	burst        = 10          // records per topic and period; of the rest, only the last is logged, when the period ends
	maxTopics    = 256         // per period; further topics share one limit
	maxQueued    = 1024        // records waiting for the handler; the oldest are dropped
	flushTimeout = time.Second // the longest that Flush waits
)

// A Log queues records for a slog.Handler. A nil *Log discards them.
type Log struct {
	Scripts bool // log the output of scripts, which may contain values; set before first use

	handler slog.Handler // nil in default mode
	slow    time.Duration

	mu      sync.Mutex // leaf lock
	closed  bool
	began   time.Time // start of the current period
	topics  map[string]*topic
	armed   bool // a timer will end the period, because records were suppressed
	queue   []record
	dropped int
	drained chan struct{} // closed when the queue is empty; nil while the drain goroutine is not running

	retrying map[string]time.Time // by topic: when default mode next logs a Retrying record
}

// A record is a log record with its destination, because slog.Default can change while the record waits.
type record struct {
	slog.Record
	handler slog.Handler
}

// topic is the rate-limiting state of one subject in the current period.
type topic struct {
	count int
	last  record
}

// New returns a Log that writes to logger, or a Log in default mode if logger is nil. The parameter slow is the
// duration from which a transaction is logged as slow; a negative value disables timing.
func New(logger *slog.Logger, slow time.Duration) *Log {
	if logger == PanicsOnly {
		return nil
	}
	l := &Log{slow: slow}
	if logger != nil {
		l.handler = logger.Handler()
	}
	return l
}

// Emit logs a message. Messages with the same topicName share a rate limit. The args are as for slog.Logger.Log,
// except that errors are formatted by Cause, which omits text that may contain stored data.
func (l *Log) Emit(topicName string, level slog.Level, message string, args ...any) {
	if !l.Enabled(level) {
		return
	}
	if level == Retrying && l.IsDefault() && !l.keepsFailing(topicName) {
		return
	}
	if level == Routine || level == Retrying {
		level = slog.LevelWarn
	}
	l.emit(topicName, level, message, args...)
}

// newRecord returns a record without attributes. In default mode, its message says that it comes from Reside.
func (l *Log) newRecord(level slog.Level, message string) record {
	handler := l.handler
	if l.IsDefault() {
		handler = slog.Default().Handler()
		message = "reside: " + message
	}
	return record{slog.NewRecord(time.Now(), level, message, 0), handler}
}

// emit is like Emit, but does not filter by level.
func (l *Log) emit(topicName string, level slog.Level, message string, args ...any) {
	args = slices.Clone(args)
	for i, arg := range args {
		if err, ok := arg.(error); ok {
			args[i] = Cause(err)
		}
	}
	r := l.newRecord(level, message)
	r.Add(args...)
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.closed {
		l.admit(topicName, r)
	}
}

// admit queues r for the log handler, or suppresses it if the messages with this topicName have exceeded their rate
// limit. l.mu must be held.
func (l *Log) admit(topicName string, r record) {
	// The time can go backward if a store is used both inside and outside a synctest bubble.
	if r.Time.Sub(l.began).Abs() >= period {
		l.endPeriod()
	}
	if l.topics == nil {
		l.topics = map[string]*topic{}
	}
	if l.topics[topicName] == nil && len(l.topics) >= maxTopics {
		topicName = ""
	}
	t := l.topics[topicName]
	if t == nil {
		t = new(topic)
		l.topics[topicName] = t
	}
	t.count++
	if t.count <= burst {
		l.push(r)
		return
	}
	t.last = r
	if l.armed {
		return
	}

	// The timer is never stopped, because that is fatal outside the synctest bubble that has started it.
	l.armed = true
	began := l.began
	time.AfterFunc(period-time.Since(began), func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		if l.began.Equal(began) {
			l.endPeriod()
		}
	})
}

// endPeriod ends the current rate-limiting period and starts a new one. For each topic that exceeded its limit, it
// logs the last suppressed record, so that the log shows the latest state. l.mu must be held.
func (l *Log) endPeriod() {
	for _, t := range l.topics {
		if t.count > burst {
			t.last.Add("skipped", t.count-burst-1)
			l.push(t.last)
		}
	}
	clear(l.topics)
	l.began = time.Now()
	l.armed = false
}

// push queues r for the handler, dropping the oldest record if the queue is full. l.mu must be held.
func (l *Log) push(r record) {
	l.queue = append(l.queue, r)
	if len(l.queue) > maxQueued {
		l.queue = l.queue[1:]
		l.dropped++
	}
	if l.drained == nil {
		l.drained = make(chan struct{})
		go l.drain()
	}
}

func (l *Log) drain() {
	ctx := context.Background()
	for {
		r, ok := l.pop()
		if !ok {
			return
		}
		if r.handler.Enabled(ctx, r.Level) {
			_ = r.handler.Handle(ctx, r.Record) // ignored, as in slog.Logger
		}
	}
}

// pop removes and returns the next record. If ok is false, the queue is empty and the drain goroutine must exit.
func (l *Log) pop() (r record, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case l.dropped > 0:
		r = l.newRecord(slog.LevelWarn, "log records dropped: handler too slow")
		r.Add("skipped", l.dropped)
		l.dropped = 0
	case len(l.queue) > 0:
		r, l.queue = l.queue[0], l.queue[1:]
	default:
		close(l.drained)
		l.queue = nil
		l.drained = nil
		return r, false
	}
	return r, true
}

// Flush waits until the slog handler has received all queued records, for at most flushTimeout. The timeout is
// needed because the handler may hang, or may itself have called Flush.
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

// Close logs the last record of each topic that the rate limit has suppressed, and flushes the queue. Later records
// are discarded.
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
