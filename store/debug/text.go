package debug

import (
	"bytes"
	"fmt"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"
)

// clipped is a copy of the start of a byte string.
type clipped struct {
	head []byte
	size int // of the whole string
}

// clip copies up to limit bytes of b.
func clip(b []byte, limit int) clipped { return clipped{bytes.Clone(b[:min(len(b), limit)]), len(b)} }

func (c clipped) omitted() int { return c.size - len(c.head) }

// whole returns the bytes of c, without a final UTF-8 sequence that clipping has cut short.
func (c clipped) whole() []byte {
	for i := len(c.head) - 1; c.omitted() > 0 && i >= max(len(c.head)-utf8.UTFMax+1, 0); i-- {
		if utf8.RuneStart(c.head[i]) && !utf8.FullRune(c.head[i:]) {
			return c.head[:i]
		}
	}
	return c.head
}

// line returns c as text on one line.
func (c clipped) line() text {
	b := c.whole()
	return text{Spans: spans(b, false), Omitted: int64(c.size - len(b))}
}

// text is untrusted text in which every character is visible. The template escapes it for HTML.
type text struct {
	Spans   []span
	Omitted int64 // bytes that follow but are not shown
}

// String returns the shown part of t as plain text.
func (t text) String() string {
	var b strings.Builder
	for _, s := range t.Spans {
		b.WriteString(s.Text)
	}
	return b.String()
}

// A span is either literal text, or escape sequences such as \x00, which the page highlights so that they cannot be
// confused with the same characters in the data.
type span struct {
	Text    string
	Escaped bool
	Masked  bool // Text is a placeholder for the values that differ among several texts
}

// maxText is the number of bytes that are shown of a name, an argument or an error message.
const maxText = 512

func lineOf(s string) text { return clipped{[]byte(s[:min(len(s), maxText)]), len(s)}.line() }

// spans splits b into literal text and escape sequences. It escapes invalid UTF-8 and all characters that are
// invisible or that affect their neighbors, such as bidirectional controls, except for newlines if multiline is set.
func spans(b []byte, multiline bool) (all []span) {
	var run []byte
	escaped := false
	for len(b) > 0 {
		r, n := utf8.DecodeRune(b)
		invalid := r == utf8.RuneError && n == 1
		printable := isVisible(r) || (multiline && r == '\n')
		escape := invalid || !printable
		if escape != escaped && len(run) > 0 {
			all = append(all, span{Text: string(run), Escaped: escaped})
			run = run[:0]
		}
		escaped = escape
		switch {
		case invalid:
			run = fmt.Appendf(run, `\x%02x`, b[0])
		case escape:
			run = append(run, strings.Trim(strconv.QuoteRuneToASCII(r), "'")...)
		default:
			run = append(run, b[:n]...)
		}
		b = b[n:]
	}
	if len(run) > 0 {
		all = append(all, span{Text: string(run), Escaped: escaped})
	}
	return all
}

func isVisible(r rune) bool {
	return unicode.IsPrint(r) &&
		(r < utf8.RuneSelf || !unicode.In(r, unicode.Other_Default_Ignorable_Code_Point, unicode.Variation_Selector))
}

// formatCount returns n with thousands separators.
func formatCount(n int64) string {
	s := strconv.FormatInt(n, 10)
	for i := len(s) - 3; i > 0 && s[i-1] != '-'; i -= 3 {
		s = s[:i] + "," + s[i:]
	}
	return s
}

// formatShort returns a non-negative number with about three significant digits and no trailing zeros.
func formatShort(x float64) string {
	if x >= 99.95 {
		return strconv.FormatFloat(x, 'f', 0, 64)
	}
	if x < 0.01 {
		return "0"
	}
	return strconv.FormatFloat(x, 'g', 3, 64)
}

// formatScaled divides x by base until it is smaller, and appends the corresponding unit.
func formatScaled(x, base float64, units ...string) string {
	for ; x >= base && len(units) > 1; units = units[1:] {
		x /= base
	}
	return formatShort(x) + units[0]
}

func formatRate(x float64) string { return formatScaled(x, 1000, "", "k", "M", "G") }

func formatBytes(n int64) string {
	return formatScaled(float64(n), 1024, " B", " KiB", " MiB", " GiB", " TiB")
}

func formatPercent(x float64) string { return formatShort(x) + "%" }

// formatRatio returns the share of hits in all lookups, or a dash if there were none.
func formatRatio(hits, misses int64) string {
	if hits+misses == 0 {
		return "–"
	}
	return formatPercent(100 * float64(hits) / float64(hits+misses))
}

func formatDuration(d time.Duration) string {
	const day = 24 * time.Hour
	switch {
	case d < time.Minute:
		return formatScaled(float64(max(d, 0)), 1000, " ns", " µs", " ms", " s")
	case d < time.Hour:
		return fmt.Sprintf("%d min %d s", d/time.Minute, d%time.Minute/time.Second)
	case d < day:
		return fmt.Sprintf("%d h %d min", d/time.Hour, d%time.Hour/time.Minute)
	}
	return fmt.Sprintf("%d d %d h", d/day, d%day/time.Hour)
}

// formatTTL returns the time from now to deadline, both in Unix milliseconds, or "" if the deadline is 0.
func formatTTL(deadline, now int64) string {
	const century = 100 * 365 * 24 * 3600 * 1000 // a Duration overflows at 292 years
	switch {
	case deadline == 0:
		return ""
	case deadline-now > century:
		return "over 100 years"
	}
	return formatDuration(time.Duration(deadline-now) * time.Millisecond)
}

func formatClock(t time.Time) string { return t.UTC().Format("Jan 2 15:04:05") }
