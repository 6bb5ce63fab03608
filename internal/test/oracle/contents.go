package oracle

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// Contents returns a canonical text dump of a server's data, so that two servers can be compared. It has one line
// per key (database, name, type, expiration time and value) and one per function library. Scores are written in
// their shortest form, although Redis 7.0 replies with 17 digits. For servers before 7.0, every expiration time is
// shown as "some"; see WithoutTTLs.
func Contents(t testing.TB, c *Client) string {
	t.Helper()
	pipeline := func(commands ...[]string) []Value {
		replies, err := c.Pipeline(commands)
		if err != nil {
			t.Fatal(err)
		}
		return replies
	}
	ask := func(args ...string) Value { return pipeline(args)[0] }
	var listings [][]string
	for db := range 16 {
		listings = append(listings, []string{"SELECT", strconv.Itoa(db)}, []string{"KEYS", "*"})
	}
	var all []string
	keys := pipeline(listings...)
	for db := range 16 {
		for _, k := range keys[2*db+1].Elems {
			about := pipeline(listings[2*db], []string{"TYPE", k.Text}, []string{"PEXPIRETIME", k.Text})
			kind := about[1].Text
			at := about[2]
			if at.Kind == '-' {
				at = ask("PTTL", k.Text)
				if at.Text != "-1" {
					at.Text = "some"
				}
			}
			all = append(all, fmt.Sprintf("%d %q %s at %s: %s", db, k.Text, kind, at.Text, valueOf(ask, kind, k.Text)))
		}
	}
	ask("SELECT", "0")
	for _, l := range ask("FUNCTION", "LIST", "WITHCODE").Elems {
		all = append(all, fmt.Sprintf("library %q", l.Elems[7].Text))
	}
	slices.Sort(all)
	return strings.Join(all, "\n")
}

// WithoutTTLs removes expiration times and function libraries from the result of Contents, for comparison with a
// server before 7.0.
func WithoutTTLs(contents string) string {
	var lines []string
	for line := range strings.SplitSeq(contents, "\n") {
		if strings.HasPrefix(line, "library ") {
			continue
		}
		db, rest, _ := strings.Cut(line, " ")
		if key, err := strconv.QuotedPrefix(rest); err == nil {
			kind, rest, _ := strings.Cut(rest[len(key):], " at ")
			_, value, _ := strings.Cut(rest, ": ")
			line = db + " " + key + kind + " at any: " + value
		}
		lines = append(lines, line)
	}
	return strings.Join(lines, "\n")
}

// quoteText is strconv.Quote with a fast path for text that needs no escapes.
func quoteText(s string) string {
	for i := range len(s) {
		if c := s[i]; c < ' ' || c > '~' || c == '"' || c == '\\' {
			return strconv.Quote(s)
		}
	}
	return `"` + s + `"`
}

// valueOf returns the value of key as text. The elements of sets and hashes are sorted.
func valueOf(ask func(args ...string) Value, kind, key string) string {
	var v Value
	switch kind {
	case "string":
		return quoteText(ask("GET", key).Text)
	case "list":
		v = ask("LRANGE", key, "0", "-1")
	case "set":
		v = ask("SMEMBERS", key)
	case "zset":
		v = ask("ZRANGE", key, "0", "-1", "WITHSCORES")
	case "hash":
		v = ask("HGETALL", key)
	case "ReJSON-RL":
		return quoteText(ask("JSON.GET", key).Text)
	case "MBbloom--":
		return quoteText(ask("DUMP", key).Text)
	case "stream":
		all := []string{ask("XRANGE", key, "-", "+").String()}
		for _, g := range ask("XINFO", "GROUPS", key).Elems {
			name, last := g.Elems[1].Text, g.Elems[7].Text
			all = append(all, fmt.Sprintf("%q at %s: %s", name, last, ask("XPENDING", key, name)))
		}
		return strings.Join(all, " ")
	}
	return strings.Join(elements(kind, v), " ")
}

func elements(kind string, v Value) (all []string) {
	for i := 0; i < len(v.Elems); i++ {
		text := quoteText(v.Elems[i].Text)
		if kind == "zset" || kind == "hash" {
			i++
			text += "=" + quoteText(formatScore(kind, v.Elems[i].Text))
		}
		all = append(all, text)
	}
	if kind == "set" || kind == "hash" {
		slices.Sort(all)
	}
	return all
}

// formatScore returns text as the shortest equivalent number if kind is "zset", and unchanged otherwise.
func formatScore(kind, text string) string {
	if kind != "zset" {
		return text
	}
	if f, err := strconv.ParseFloat(text, 64); err == nil {
		return strconv.FormatFloat(f, 'g', -1, 64)
	}
	return text
}
