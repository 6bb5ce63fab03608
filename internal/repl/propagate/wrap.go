package propagate

import (
	"bytes"

	"github.com/residedb/reside/internal/wire"
)

// wrap calls write to produce a command, and then turns that command into the argument of a PING. Redis ignores the
// argument, and a Reside replica executes it. This hides a newer command from Redis 6.0, which would log an error
// or abort the transaction.
func (w *Writer) wrap(write func()) { w.wrapWith("", write) }

// newerPrefix precedes a wrapped command of Redis 8.8, so that the Reside replicas that lack it ignore it too.
const newerPrefix = "+"

// wrapBefore88 calls write to produce a command, and wraps it if the target version is older than Redis 8.8.
func (w *Writer) wrapBefore88(write func()) {
	if w.Version >= Redis88 {
		write()
	} else {
		w.wrapWith(newerPrefix, write)
	}
}

func (w *Writer) wrapWith(prefix string, write func()) {
	// MULTI is written before start is taken, or it would end up inside the PING.
	w.beginMulti()
	start := len(w.buf)
	w.buf = append(w.buf, prefix...)

	// The command becomes one argument, so it cannot have gaps.
	shared := w.shared
	w.shared = nil
	write()
	w.shared = shared

	// The PING overwrites these bytes, so they are copied.
	inner := bytes.Clone(w.buf[start:])
	w.buf = w.buf[:start]
	w.command(1, "PING")
	w.arg(inner)
}

// Unwrap returns the command that a [Writer] has hidden in the argument of a PING, and reports whether argv holds
// one. Such a command sets stream counters or idempotent IDs, which the target version does not support.
func Unwrap(argv [][]byte) ([][]byte, bool) {
	if len(argv) != 2 || string(argv[0]) != "PING" {
		return nil, false
	}
	text := bytes.TrimPrefix(argv[1], []byte(newerPrefix))
	if !bytes.HasPrefix(text, []byte("*")) {
		return nil, false
	}
	inner, err := wire.NewReader(bytes.NewReader(text)).Next()
	return inner, err == nil
}
