package mask

import (
	"iter"
	"strings"
	"sync"
	"unicode/utf8"
)

const (
	lowerLetters  = "abcdefghijklmnopqrstuvwxyz"
	upperLetters  = "ABCDEFGHIJKLMNOPQRSTUVWXYZ"
	decimalDigits = "0123456789"
)

// inWord reports whether s has a letter, a digit or a non-ASCII byte at index i, which may be out of range.
func inWord(s string, i int) bool {
	if i < 0 || i >= len(s) {
		return false
	}
	c := s[i]
	return ('a' <= c && c <= 'z') || ('A' <= c && c <= 'Z') || ('0' <= c && c <= '9') || c >= utf8.RuneSelf
}

// wordsOf yields the start and the end of each word of s.
func wordsOf(s string) iter.Seq2[int, int] {
	return func(yield func(start, end int) bool) {
		for end := 0; end < len(s); end++ {
			start := end
			for inWord(s, end) {
				end++
			}
			if end > start && !yield(start, end) {
				return
			}
		}
	}
}

// commonWords returns the vocabulary of the errors of net, net/http, crypto/tls, context and this package.
var commonWords = sync.OnceValue(func() map[string]bool {
	set := map[string]bool{}
	for word := range strings.FieldsSeq(`a address after authority awaiting bad broken by canceled cannot certificate
		client closed code connect connection context deadline delete denied dial eof error exceeded expired failed for
		forbidden found gateway get handshake has head headers host http https i in internal invalid is job lookup many
		network no not o of on out parse patch peer permission pipe post put read refused request requests reset reside
		response route server service signed status such tcp the timed timeout tls to too unauthorized unavailable
		unexpected unknown unreachable valid verify while write x509`) {
		set[word] = true
	}
	return set
})

// isCommon reports whether s has only common words and HTTP status codes.
func isCommon(s string) bool {
	for start, end := range wordsOf(s) {
		if word := s[start:end]; !isStatusCode(word) && !commonWords()[strings.ToLower(word)] {
			return false
		}
	}
	return true
}

// isStatusCode reports whether word may be the status of a failed HTTP request. The value of a byte never is.
func isStatusCode(word string) bool {
	return len(word) == 3 && "300" <= word && word <= "599" && strings.Trim(word, decimalDigits) == ""
}
