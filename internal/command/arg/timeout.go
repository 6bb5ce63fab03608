package arg

import "math"

// MaxTimeout is the longest timeout of a blocking command, in milliseconds. Redis rejects a timeout that overflows
// when it is added to the current Unix time. Decoding has no clock, so this limit uses a time in the past instead.
const MaxTimeout = math.MaxInt64 - 1<<40

// Errors about timeouts, with Redis's texts.
var (
	ErrTimeoutNegative = Errf("timeout is negative")
	ErrTimeoutRange    = Errf("timeout is out of range")

	errTimeoutNotInt = Errf("timeout is not an integer or out of range")
)

// Timeout declares a timeout in milliseconds, which must be between 0 and MaxTimeout.
func (w *Walker) Timeout(name string, millis *int64) {
	w.IntOr(name, millis, errTimeoutNotInt)
	switch {
	case !w.Decoding():
	case *millis < 0:
		w.Fail(ErrTimeoutNegative)
	case *millis > MaxTimeout:
		w.Fail(ErrTimeoutRange)
	}
}
