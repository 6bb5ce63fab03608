package asynclog

import (
	"log/slog"
	"runtime"
)

// A callStack holds the innermost calls of a goroutine.
type callStack [8]uintptr

// Misuse warns of a call that is probably a mistake, once for each call site in the program. That site must be within
// the depth of a callStack. Misuse may wait for the handler, so the caller should hold no lock.
func (l *Log) Misuse(message, remedy string) {
	if !l.Enabled(slog.LevelWarn) {
		return
	}

	// A program may repeat the call on purpose, and finding its source line is much slower than comparing addresses.
	var stack callStack
	runtime.Callers(2, stack[:])
	if !addNew(l, &l.stacks, stack) {
		return
	}
	at := Caller()
	if !addNew(l, &l.misuses, message+at) {
		return
	}
	l.Emit(message+at, slog.LevelWarn, message, "caller", at, "remedy", remedy)
	l.FlushDefault()
}

// addNew adds key to one of l's sets, and reports whether it was missing.
func addNew[K comparable](l *Log, set *map[K]bool, key K) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if (*set)[key] {
		return false
	}
	if *set == nil {
		*set = map[K]bool{}
	}
	(*set)[key] = true
	return true
}
