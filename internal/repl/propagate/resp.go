package propagate

import (
	"strconv"
	"unsafe"
)

// command begins a RESP command with the given words. The caller must then write numArgs further arguments.
func (w *Writer) command(numArgs int, words ...string) {
	w.buf = appendHead(w.buf, '*', len(words)+numArgs)
	for _, s := range words {
		w.text(s)
	}
}

// arg writes b as one argument of the current command.
func (w *Writer) arg(b []byte) {
	if len(b) >= minGap && w.addGap(b) {
		return
	}
	w.buf = appendBulk(w.buf, b)
}

// minGap is the length of the shortest argument that AppendShared does not copy.
const minGap = 64 << 10

// addGap writes the argument b as a gap if it is a part of w.shared, and reports whether it did. Any other argument may
// be in scratch space.
func (w *Writer) addGap(b []byte) bool {
	at := uintptr(unsafe.Pointer(unsafe.SliceData(b))) - uintptr(unsafe.Pointer(unsafe.SliceData(w.shared)))
	if at >= uintptr(len(w.shared)) {
		return false
	}

	// Retaining b itself would move the short arguments of all callers to the heap.
	w.buf = appendHead(w.buf, '$', len(b))
	w.gaps = append(w.gaps, Gap{len(w.buf), w.shared[at:][:len(b)]})
	w.buf = append(w.buf, '\r', '\n')
	return true
}

func (w *Writer) text(s string) {
	w.buf = appendHead(w.buf, '$', len(s))
	w.buf = append(w.buf, s...)
	w.buf = append(w.buf, '\r', '\n')
}

func (w *Writer) number(n int64) {
	var digits [20]byte
	w.buf = appendBulk(w.buf, strconv.AppendInt(digits[:0], n, 10))
}

func (w *Writer) args(all ...[]byte) {
	for _, b := range all {
		w.arg(b)
	}
}

func appendBulk(b, word []byte) []byte {
	b = append(appendHead(b, '$', len(word)), word...)
	return append(b, '\r', '\n')
}

// appendHead appends a RESP header: the type byte mark, n and CRLF. It has a fast path for n below 100.
func appendHead(b []byte, mark byte, n int) []byte {
	if n < 10 {
		return append(b, mark, byte('0'+n), '\r', '\n')
	}
	if n < 100 {
		return append(b, mark, byte('0'+n/10), byte('0'+n%10), '\r', '\n')
	}
	b = append(b, mark)
	b = strconv.AppendInt(b, int64(n), 10)
	return append(b, '\r', '\n')
}

// keyCommand writes the complete command "name key more...".
func (w *Writer) keyCommand(name string, key []byte, more ...[]byte) {
	w.command(1+len(more), name)
	w.args(key)
	w.args(more...)
}

// AppendCommand appends words to b as a RESP array of bulk strings, and returns the extended buffer.
func AppendCommand[W string | []byte](b []byte, words ...W) []byte {
	b = appendHead(b, '*', len(words))
	for _, w := range words {
		b = appendHead(b, '$', len(w))
		b = append(b, w...)
		b = append(b, '\r', '\n')
	}
	return b
}
