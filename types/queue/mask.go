package queue

import (
	"errors"
	"regexp"
	"strconv"
	"strings"

	"github.com/cespare/xxhash/v2"
)

// This file prepares the errors of handlers for the log.

// term matches the parts of an error message that may be data: a quoted text or a word.
var term = regexp.MustCompile(`"[^"]{3,}"|'[^' ][^']{2,}'|[^\s"'<>()\[\]{}:;,=&?/\\]{3,}`)

// logText returns the message of the attempt's error for the log. A handler's error often quotes its job, so the
// terms that come from the job's strings are masked.
func (r result) logText() string {
	var panicked panicError
	switch {
	case errors.As(r.err, &panicked):
		return panicked.public
	case r.err == expiredError{} || r.undecoded:
		return r.text
	}
	return r.mask(r.text)
}

func (s *stored) mask(text string) string {
	return term.ReplaceAllStringFunc(text, func(t string) string {
		if quote := t[:1]; quote == `"` || quote == "'" {
			if inner := t[1 : len(t)-1]; !s.contains(inner) {
				return quote + s.mask(inner) + quote
			}
			return "***"
		}
		if s.reveals(strings.TrimRight(t, ".!")) {
			return "***"
		}
		return t
	})
}

func (s *stored) contains(text string) bool {
	return strings.Contains(s.payload, text) || strings.Contains(s.uniqueID, text)
}

// reveals reports whether a word of an error message comes from the job. A word of lower-case letters may be in any
// text, so it counts only if it is a whole string of the value, in MessagePack or JSON.
func (s *stored) reveals(word string) bool {
	if len(word) < 3 || !s.contains(word) {
		return false
	}
	const fixstr, maxFixstr = 0xa0, 31
	if len(word) > maxFixstr || strings.ContainsFunc(word, func(c rune) bool { return c < 'a' || c > 'z' }) {
		return true
	}
	return word == s.payload || word == s.uniqueID || strings.Contains(s.payload, `"`+word+`"`) ||
		strings.Contains(s.payload, string([]byte{fixstr + byte(len(word))})+word)
}

// errorKinds is the number of rate limits among which the errors of a queue are divided.
const errorKinds = 16

// kindOf returns the rate limit for an error message. Messages that differ only in words with digits share one.
func kindOf(text string) string {
	var h uint64
	for word := range strings.FieldsSeq(text) {
		if !strings.ContainsAny(word, "0123456789") {
			h += xxhash.Sum64String(word)
		}
	}
	return strconv.FormatUint(h%errorKinds, 10)
}
