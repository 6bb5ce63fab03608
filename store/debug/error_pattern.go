package debug

import (
	"hash/maphash"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"
)

// This file reduces an error message to the words that describe its cause.

// An errorPattern is what errors with the same cause have in common, apart from plain names.
type errorPattern struct {
	class string   // see errorClass; followed by the status codes
	words []string // of the cause, with a placeholder for variable parts
}

const (
	placeholder   = "*"
	minCauseWords = 2 // a shorter end of a chain, as in "unknown user: alice", may be only the subject
)

var quoted = regexp.MustCompile(`"(\\.|[^"\\])*"|\B'[^']*'\B|` + "`[^`]*`")

// patternOf returns the pattern of the first line of an error. A Go error is a chain of messages that ends with the
// cause, so the start of the chain contributes only its status codes.
func patternOf(message string) errorPattern {
	line, _, _ := strings.Cut(message, "\n")

	// The quoted strings in a JSON reply are not variable: they are its explanation.
	chain, reply, _ := strings.Cut(line, `{"`)
	if strings.ContainsAny(chain, "\"'`") {
		chain = quoted.ReplaceAllStringFunc(chain, func(s string) string {
			if strings.Contains(s, ": ") { // gRPC quotes the rest of the chain
				return s
			}
			return placeholder
		})
	}
	p := errorPattern{class: errorClass(message), words: causeWords(reply)}
	for _, part := range slices.Backward(strings.Split(chain, ": ")) {
		if p.fixedWords() >= minCauseWords {
			break
		}
		p.words = append(causeWords(part), p.words...)
	}
	p.class += statusCodes(chain + " " + reply)
	return p
}

// fixedWords returns the number of words that are not placeholders.
func (p errorPattern) fixedWords() (n int) {
	for _, word := range p.words {
		if word != placeholder {
			n++
		}
	}
	return n
}

// splitWords splits s at spaces and at the punctuation that is not a part of names and addresses.
func splitWords(s string) []string {
	return strings.FieldsFunc(s, func(r rune) bool {
		switch r {
		case ' ', '\t', '\r', ',', ';', '=', '"', '(', ')', '[', ']', '{', '}', '<', '>':
			return true
		}
		return false
	})
}

// causeWords returns the words of s. Consecutive numbers, IDs, addresses and paths become one placeholder, and
// consecutive capitalized words, such as a person's name, become one word.
func causeWords(s string) (words []string) {
	previous := ""
	for _, word := range splitWords(s) {
		word = strings.Trim(word, ":.")
		if isVariable(word) {
			word = placeholder
		}
		switch {
		case word == "", word == placeholder && previous == placeholder:
			continue
		case isCapitalized(word) && isCapitalized(previous):
			words[len(words)-1] += " " + word
		default:
			words = append(words, word)
		}
		previous = word
	}
	return words
}

// isVariable reports whether word looks like a number, an address, a path or an ID.
func isVariable(word string) bool {
	// A random ID such as cus_NffrFeUfNVdHib need not have a digit.
	_, suffix, _ := strings.Cut(word, "_")
	isMixedCase := suffix != strings.ToLower(suffix) && suffix != strings.ToUpper(suffix)
	return isMixedCase || (word != "i/o" && strings.ContainsAny(word, `0123456789@./\:*`))
}

func isCapitalized(word string) bool {
	first, _ := utf8.DecodeRuneInString(word)
	return unicode.IsUpper(first)
}

// statusWords are the words after which a number is a status code.
var statusWords = []string{
	"status", "statuscode", "status_code", "code", "http", "http/1.1", "http/2", "http/2.0", "error", "response",
	"returned", "responded", "replied", "answered", "received", "got", "with",
}

// statusCodes returns the numbers in s that look like the status of a failed request or process.
func statusCodes(s string) (codes string) {
	words := splitWords(s)
	previous := ":"
	for i, word := range words {
		code := strings.Trim(word, ":.")
		if code == "" {
			continue
		}
		if len(code) <= 3 && '1' <= code[0] && code[0] <= '9' {
			n, _ := strconv.Atoi(code)
			reason, _, _ := strings.Cut(http.StatusText(n), " ")
			label := strings.ToLower(strings.TrimSuffix(previous, ":"))
			hasReason := i+1 < len(words) && strings.TrimSuffix(words[i+1], ":") == reason
			looksLikeStatus := hasReason || strings.HasSuffix(previous, ":") || slices.Contains(statusWords, label)
			isHTTP := n >= 300 && reason != "" && looksLikeStatus
			if isHTTP || label == "status" {
				codes += " " + code
			}
		}
		previous = word
	}
	return codes
}

// A causeID identifies the errors that have one pattern, or whose patterns differ only in one word. Its low four bits
// are the position of that word, from 1, or 0 if there is none. The rest is a hash that is valid only in this process.
type causeID uint64

// maxPosition is the last position at which a name is recognized. Each position takes a pass over all patterns.
const maxPosition = 1<<4 - 1

// causeSeed keeps the user of a page that hides values from testing a guess against an ID.
var causeSeed = maphash.MakeSeed()

// id returns the ID of the errors that differ from p only in the word at the given position. It is not 0.
func (p errorPattern) id(position int) causeID {
	var h maphash.Hash
	h.SetSeed(causeSeed)
	h.WriteString(p.class)
	for i, word := range p.words {
		h.WriteString("\n")
		if i+1 != position {
			h.WriteString(word)
		}
	}
	return causeID(h.Sum64()|1)<<4 | causeID(position)
}

// matches reports whether an error has the cause id.
func (id causeID) matches(message string) bool {
	return patternOf(message).id(int(id&maxPosition)) == id
}
