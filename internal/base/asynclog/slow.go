package asynclog

import (
	"fmt"
	"log/slog"
	"runtime"
	"strings"
	"time"
)

// Timing reports whether transactions are timed.
func (l *Log) Timing() bool { return l != nil && l.slow >= 0 }

// Stopwatch times a transaction, by the system's clock: that of a test may jump.
type Stopwatch struct {
	log   *Log
	began time.Time
}

// Start begins to time a transaction, if Timing says so.
func (l *Log) Start() Stopwatch { return Stopwatch{l, time.Now()} }

// Stop tells of the transaction if it was slow.
func (s Stopwatch) Stop(kind string) {
	took := time.Since(s.began)
	if took < s.log.slow {
		return
	}
	args, at := []any{"kind", kind, "took", took}, caller()
	if at != "" {
		args = append(args, "caller", at)
	}
	s.log.Emit(kind+at, slog.LevelWarn, "slow transaction", args...)
}

// caller is file and line at which the program has called the library, "" in a goroutine of the library's own.
func caller() string {
	var stack [32]uintptr
	frames := runtime.CallersFrames(stack[:runtime.Callers(2, stack[:])])
	for more := true; more; {
		var f runtime.Frame
		if f, more = frames.Next(); !isLibrary(f.Function) {
			return fmt.Sprintf("%s:%d", f.File, f.Line)
		}
	}
	return ""
}

func isLibrary(function string) bool {
	if name, ok := strings.CutPrefix(function, "github.com/residedb/reside/"); ok {
		return !strings.HasPrefix(name, "examples/") && !strings.Contains(name, "_test.")
	}
	return strings.HasPrefix(function, "runtime.") || strings.HasPrefix(function, "sync.")
}
