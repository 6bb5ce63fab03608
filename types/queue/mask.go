package queue

import (
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"errors"
	"iter"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"unicode/utf8"

	"github.com/cespare/xxhash/v2"
)

// This file prepares the errors of handlers for the log. Such an error often quotes its job, so the strings of the job
// are extracted, and these parts of the message are masked:
//
//   - a whole string, or its beginning;
//   - two consecutive words of a string;
//   - one word of a string, unless it is a lower-case word of a sentence, which any message may contain;
//   - bytes of a string that are printed as numbers.
//
// The message is also searched with its Go and URL escapes decoded. Common words of error messages do not match part of
// a string, so "status 503" remains readable although the job has a URL that ends in /status.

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

// mask replaces the job's data in text, which has at most maxErrorText bytes, with "***".
func (s *stored) mask(text string) string {
	message := newMessageView(text)
	data, ok := s.extractStrings()
	if !ok {
		message.hideUncommon()
		return message.masked()
	}

	values := strings.Join(data.values, "\x00")
	truncated := len(text) > maxErrorText-utf8.UTFMax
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
	message.hideDumps(values, s.payload)
	if *message.budget < 0 {
		message.hideUncommon()
	}
	return message.masked()
}

// jobStrings holds the strings and byte slices of a job.
type jobStrings struct {
	values    []string
	documents []string // strings in MessagePack or JSON, whose contents are in the other lists
	names     []string // map keys that may be the names of struct fields
}

// extractStrings returns the strings of the job. ok is false if the job is too large.
func (s *stored) extractStrings() (data jobStrings, ok bool) {
	if len(s.payload) > maxSearchedBytes {
		return data, false
	}
	data.add(s.payload, 0)
	data.add(s.uniqueID, 0)
	for _, value := range decodeHeaders(s.headers) {
		data.add(value, 0)
	}
	return data, !data.full()
}

func (d *jobStrings) full() bool {
	return len(d.values)+len(d.documents)+len(d.names) > maxSearchedStrings
}

// add adds a string that is nested in depth documents. The body of a webhook, for example, is JSON in MessagePack.
func (d *jobStrings) add(s string, depth int) {
	const maxDepth = 2
	if len(s) < 2 || d.full() {
		return
	}
	list := &d.values
	if depth < maxDepth && (d.addJSON(s, depth+1) || d.addMessagePack(s, depth+1)) {
		list = &d.documents
	}
	*list = append(*list, s)
	if !utf8.ValidString(s) {
		*list = append(*list, truncate(s, maxErrorText)) // the message has lost its invalid bytes too
	}
	if decoded, err := url.PathUnescape(s); err == nil && decoded != s {
		*list = append(*list, decoded)
	}
}

func (d *jobStrings) addKey(key string, depth int) {
	if strings.Trim(key, lowerLetters+upperLetters+"_") != "" {
		d.add(key, depth)
	} else if len(key) > 1 && !d.full() {
		d.names = append(d.names, key)
	}
}

// addJSON adds the strings in doc, and reports whether doc is a JSON object, array or string.
func (d *jobStrings) addJSON(doc string, depth int) bool {
	doc = strings.TrimSpace(doc)
	if doc == "" || !strings.Contains(`{["`, doc[:1]) || !json.Valid([]byte(doc)) {
		return false
	}
	for !d.full() {
		start := strings.IndexByte(doc, '"')
		if start < 0 {
			break
		}
		end := start + 1
		for ; doc[end] != '"'; end++ {
			if doc[end] == '\\' {
				end++
			}
		}
		var s string
		_ = json.Unmarshal([]byte(doc[start:end+1]), &s) // doc is valid
		doc = strings.TrimSpace(doc[end+1:])
		if strings.HasPrefix(doc, ":") {
			d.addKey(s, depth)
			continue
		}
		d.add(s, depth)
		if decoded, err := base64.StdEncoding.DecodeString(s); err == nil { // the JSON form of a byte slice
			d.add(string(decoded), depth)
		}
	}
	return true
}

// addMessagePack adds the strings in doc, and reports whether doc is one MessagePack value.
func (d *jobStrings) addMessagePack(doc string, depth int) bool {
	type container struct {
		left  int // the number of unread elements; a map has two per entry
		isMap bool
	}
	const maxNesting = 1000
	found := *d // d stays unchanged if doc turns out to be in another format
	stack := []container{{left: 1}}
	for len(stack) > 0 {
		top := &stack[len(stack)-1]
		if top.left == 0 {
			stack = stack[:len(stack)-1]
			continue
		}
		isKey := top.isMap && top.left%2 == 0
		top.left--

		kind, n, rest := readPackedHeader(doc)
		if kind == packedInvalid || len(stack) > maxNesting {
			return false
		}
		doc = rest
		switch {
		case kind == packedArray:
			stack = append(stack, container{left: n})
			continue
		case kind == packedMap:
			stack = append(stack, container{left: 2 * n, isMap: true})
			continue
		case kind == packedString && isKey:
			found.addKey(doc[:n], depth)
		case kind == packedString:
			found.add(doc[:n], depth)
		}
		doc = doc[n:]
	}
	if doc != "" {
		return false
	}
	*d = found
	return true
}

// A packedKind is a class of MessagePack values.
type packedKind int

const (
	packedInvalid packedKind = iota
	packedScalar
	packedString // also bytes and extensions
	packedArray
	packedMap
)

// packedFormats describes the format codes from 0xc0 to 0xdf. A code is followed by a length of width bytes. The size
// of the value is that length plus fixed.
var packedFormats = [32]struct {
	kind         packedKind
	width, fixed int
}{
	{packedScalar, 0, 0}, {packedInvalid, 0, 0}, {packedScalar, 0, 0}, {packedScalar, 0, 0}, // nil, unused, bool
	{packedString, 1, 0}, {packedString, 2, 0}, {packedString, 4, 0}, // bin
	{packedString, 1, 1}, {packedString, 2, 1}, {packedString, 4, 1}, // ext
	{packedScalar, 0, 4}, {packedScalar, 0, 8}, // float
	{packedScalar, 0, 1}, {packedScalar, 0, 2}, {packedScalar, 0, 4}, {packedScalar, 0, 8}, // uint
	{packedScalar, 0, 1}, {packedScalar, 0, 2}, {packedScalar, 0, 4}, {packedScalar, 0, 8}, // int
	{packedString, 0, 2}, {packedString, 0, 3}, {packedString, 0, 5}, // fixext 1, 2 and 4
	{packedString, 0, 9}, {packedString, 0, 17}, // fixext 8 and 16
	{packedString, 1, 0}, {packedString, 2, 0}, {packedString, 4, 0}, // str
	{packedArray, 2, 0}, {packedArray, 4, 0},
	{packedMap, 2, 0}, {packedMap, 4, 0},
}

// readPackedHeader reads the header of a MessagePack value. n is the number of its elements, entries or bytes, and is
// at most len(rest).
func readPackedHeader(doc string) (kind packedKind, n int, rest string) {
	if doc == "" {
		return packedInvalid, 0, ""
	}
	code, rest := doc[0], doc[1:]
	var size int64
	switch {
	case code < 0x80 || code >= 0xe0:
		kind = packedScalar
	case code < 0x90:
		kind, size = packedMap, int64(code-0x80)
	case code < 0xa0:
		kind, size = packedArray, int64(code-0x90)
	case code < 0xc0:
		kind, size = packedString, int64(code-0xa0)
	default:
		format := packedFormats[code-0xc0]
		if format.width > len(rest) {
			return packedInvalid, 0, ""
		}
		for i := range format.width {
			size = size<<8 | int64(rest[i])
		}
		kind = format.kind
		size += int64(format.fixed)
		rest = rest[format.width:]
	}
	if size > int64(len(rest)) {
		return packedInvalid, 0, ""
	}
	return kind, int(size), rest
}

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

// byteDump matches the forms in which package fmt prints three or more bytes as numbers.
var byteDump = regexp.MustCompile(strings.Join([]string{
	`\[\d{1,3}(?: \d{1,3}){2,}\b`,                             // %v
	`0[xX][[:xdigit:]]{1,2}(?:,? 0[xX][[:xdigit:]]{1,2}){2,}`, // %#v
	`\b[[:xdigit:]]{2}(?: [[:xdigit:]]{2}){2,}\b`,             // % x
	`[[:xdigit:]]{6,}`,                                        // %x
}, "|"))

// hideDumps masks the bytes of sources that are printed as numbers.
func (v messageView) hideDumps(sources ...string) {
	for _, at := range byteDump.FindAllStringIndex(v.text, -1) {
		start, end := at[0], at[1]
		base := 16
		if v.text[start] == '[' {
			base = 10
			start++
		}
		head, tail := decodeDump(v.text[start:end], base)
		for _, source := range sources {
			if !v.spend(2 * len(source)) {
				return
			}
			if strings.Contains(source, head) || strings.Contains(source, tail) {
				v.hide(start, end)
				break
			}
		}
	}
}

// decodeDump returns the first and the last bytes of a match of byteDump. Either may be wrong, because adjacent text
// may look like digits, and the last number may be truncated.
func decodeDump(dump string, base int) (head, tail string) {
	var fromStart, fromEnd []byte
	if strings.Contains(dump, " ") {
		for start, end := range wordsOf(dump) {
			n, _ := strconv.ParseUint(strings.TrimPrefix(strings.ToLower(dump[start:end]), "0x"), base, 8)
			fromStart = append(fromStart, byte(n))
		}
		fromEnd = fromStart
	} else {
		odd := len(dump) % 2
		fromStart, _ = hex.DecodeString(dump[:len(dump)-odd])
		fromEnd, _ = hex.DecodeString(dump[odd:])
	}
	size := min(max(len(fromStart)-1, minFragment), probeSize)
	return string(fromStart[:size]), string(fromEnd[len(fromEnd)-size:])
}

// hideUncommon masks all words but the common ones.
func (v messageView) hideUncommon() {
	for start, end := range wordsOf(v.text) {
		if !isCommon(v.text[start:end]) {
			v.hide(start, end)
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
