package mask

import (
	"iter"
	"net/url"
	"slices"
	"strconv"
	"strings"
)

// A messageView is an error message, possibly with its escapes decoded.
type messageView struct {
	text    string
	offsets []int  // for each byte of text and for its end, the position in the original message
	hidden  []bool // for each byte of the original message, whether it is masked; shared by all views
	budget  *int   // the rest of maxScannedBytes; shared by all views
}

func newMessageView(text string) messageView {
	offsets := make([]int, len(text)+1)
	for i := range offsets {
		offsets[i] = i
	}
	budget := maxScannedBytes
	return messageView{text, offsets, make([]bool, len(text)), &budget}
}

// spend deducts n bytes from the budget, and reports whether they may be scanned.
func (v messageView) spend(n int) bool {
	*v.budget = max(*v.budget-n, -1)
	return *v.budget >= 0
}

// withDecodings returns v and its decoded forms. Each escape is decoded twice, because an error may quote another
// error, and the query of a URL may contain another URL.
func (v messageView) withDecodings() []messageView {
	views := []messageView{v}
	decode := func(from messageView, unescape unescapeFunc) messageView {
		to := from.decoded(unescape)
		if !slices.ContainsFunc(views, func(known messageView) bool { return known.text == to.text }) {
			views = append(views, to)
		}
		return to
	}
	if strings.ContainsAny(v.text, `\%+`) {
		unquoted := decode(decode(v, unescapeGo), unescapeGo)
		decode(decode(unquoted, unescapePath), unescapePath)
		decode(decode(unquoted, unescapeQuery), unescapeQuery)
	}
	return views
}

// An unescapeFunc decodes the first byte or escape sequence of s, which is not empty.
type unescapeFunc func(s string) (decoded, rest string)

func (v messageView) decoded(unescape unescapeFunc) messageView {
	text := make([]byte, 0, len(v.text))
	offsets := make([]int, 0, len(v.offsets))
	for rest := v.text; rest != ""; {
		offset := v.offsets[len(v.text)-len(rest)]
		var decoded string
		decoded, rest = unescape(rest)
		text = append(text, decoded...)
		for range len(decoded) {
			offsets = append(offsets, offset)
		}
	}
	return messageView{string(text), append(offsets, len(v.hidden)), v.hidden, v.budget}
}

func unescapeGo(s string) (decoded, rest string) {
	c, multibyte, rest, err := strconv.UnquoteChar(s, '"')
	switch {
	case s[0] != '\\' || err != nil:
		return s[:1], s[1:]
	case multibyte:
		return string(c), rest
	}
	return string([]byte{byte(c)}), rest
}

func unescapePath(s string) (decoded, rest string) {
	if len(s) >= 3 && s[0] == '%' {
		if decoded, err := url.PathUnescape(s[:3]); err == nil {
			return decoded, s[3:]
		}
	}
	return s[:1], s[1:]
}

func unescapeQuery(s string) (decoded, rest string) {
	if s[0] == '+' {
		return " ", s[1:]
	}
	return unescapePath(s)
}

// hide masks v.text[start:end].
func (v messageView) hide(start, end int) {
	for i := v.offsets[start]; i < v.offsets[end]; i++ {
		v.hidden[i] = true
	}
}

// isolated reports whether v.text[start:end] is not part of a longer word.
func (v messageView) isolated(start, end int) bool {
	return !inWord(v.text, start-1) && !inWord(v.text, end)
}

// quoted reports whether v.text[start:end] is enclosed in quotation marks.
func (v messageView) quoted(start, end int) bool {
	if start == 0 || end == len(v.text) {
		return false
	}
	quote := v.text[end]
	return v.text[start-1] == quote && (quote == '"' || quote == '\'')
}

// matches yields the start and the end of each occurrence of s, or of at least its first probeSize bytes.
func (v messageView) matches(s string) iter.Seq2[int, int] {
	return func(yield func(start, end int) bool) {
		probe := s[:min(len(s), probeSize)]
		for end := 0; probe != "" && v.spend(len(v.text)); {
			i := strings.Index(v.text[end:], probe)
			if i < 0 {
				return
			}
			start := end + i
			end = start + len(probe)
			for end < len(v.text) && end-start < len(s) && v.text[end] == s[end-start] {
				end++
			}
			if !yield(start, end) {
				return
			}
		}
	}
}

// masked returns the message with "***" in place of each masked part. v must be the original message.
func (v messageView) masked() string {
	// The rest of a partly masked address or token is probably data too.
	const delimiters = " \t\r\n\"'<>()[]{}:;,=&?/"
	spread := func(from, to int) {
		joined := strings.IndexByte(delimiters, v.text[from]) < 0 && strings.IndexByte(delimiters, v.text[to]) < 0
		if joined && v.hidden[from] {
			v.hidden[to] = true
		}
	}
	for i := 1; i < len(v.text); i++ {
		spread(i-1, i)
	}
	for i := len(v.text) - 1; i > 0; i-- {
		spread(i, i-1)
	}

	var b strings.Builder
	for i, hidden := range v.hidden {
		switch {
		case !hidden:
			b.WriteByte(v.text[i])
		case i == 0 || !v.hidden[i-1]:
			b.WriteString("***")
		}
	}
	return strings.ReplaceAll(b.String(), `"***"`, "***")
}
