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

// spend counts the given amount of work, and polls for cancellation if enough work has accumulated since the last
// poll. It polls at most once per call, so long operations must call it repeatedly.
func (m *meter) spend(steps int) {
	m.work -= steps
	if m.work < 0 {
		m.refill()
	}
}

func (m *meter) refill() {
	m.work = stepsBetween
	if m.poll != nil {
		m.poll()
	}
}

// nextSlice splits s into a head of at most sliceSize bytes and the rest, so that callers can process a long string
// in cancelable steps. It counts the work of processing head toward the next cancellation check.
func (m *meter) nextSlice(s string) (head, rest string) {
	n := min(len(s), sliceSize)
	m.spend(n / bytesPerStep)
	return s[:n], s[n:]
}

// appendString appends s to b. It copies a long s piece by piece and polls for cancellation in between; b should
// then have enough capacity for all of s.
func (m *meter) appendString(b []byte, s string) []byte {
	for s != "" {
		var head string
		head, s = m.nextSlice(s)
		b = append(b, head...)
	}
	return b
}

// indexByte is like strings.IndexByte but charges its work and polls for cancellation.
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

// span returns the length of the prefix of s whose bytes satisfy f.
func (m *meter) span(s string, f func(byte) bool) int {
	for i := range len(s) {
		if !f(s[i]) {
			return i
		}
		if i%bytesPerStep == bytesPerStep-1 {
			m.spend(2)
		}
	}
	return len(s)
}

// equalStrings reports whether a == b.
func (m *meter) equalStrings(a, b string) bool {
	if len(a) < 8*bytesPerStep {
		return a == b
	}
	return len(a) == len(b) && m.compareStrings(a, b) == 0
}

// compareStrings is like strings.Compare but charges its work and polls for cancellation.
func (m *meter) compareStrings(a, b string) int {
	// The slices grow, so that an early difference counts as little work.
	for n := 8 * bytesPerStep; len(a) > n && len(b) > n; n = min(2*n, sliceSize) {
		m.spend(2 * n / bytesPerStep)
		if c := strings.Compare(a[:n], b[:n]); c != 0 {
			return c
		}
		a, b = a[n:], b[n:]
	}
	return strings.Compare(a, b)
}

// indexString is like strings.Index but charges its work and polls for cancellation.
func (m *meter) indexString(s, sub string) int {
	prefix := sub[:min(len(sub), 64)]
	for at := 0; len(s)-at >= len(sub); {
		window := s[at:min(len(s), at+sliceSize+len(prefix))]
		i := strings.Index(window, prefix)
		if i < 0 {
			m.spend(len(window) / bytesPerStep)
			at += sliceSize
			continue
		}
		m.spend(1 + i/bytesPerStep)
		at += i
		if len(s)-at >= len(sub) && m.equalStrings(s[at:at+len(sub)], sub) {
			return at
		}
		at++
	}
	return -1
}
