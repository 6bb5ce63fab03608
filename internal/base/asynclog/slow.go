package asynclog

import (
	"fmt"
	"log/slog"
	"runtime"
	"strings"
	"time"
)

// Timing reports whether transactions are timed.
func (l *Log) Timing() bool { return l != nil && l.slow >= 0 && l.handler != slog.DiscardHandler }

// A Stopwatch times a transaction. It uses the system clock, because a test clock may jump.
type Stopwatch struct {
	log   *Log
	began time.Time
}

// Start starts timing a transaction. Call it only if Timing reports true.
func (l *Log) Start() Stopwatch { return Stopwatch{l, time.Now()} }

// Stop ends the timing of a transaction, and logs a warning if it was slow. The parameter kind names the type of
// transaction in the warning.
func (s Stopwatch) Stop(kind string) {
	took := time.Since(s.began)
	if took < s.log.slow {
		return
	}
	args := []any{"kind", kind, "took", took}
	at := Caller()
	if at != "" {
		args = append(args, "caller", at)
	}
	s.log.Emit(kind+at, slog.LevelWarn, "slow transaction", args...)
}

// Caller returns the file and line at which the program called the library, or "" in a goroutine that the library
// started.
func Caller() string {
	var stack [64]uintptr
	frames := runtime.CallersFrames(stack[:runtime.Callers(2, stack[:])])
	for more := true; more; {
		var f runtime.Frame
		f, more = frames.Next()
		if !isLibrary(f.Function) {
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
