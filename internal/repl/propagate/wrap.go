package propagate

import (
	"bytes"

	"github.com/residedb/reside/internal/wire"
)

// wrap calls write to produce a command, and then turns that command into the argument of a PING. Redis ignores the
// argument, and a Reside replica executes it. This hides a newer command from Redis 6.0, which would log an error
// or abort the transaction.
func (w *Writer) wrap(write func()) {
	w.beginMulti()
	start := len(w.buf)
	write()
	inner := bytes.Clone(w.buf[start:])
	w.buf = w.buf[:start]
	w.command(1, "PING")
	w.arg(inner)
}

// Unwrap returns the command that a [Writer] has hidden in the argument of a PING, and reports whether argv holds
// one. Such a command sets stream counters, which Redis 6.0 does not support.
func Unwrap(argv [][]byte) ([][]byte, bool) {
	if len(argv) != 2 || string(argv[0]) != "PING" || !bytes.HasPrefix(argv[1], []byte("*")) {
		return nil, false
	}
	inner, err := wire.NewReader(bytes.NewReader(argv[1])).Next()
	return inner, err == nil
}
