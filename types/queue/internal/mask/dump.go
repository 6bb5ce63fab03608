package mask

import (
	"encoding/base64"
	"encoding/hex"
	"regexp"
	"strconv"
	"strings"
)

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

var base64Text = regexp.MustCompile(`[A-Za-z0-9+/]{4,}=*`)

// hideBase64 masks the bytes of sources that are printed as package json prints a byte slice.
func (v messageView) hideBase64(sources ...string) {
	for _, at := range base64Text.FindAllStringIndex(v.text, -1) {
		start, end := at[0], at[1]
		if end-start < 2*probeSize && !strings.HasSuffix(v.text[:start], `"`) { // probably a word
			continue
		}
		whole := min(end-start, 2*probeSize) / 4 * 4
		head, err := base64.StdEncoding.DecodeString(v.text[start : start+whole])
		for _, source := range sources {
			if err == nil && v.spend(len(source)) && strings.Contains(source, string(head)) {
				v.hide(start, end)
			}
		}
	}
}
