package propagate

import (
	"bytes"

	"github.com/residedb/reside/internal/wire"
)

// wrap encloses the command produced by write in the argument of a PING, which Redis ignores and a Reside replica
// executes. Redis 6.0 would log an error for the command itself, or abort the transaction.
func (w *Writer) wrap(write func()) {
	w.beginMulti()
	start := len(w.buf)
	write()
	inner := bytes.Clone(w.buf[start:])
	w.buf = w.buf[:start]
	w.command(1, "PING")
	w.arg(inner)
}

// Unwrap returns the command that a [Writer] has wrapped in a PING, and reports whether there is one. Such a command
// sets counters of a stream that Redis 6.0 does not have.
func Unwrap(argv [][]byte) ([][]byte, bool) {
	if len(argv) != 2 || string(argv[0]) != "PING" || !bytes.HasPrefix(argv[1], []byte("*")) {
		return nil, false
	}
	inner, err := wire.NewReader(bytes.NewReader(argv[1])).Next()
	return inner, err == nil
}
