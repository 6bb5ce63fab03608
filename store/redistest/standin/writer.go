package standin

import (
	"bufio"
	"unicode"

	"github.com/residedb/reside/internal/wire"
)

// Writer writes replies in a peer's protocol, within Peer.Block. What a client that has left is sent is lost.
type Writer struct {
	out   *bufio.Writer
	proto int
}

func (w *Writer) put(f func(*wire.Writer)) {
	to := wire.Writer{Buf: w.out.AvailableBuffer(), Proto: w.proto}
	f(&to)
	_, _ = w.out.Write(to.Buf)
}

// oneLine keeps any text from breaking the protocol.
func oneLine(s string) string {
	runes := []rune(s)
	for i, r := range runes {
		if unicode.IsSpace(r) {
			runes[i] = ' '
		}
	}
	return string(runes)
}

// Flush sends what was written.
func (w *Writer) Flush() { _ = w.out.Flush() }

// WriteError writes an error, which begins with its code.
func (w *Writer) WriteError(e string) { w.WriteRaw("-" + oneLine(e) + "\r\n") }

// WriteInline writes a status.
func (w *Writer) WriteInline(s string) { w.WriteRaw("+" + oneLine(s) + "\r\n") }

// WriteBulk writes a string of any bytes.
func (w *Writer) WriteBulk(s string) { w.put(func(to *wire.Writer) { to.BulkString(s) }) }

// WriteInt writes an integer.
func (w *Writer) WriteInt(n int) { w.put(func(to *wire.Writer) { to.Int(int64(n)) }) }

// WriteFloat writes a number, in RESP2 as a string.
func (w *Writer) WriteFloat(n float64) { w.put(func(to *wire.Writer) { to.Double(n) }) }

// WriteNull writes that there is no value.
func (w *Writer) WriteNull() { w.put(func(to *wire.Writer) { to.Null() }) }

// WriteLen writes the head of an array of n values.
func (w *Writer) WriteLen(n int) { w.put(func(to *wire.Writer) { to.Array(n) }) }

// WriteMapLen writes the head of a map of n pairs.
func (w *Writer) WriteMapLen(n int) { w.put(func(to *wire.Writer) { to.Map(n) }) }

// WriteSetLen writes the head of a set of n values.
func (w *Writer) WriteSetLen(n int) { w.put(func(to *wire.Writer) { to.Set(n) }) }

// WritePushLen writes the head of a push of n values.
func (w *Writer) WritePushLen(n int) { w.put(func(to *wire.Writer) { to.Push(n) }) }

// WriteRaw writes what is RESP already.
func (w *Writer) WriteRaw(s string) { _, _ = w.out.WriteString(s) }

// WriteStrings writes an array of strings.
func (w *Writer) WriteStrings(strs []string) {
	w.WriteLen(len(strs))
	for _, s := range strs {
		w.WriteBulk(s)
	}
}
