package wire

// Replies returns an iterator over the encoded replies in b, which must be the output of a Writer. A push message
// counts as a reply. An incomplete reply at the end is omitted.
func Replies(b []byte) func(yield func(reply []byte) bool) {
	return func(yield func([]byte) bool) {
		for len(b) > 0 {
			reply, rest := cutReply(b)
			if reply == nil || !yield(reply) {
				return
			}
			b = rest
		}
	}
}

// cutReply returns the first reply in b and the bytes after it, or nil if the reply is incomplete.
func cutReply(b []byte) (reply, rest []byte) {
	rest = b
	for tokens := int64(1); tokens > 0; tokens-- {
		var t Token
		t, rest = CutToken(rest)
		if rest == nil {
			return nil, nil
		}
		tokens += t.children()
	}
	return b[:len(b)-len(rest)], rest
}
