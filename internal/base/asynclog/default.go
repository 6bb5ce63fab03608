package asynclog

import (
	"log/slog"
	"maps"
	"time"
)

// This file selects the records that default mode logs.

// Further levels for Emit. A program's own logger receives both as slog.LevelWarn.
const (
	// Routine is for a warning that also occurs in a healthy program. Default mode omits it.
	Routine = slog.LevelWarn - 1

	// Retrying is for a failed attempt that will be repeated. Default mode logs it once a minute after its topic has
	// been failing for retryGrace. The caller must call [Log.Resolved] when an attempt succeeds.
	Retrying = slog.LevelWarn + 1
)

// retryGrace is long enough for a restart or a failover.
const retryGrace = 10 * time.Second

// PanicsOnly is the logger for fakes, tools and temporary stores. For it, New returns a nil Log.
var PanicsOnly = slog.New(slog.DiscardHandler)

// IsDefault reports whether l is in default mode.
func (l *Log) IsDefault() bool { return l != nil && l.handler == nil }

// Enabled reports whether Emit may log a record of the given level. It does not call the handler.
func (l *Log) Enabled(level slog.Level) bool {
	if l.IsDefault() {
		return level >= slog.LevelWarn
	}
	return l != nil && l.handler != slog.DiscardHandler
}

// WarnIf returns slog.LevelWarn if needsAction is set, and otherwise Routine.
func WarnIf(needsAction bool) slog.Level {
	if needsAction {
		return slog.LevelWarn
	}
	return Routine
}

// keepsFailing records a failed attempt, and reports whether default mode should log it.
func (l *Log) keepsFailing(topicName string) bool {
	now := time.Now()
	l.mu.Lock()
	defer l.mu.Unlock()

	due, failing := l.retrying[topicName]
	if !failing {
		if l.retrying == nil {
			l.retrying = map[string]time.Time{}
		}

		// Some topics are never resolved, such as the address of a server that has been replaced.
		if len(l.retrying) >= maxTopics {
			maps.DeleteFunc(l.retrying, func(_ string, due time.Time) bool { return now.Sub(due) > period })
		}
		if len(l.retrying) < maxTopics {
			l.retrying[topicName] = now.Add(retryGrace)
		}
		return false
	}
	if now.Before(due) {
		return false
	}
	l.retrying[topicName] = now.Add(period)
	return true
}

// Resolved records that the work of a topic with [Retrying] records has succeeded.
func (l *Log) Resolved(topicName string) {
	if !l.IsDefault() {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.retrying, topicName)
}

// FlushDefault calls Flush in default mode, for a short program that may exit without closing its store.
func (l *Log) FlushDefault() {
	if l.IsDefault() {
		l.Flush()
	}
}

// Logger returns the argument for New that gives another Log the same destination as l.
func (l *Log) Logger() *slog.Logger {
	switch {
	case l == nil:
		return PanicsOnly
	case l.IsDefault():
		return nil
	}
	return slog.New(l.handler)
}
