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
	logged   bool
}

func (w *watchdog) observe(l *lease, canceled bool, now time.Time) {
	if seen, ok := w.handlers[l]; !ok || seen.canceled != canceled {
		w.handlers[l] = observation{canceled: canceled, since: now}
	}
}

// inspect logs the handlers that have begun to look hung. It does nothing if it has run within pollInterval.
func (p *pool) inspect(now time.Time) {
	w := &p.watchdog
	if now.Before(w.inspectAt) {
		return
	}
	w.inspectAt = now.Add(pollInterval)
	p.sampled.Store(false)

	for _, l := range p.running {
		w.observe(l, l.timer == nil, now)
	}
	for l, seen := range w.handlers {
		lingers := l.abandoned.Load() && !l.returned.Load()
		if !lingers && p.running[l.name] != l {
			delete(w.handlers, l)
			continue
		}
		if !seen.logged {
			seen.logged = p.queue.warnIfHung(l, seen.canceled, now.Sub(seen.since))
			w.handlers[l] = seen
		}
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
