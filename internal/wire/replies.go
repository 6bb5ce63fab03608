package wire

import "bytes"

// Replies returns an iterator over the encoded replies in b, which must be the output of a Writer. A push message
// counts as a reply. An incomplete reply at the end is omitted.
func Replies(b []byte) func(yield func(reply []byte) bool) {
	return func(yield func([]byte) bool) {
		for len(b) > 0 {
			n := replyLen(b)
			if n > len(b) || !yield(b[:n]) {
				return
			}
			b = b[n:]
		}
	}
}

// replyLen returns the length of the first reply in b. The result exceeds len(b) if the reply is incomplete.
func replyLen(b []byte) int {
	end := bytes.IndexByte(b, '\n') + 1
	if end == 0 {
		return len(b) + 1
	}
	n := int64(0)
	if end > 3 {
		n, _ = parseInt(b[1 : end-2])
	}
	switch b[0] {
	case '$', '=', '!':
		if n >= 0 {
			end += int(n) + 2
		}
		return end
	case '%':
		n *= 2
	case '|': // attributes belong to the reply that follows them
		n = 2*n + 1
	case '*', '~', '>':
	default:
		return end
	}
	for ; n > 0 && end <= len(b); n-- {
		end += replyLen(b[end:])
	}
	return end
}
