package lua

import "strings"

// A meter counts the work of library functions, operators and the compiler, and polls for
// cancellation at regular intervals. Its methods include the string operations whose cost grows with
// their input; they work in slices, so that one large string cannot delay a poll.
type meter struct {
	work int    // steps left until the next poll
	poll func() // panics to end the work; nil if the work cannot be canceled
}

const (
	stepsBetween = 1000 // steps between polls; a step takes some tens of nanoseconds
	bytesPerStep = 32
	sliceSize    = 64 << 10 // the most bytes processed without a poll
)

// spend counts steps of work. It polls at most once, so long work must be counted in parts.
func (m *meter) spend(steps int) {
	if m.work -= steps; m.work < 0 {
		m.refill()
	}
}

func (m *meter) refill() {
	m.work = stepsBetween
	if m.poll != nil {
		m.poll()
	}
}

// cut splits off the next slice of s and counts the work of processing it.
func (m *meter) cut(s string) (head, rest string) {
	n := min(len(s), sliceSize)
	m.spend(n / bytesPerStep)
	return s[:n], s[n:]
}

// appendString appends s to b. If s is long, b should have room for it.
func (m *meter) appendString(b []byte, s string) []byte {
	for s != "" {
		var head string
		head, s = m.cut(s)
		b = append(b, head...)
	}
	return b
}

// indexByte is strings.IndexByte.
func (m *meter) indexByte(s string, c byte) int {
	for at := 0; at < len(s); at += sliceSize {
		head := s[at:min(at+sliceSize, len(s))]
		if i := strings.IndexByte(head, c); i >= 0 {
			m.spend(i / bytesPerStep)
			return at + i
		}
		m.spend(len(head) / bytesPerStep)
	}
	return -1
}

// cString returns s up to its first NUL byte, which is all that C code sees of it.
func (m *meter) cString(s string) string {
	if i := m.indexByte(s, 0); i >= 0 {
		return s[:i]
	}
	return s
}
