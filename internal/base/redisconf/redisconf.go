// Package redisconf loads and rewrites files in the syntax of redis.conf. It follows include directives, and knows which
// directives Reside ignores or rejects. Its callers apply the others: the server, for resp.Options.ConfigFile, and the
// reside command.
package redisconf

import (
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/residedb/reside/internal/base/splitargs"
)

// A Directive is a parsed line.
type Directive struct {
	Name string // in lower case; empty for a comment or a blank line
	Args []string
}

// SplitLines splits text after each LF, CRLF or CR. Several CRs before an LF count as one line ending.
func SplitLines(text string) (lines []string) {
	for text != "" {
		i := strings.IndexAny(text, "\r\n")
		if i < 0 {
			return append(lines, text)
		}
		rest := strings.TrimLeft(text[i:], "\r")
		end := len(text) - len(rest)
		if strings.HasPrefix(rest, "\n") {
			lines = append(lines, text[:end+1])
			text = rest[1:]
			continue
		}
		lines = append(lines, text[:i+1])
		for range end - i - 1 {
			lines = append(lines, "\r")
		}
		text = rest
	}
	return lines
}

// Parse parses one line. It reports false if a directive has unbalanced quotes or contains a NUL byte.
func Parse(line string) (d Directive, ok bool) {
	line = strings.TrimSpace(line)
	if line == "" || line[0] == '#' {
		return d, true
	}
	words, ok := splitargs.Words(line)
	if !ok || len(words) == 0 || strings.ContainsRune(line, 0) {
		return d, false
	}
	return Directive{Name: strings.ToLower(words[0]), Args: words[1:]}, true
}

// Quote returns s in a form that Parse reads as one argument. It adds quotes only if they are needed.
func Quote(s string) string {
	special := func(r rune) bool { return r <= ' ' || r > '~' || strings.ContainsRune(`"'\`, r) }
	if s != "" && !strings.ContainsFunc(s, special) {
		return s
	}
	quoted := []byte{'"'}
	for _, c := range []byte(s) {
		if c != ' ' && special(rune(c)) {
			quoted = fmt.Appendf(quoted, `\x%02x`, c)
		} else {
			quoted = append(quoted, c)
		}
	}
	return string(quoted) + `"`
}

// A Setting is a directive to write.
type Setting struct {
	Name  string
	Value string // the arguments, already quoted
	// Lines, if not nil, holds complete directives to write instead of Name and Value. It may be empty.
	Lines []string
}

// A Rewriter changes directives in a file and preserves all other lines.
type Rewriter struct {
	// Name returns the name of the Setting that would replace a directive. It resolves aliases.
	Name func(Directive) string
	// AtFirst puts a setting in place of the first of the lines that it replaces. The default is the last.
	AtFirst bool
}

// Rewrite applies settings to the lines of a configuration file, as returned by SplitLines, and returns the new
// text of the file. Each setting replaces all directives of its name. If no such directive follows the last include
// directive, the setting is appended to the file, so that an included file cannot override it. New lines end in
// CRLF if the first line does, and in LF otherwise.
func (r Rewriter) Rewrite(lines []string, settings []Setting) string {
	lines = slices.Clone(lines)
	eol := "\n"
	if len(lines) > 0 && strings.HasSuffix(lines[0], "\r\n") {
		eol = "\r\n"
	}
	if n := len(lines); n > 0 && !strings.ContainsAny(lines[n-1], "\r\n") {
		lines[n-1] += eol
	}
	index := map[string]int{}
	includes := false
	for i, line := range lines {
		d, _ := Parse(line)
		name := r.Name(d)
		if slices.ContainsFunc(settings, func(s Setting) bool { return s.Name == name }) {
			lines[i] = ""
			if _, seen := index[name]; !seen || !r.AtFirst {
				index[name] = i
			}
		} else if d.Name == "include" {
			clear(index)
			includes = true
		}
	}
	for _, s := range settings {
		line := s.Name + " " + s.Value + eol
		if s.Name == "save" && includes { // save directives accumulate, so reset the included ones
			line = `save ""` + eol + line
		}
		if s.Lines != nil {
			line = strings.Join(append(slices.Clone(s.Lines), ""), eol)
		}
		if i, ok := index[s.Name]; ok {
			lines[i] = line
		} else {
			lines = append(lines, line)
		}
	}
	return strings.Join(lines, "")
}

// SafeName returns the name of a directive for an error message. It cuts the name after the first character that no
// directive has, because the rest may be a secret, as in "requirepass=secret".
func SafeName(name string) string {
	if rest := strings.TrimLeft(name, "abcdefghijklmnopqrstuvwxyz0123456789-_."); len(rest) > 1 {
		_, size := utf8.DecodeRuneInString(rest)
		return name[:len(name)-len(rest)+size] + "..."
	}
	return name
}
