// Package mask removes the data of a job from an error message. The strings of the job are extracted, and these parts
// of the message are masked:
//
//   - a whole string, or its beginning;
//   - two consecutive words of a string;
//   - one word of a string, unless it is a lower-case word of a sentence, which any message may contain;
//   - bytes of a string that are printed as numbers or in base64;
//   - the path and the query of any URL, which are often secret even if the job has only their ID.
//
// The message is also searched with its Go and URL escapes decoded. Common words of error messages do not match part of
// a string, so "status 503" remains readable although the job has a URL that ends in /status.
package mask

import (
	"regexp"
	"strings"
)

// If a search would exceed one of these limits, everything but the common words is masked.
const (
	maxSearchedBytes   = 1 << 20
	maxSearchedStrings = 1 << 14
	maxScannedBytes    = 16 << 20 // counts every pass over the job or the message
)

const (
	minFragment = 3 // a shorter part of a string matches by chance
	probeSize   = 8 // this many bytes identify a string
)

// Message replaces the data of a job in text with "***". payload is the job's encoded value, and others are its further
// strings. text should have at most a few kilobytes, and truncated says whether it may have been cut to that size.
func Message(text string, truncated bool, payload string, others []string) string {
	message := newMessageView(text)
	data, ok := extractStrings(payload, others)
	if !ok {
		message.hideUncommon()
		return message.masked()
	}

	values := strings.Join(data.values, "\x00")
	views := message.withDecodings()
	for _, v := range views {
		v.hideStrings(data.values)
		v.hideStrings(data.documents)
		v.hideNames(data.names)
		if truncated {
			v.hideEnd()
		}
	}
	hideSharedWords(views, data.values)
	for _, v := range views {
		v.hideFragments(values)
	}
	message.hideDumps(values, payload)
	message.hideBase64(values, payload)
	message.hideURLs()
	if *message.budget < 0 {
		message.hideUncommon()
	}
	return message.masked()
}

// hideStrings masks the strings in list and their beginnings.
func (v messageView) hideStrings(list []string) {
	for _, s := range list {
		// A short run of letters is often part of an unrelated word, as "use" is of "refused".
		ambiguous := len(s) <= minFragment || (len(s) < probeSize && strings.Trim(s, lowerLetters) == "")
		for start, end := range v.matches(s) {
			whole := end-start == len(s) && len(s) >= minFragment
			switch {
			case ambiguous && !v.isolated(start, end):
			case whole || !v.inCommonWords(start, end):
				v.hide(start, end)
			}
		}
	}
}

// inCommonWords reports whether v.text[start:end] consists of common words, the last of which may be incomplete.
func (v messageView) inCommonWords(start, end int) bool {
	limit := end + probeSize // bounds the work for a message that is one long word
	for end < limit && inWord(v.text, end-1) && inWord(v.text, end) {
		end++
	}
	return isCommon(v.text[start:end])
}

// hideNames masks those names that the message prints as data. The encodings do not tell a map from a struct, whose
// field names are useful in a message.
func (v messageView) hideNames(names []string) {
	beforeMap, _, _ := strings.Cut(v.text, "map[")
	for _, name := range names {
		for start, end := range v.matches(name) {
			isMapKey := start > len(beforeMap) && strings.HasPrefix(v.text[end:], ":")
			if v.quoted(start, end) || (isMapKey && v.isolated(start, end)) {
				v.hide(start, end)
			}
		}
	}
}

// hideEnd masks the end of a truncated message, where too little of a string may remain to recognize it.
func (v messageView) hideEnd() {
	const longestEscape = len(`\U0010ffff`)
	v.hide(max(len(v.text)-probeSize-longestEscape, 0), len(v.text))
}

// hideSharedWords masks the words and the pairs of words that are also in values, ignoring case. It indexes the
// message, so that it reads the values only once.
func hideSharedWords(views []messageView, values []string) {
	type phrase struct{ previous, word string } // previous is empty for a single word
	type occurrence struct{ view, start, end int }
	index := map[phrase][]occurrence{}
	for i, v := range views {
		var previous string
		var previousStart int
		for start, end := range wordsOf(v.text) {
			word := strings.ToLower(v.text[start:end])
			if single := (phrase{"", word}); len(word) >= minFragment && !isCommon(word) {
				index[single] = append(index[single], occurrence{i, start, end})
			}
			if pair := (phrase{previous, word}); previous != "" && !isCommon(v.text[previousStart:end]) {
				index[pair] = append(index[pair], occurrence{i, previousStart, end})
			}
			previous, previousStart = word, start
		}
	}

	hide := func(p phrase) {
		if found, ok := index[p]; ok {
			for _, at := range found {
				views[at.view].hide(at.start, at.end)
			}
			delete(index, p) // a value may repeat the phrase many times
		}
	}
	for _, value := range values {
		// In an unknown binary encoding, invalid bytes separate the strings.
		value = strings.ToLower(strings.ToValidUTF8(value, "\x00"))
		previous := ""
		for start, end := range wordsOf(value) {
			word := value[start:end]
			inSentence := strings.HasSuffix(value[:start], " ") || strings.HasPrefix(value[end:], " ")
			if !inSentence {
				hide(phrase{"", word})
			}
			if previous != "" {
				hide(phrase{previous, word})
			}
			previous = word
		}
	}
}

// hideFragments masks the words that look like data and are anywhere in values, such as the last digits of a token.
func (v messageView) hideFragments(values string) {
	const maxOrdinaryWord = 15
	for start, end := range wordsOf(v.text) {
		word := v.text[start:end]
		if len(word) < minFragment || v.hidden[v.offsets[start]] || isCommon(word) {
			continue
		}
		ordinary := len(word) <= maxOrdinaryWord && strings.Trim(word, lowerLetters) == "" && !v.quoted(start, end)
		if !ordinary && v.spend(len(values)) && strings.Contains(values, word) {
			v.hide(start, end)
		}
	}
}

// httpURL matches a URL. Its submatch follows the host.
var httpURL = regexp.MustCompile(`(?i)https?://[^\s"/?]+[/?]([^\s"]*[^\s":,])`)

// hideURLs masks the paths and the queries of URLs.
func (v messageView) hideURLs() {
	for _, at := range httpURL.FindAllStringSubmatchIndex(v.text, -1) {
		v.hide(at[2], at[3])
	}
}

// hideUncommon masks all words but the common ones.
func (v messageView) hideUncommon() {
	for start, end := range wordsOf(v.text) {
		if !isCommon(v.text[start:end]) {
			v.hide(start, end)
		}
	}
}
