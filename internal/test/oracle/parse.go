package oracle

import (
	"fmt"
	"os"
	"strings"

	"github.com/residedb/reside/internal/base/splitargs"
)

// File is a parsed script.
type File struct {
	Path  string
	Lines []string
	Cases []Case
}

// Case is a part of a script that starts on an empty server.
type Case struct {
	Name  string
	Steps []Step
}

// Step is one command line of a script and its expected reply.
type Step struct {
	Line      int // zero-based
	Conn      string
	Send      []string // command and arguments; nil to only read a reply
	Text      string
	Blocks    bool // a later step reads the reply
	Unordered bool // the order of elements does not matter
	Regex     bool
	Want2     string
	Want3     string // equals Want2 if the script has no RESP3 line
	next      int    // index of the line after the expected replies
}

// Parse reads a script.
func Parse(path string) (*File, error) {
	b, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	f := &File{Path: path, Lines: strings.Split(strings.TrimSuffix(string(b), "\n"), "\n")}
	for i := 0; i < len(f.Lines); {
		line := f.Lines[i]
		switch {
		case strings.HasPrefix(line, "==="):
			f.Cases = append(f.Cases, Case{Name: strings.TrimSpace(line[3:])})
			i++
		case line == "" || line[0] == '#':
			i++
		case line[0] == '>' || line[0] == '@':
			if len(f.Cases) == 0 {
				return nil, fmt.Errorf("%s:%d: command before the first \"===\" line", path, i+1)
			}
			s, err := f.step(i)
			if err != nil {
				return nil, err
			}
			c := &f.Cases[len(f.Cases)-1]
			c.Steps = append(c.Steps, s)
			i = s.next
		default:
			return nil, fmt.Errorf("%s:%d: line %q is not a command, a case name or a comment", path, i+1, line)
		}
	}
	return f, nil
}

// step parses the command on line i of the script, together with the expected replies that follow it.
func (f *File) step(i int) (Step, error) {
	step := Step{Line: i, Conn: "1"}
	mark, text, _ := strings.Cut(f.Lines[i], " ")
	if mark[0] == '@' {
		step.Conn, mark = mark[1:len(mark)-1], mark[len(mark)-1:]
		step.Blocks = mark == ">"
	}
	step.Unordered = mark == ">~" || mark == "~"
	step.Regex = mark == ">?" || mark == "?"
	step.Text = text
	if mark != "<" {
		var ok bool
		step.Send, ok = splitargs.Words(text)
		if !ok || len(step.Send) == 0 {
			return step, fmt.Errorf("%s:%d: unbalanced quotes or no command", f.Path, i+1)
		}
	}
	step.next = i + 1
	if step.Blocks {
		return step, nil
	}
	step.Want2 = f.want(step.next)
	if step.Want2 != "" {
		step.next++
	}
	step.Want3 = step.Want2
	if w := f.want(step.next); strings.HasPrefix(w, "3 ") {
		step.Want3 = w[2:]
		step.next++
	}
	return step, nil
}

// want returns the expected reply on line i, or "" if that line is not a reply.
func (f *File) want(i int) string {
	if i >= len(f.Lines) || f.Lines[i] == "" {
		return ""
	}
	line := f.Lines[i]
	isDirective := strings.ContainsRune("@=", rune(line[0])) && !strings.HasPrefix(line, "=txt")
	isCommand := line[0] == '>' && !strings.HasPrefix(line, ">[")
	isComment := line[0] == '#' && !strings.HasPrefix(line, "#t") && !strings.HasPrefix(line, "#f")
	if isDirective || isCommand || isComment {
		return ""
	}
	return f.Lines[i]
}
