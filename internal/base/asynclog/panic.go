package asynclog

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"runtime"
	"runtime/debug"
	"strings"
	"testing"
)

// ErrInternal is matched by the error that replaces a contained panic.
var ErrInternal = errors.New("reside: internal error")

// ContainEnv is the environment variable that makes a test binary contain panics as other programs do.
const ContainEnv = "RESIDE_CONTAIN_PANICS"

// PanicError is a contained panic. Its text does not include the value, which may hold stored data.
type PanicError struct {
	Task  string // the interrupted work, such as "snapshot"
	Value any    // the argument of panic
}

// Error returns a message that names the task that panicked.
func (e *PanicError) Error() string {
	return fmt.Sprintf("%v: panic in %s; the log has the stack", ErrInternal, e.Task)
}

// Public returns the same text as Error. It marks that text as safe to log.
func (e *PanicError) Public() string { return e.Error() }

// Is reports whether target is ErrInternal.
func (e *PanicError) Is(target error) bool { return target == ErrInternal }

// forwardedPanic is a panic that began in another goroutine.
type forwardedPanic interface {
	Origin() (value any, stack []byte)
}

// Panic logs a recovered panic with its stack. It must be called by the deferred function that recovered the value.
// A nil Log writes to slog.Default, so that a panic never goes unnoticed.
//
// In a test binary Panic panics again, unless ContainEnv is set, so that the test fails.
func (l *Log) Panic(task string, value any) *PanicError {
	if testing.Testing() && os.Getenv(ContainEnv) == "" {
		panic(value)
	}
	l.EmitPanic(task, value)
	return &PanicError{task, value}
}

// EmitPanic is like Panic, but only logs the panic, also in a test binary. It adds attrs to the record.
func (l *Log) EmitPanic(task string, value any, attrs ...any) {
	cause := value
	stack := debug.Stack()
	if p, ok := value.(forwardedPanic); ok {
		cause, stack = p.Origin()
	}
	args := []any{"task", task, "panic", DescribePanic(cause), "stack", withoutArguments(stack)}
	args = append(args, attrs...)
	closedDefault := l.IsDefault() && l.isClosed()
	if l == nil || closedDefault {
		slog.Error("reside: panic contained", args...)
		return
	}
	l.Emit("panic "+task, slog.LevelError, "panic contained", args...)
	l.FlushDefault()
}

func (l *Log) isClosed() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.closed
}

// DescribePanic returns the text of a runtime error, and only the type of any other value.
func DescribePanic(value any) string {
	if err, ok := value.(runtime.Error); ok {
		return err.Error()
	}
	return fmt.Sprintf("%T (text withheld)", value)
}

// withoutArguments removes the argument words from a stack trace, because they may be stored data.
func withoutArguments(stack []byte) string {
	var b strings.Builder
	for line := range strings.Lines(string(stack)) {
		if open := strings.LastIndexByte(line, '('); open > 0 && strings.HasSuffix(line, ")\n") {
			line = line[:open] + "\n"
		}
		b.WriteString(line)
	}
	return b.String()
}

// Inconsistent logs that a store has closed itself because a panic interrupted a write. It does nothing if l is
// nil. The panic does not go unnoticed in that case, because it is logged by Panic or propagated to the caller.
func (l *Log) Inconsistent() {
	l.Emit("inconsistent", slog.LevelError, "store closed: a panic interrupted a write")
}
