package queue

import (
	"errors"
	"maps"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/cespare/xxhash/v2"

	"github.com/residedb/reside/types/queue/internal/mask"
)

// This file prepares the errors of handlers for the log.

// logText returns the message of the attempt's error without the job's data.
func (r result) logText() string {
	var panicked panicError
	switch {
	case errors.As(r.err, &panicked):
		return panicked.public
	case r.text == expiredError{}.Error() || r.undecoded:
		return r.text
	}
	return r.mask(r.text)
}

// category describes the attempt's error without any text from the handler or the codec.
func (r result) category() string {
	var panicked panicError
	switch {
	case errors.As(r.err, &panicked):
		return panicked.public
	case r.text == expiredError{}.Error():
		return r.text
	case r.undecoded:
		return "the job cannot be decoded"
	case errors.Is(r.err, ErrTimeout):
		return "the handler timed out"
	case blamesStore(r.err):
		return "a store is full or unavailable"
	}
	return "the handler's error is withheld; set the store's Logger to log it"
}

// mask replaces the job's data in text, which has at most maxErrorText bytes, with "***".
func (s *stored) mask(text string) string {
	others := slices.AppendSeq([]string{s.uniqueID}, maps.Values(decodeHeaders(s.headers)))
	truncated := len(text) > maxErrorText-utf8.UTFMax
	return mask.Message(text, truncated, s.payload, others)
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
