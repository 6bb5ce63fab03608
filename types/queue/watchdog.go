package queue

import (
	"log/slog"
	"time"
)

// This file logs handlers that seem to hang. A pool wakes up regularly anyway, so a job needs no timer for this.

const (
	hungAfterCancel    = 30 * time.Second // how long a handler may ignore its canceled context
	hungWithoutTimeout = 30 * time.Minute // how long a handler without a timeout may run
)

// A watchdog tracks the handlers that were running at a pool's last inspection, and the abandoned ones.
type watchdog struct {
	inspectAt time.Time
	handlers  map[*lease]observation
}

// An observation is the state of a handler.
type observation struct {
	canceled bool      // its context is done
	since    time.Time // when it was first seen in this state
	logged   bool      // the handler has been logged as hung in this state
}

// observe records the state of a handler. A change of the state restarts its time, and allows another warning.
func (w *watchdog) observe(l *lease, canceled bool, now time.Time) {
	if seen, ok := w.handlers[l]; !ok || seen.canceled != canceled {
		w.handlers[l] = observation{canceled: canceled, since: now}
	}
}

// inspect does the pool's periodic checks, unless it has done them within pollInterval.
func (p *pool) inspect(now time.Time) {
	if now.Before(p.watchdog.inspectAt) {
		return
	}
	p.watchdog.inspectAt = now.Add(pollInterval)

	p.observeHandlers(now)
	p.warnOfHungHandlers(now)
}

// observeHandlers adds the running handlers to the watchdog, and removes those that have returned.
func (p *pool) observeHandlers(now time.Time) {
	for _, l := range p.running {
		// The pool drops a lease's timer when it cancels the handler, because the job was canceled or the lease is lost.
		canceled := l.timer == nil
		p.watchdog.observe(l, canceled, now)
	}
	for l := range p.watchdog.handlers {
		if !p.stillRuns(l) {
			delete(p.watchdog.handlers, l)
		}
	}
}

// stillRuns reports whether the handler of l has yet to return.
func (p *pool) stillRuns(l *lease) bool {
	if p.running[l.name] == l {
		return true
	}
	// An attempt that has timed out leaves p.running without waiting for its handler.
	return l.abandoned.Load() && !l.returned.Load()
}

// warnOfHungHandlers logs the handlers that have begun to look hung.
func (p *pool) warnOfHungHandlers(now time.Time) {
	for l, seen := range p.watchdog.handlers {
		if seen.logged {
			continue
		}
		seen.logged = p.queue.warnIfHung(l, seen.canceled, now.Sub(seen.since))
		p.watchdog.handlers[l] = seen
	}
}

// warnIfHung logs a handler that has been in its state for too long, and reports whether it did.
func (q *queue) warnIfHung(l *lease, canceled bool, elapsed time.Duration) bool {
	var remedy string
	switch {
	case canceled && elapsed >= hungAfterCancel:
		remedy = "make the handler return when its context is done"
	case q.timeout(l) == 0 && elapsed >= hungWithoutTimeout:
		remedy = "set Options.Timeout"
	default:
		return false
	}
	args := []any{"job", l.id, "canceled", canceled, "for", elapsed.Round(time.Second), "remedy", remedy}
	q.log(slog.LevelWarn, "job may be hung", append(args, l.traceArgs()...)...)
	return true
}
