package lua

// smallBuffer is the size up to which a buffer uses the interpreter's scratch space.
const smallBuffer = 4 << 10

// A buffer builds a string and counts it against the memory limit while it grows. Code that
// appends to b directly must call grow, beforehand unless it appends only a few hundred bytes.
type buffer struct {
	in   *Interp
	buf  []byte
	held int // bytes counted for buf; zero while it is small
}

func (in *Interp) newBuffer() buffer {
	b := buffer{in: in, buf: in.scratch[:0]}
	in.scratch = nil
	return b
}

// grow ensures that the buffer has space for n more bytes, plus a few hundred so that small writes need no check.
func (b *buffer) grow(n int) {
	if len(b.buf)+n > max(b.held-smallBuffer, smallBuffer) {
		b.reallocate(n)
	}
}

func (b *buffer) reallocate(n int) {
	need := int64(len(b.buf)) + int64(n)
	b.in.checkStringSize(need)
	size := max(int(need), b.held+max(b.held/4, min(b.held, 1<<20)))
	size = min(size, maxString) + smallBuffer
	b.in.heap.hold(size - b.held)
	old := b.buf
	b.buf = b.in.appendString(make([]byte, 0, size), stringOf(old))
	if b.held == 0 {
		b.in.scratch = old
	}
	b.held = size
}

func (b *buffer) writeByte(c byte) {
	b.grow(1)
	b.buf = append(b.buf, c)
}

func (b *buffer) write(s string) {
	b.grow(len(s))
	if len(s) < bytesPerStep {
		b.buf = append(b.buf, s...)
		return
	}
	b.buf = b.in.appendString(b.buf, s)
}

// writeValue writes a string or a number. It reports false for any other value.
func (b *buffer) writeValue(v value) bool {
	switch {
	case v.bits == kindString:
		b.write(v.str().text)
	case v.isNumber():
		b.buf = appendNumber(b.buf, v.float())
		b.grow(0)
	default:
		return false
	}
	return true
}

// finish returns the buffer's contents as a Lua string. The buffer must not be used afterwards.
func (b *buffer) finish() value {
	b.in.heap.release(b.held)
	if b.held == 0 {
		b.in.scratch = b.buf
	} else if cap(b.buf)-len(b.buf) <= len(b.buf)/3 {
		return b.in.text(stringOf(b.buf))
	}
	return b.in.copyText(stringOf(b.buf))
}
