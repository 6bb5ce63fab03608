// Package conf parses a redis.conf and the flags of redis-server, and rewrites lines of such a file. It does not
// interpret the directives.
package conf

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"

	"github.com/residedb/reside/internal/base/redisconf"
	"github.com/residedb/reside/internal/cli/console"
	"github.com/residedb/reside/internal/cli/file"
)

// Line is one directive with its arguments.
type Line struct {
	Location string // file and line number, or the command line
	File     string // empty for the command line
	Name     string // in lower case
	Args     []string
}

// Value returns the arguments joined by spaces, as CONFIG SET takes them.
func (l Line) Value() string { return strings.Join(l.Args, " ") }

// Invalid returns a usage error that rejects the configuration line l for the given reason. The error omits the
// line's value, which may be a secret.
func (l Line) Invalid(why any) error {
	return console.Usagef("%s: %s: %v", l.Location, redisconf.SafeName(l.Name), why)
}

// Config holds the directives from a configuration file and the command line.
type Config struct {
	File  string // the file's absolute path; empty if there is none
	Dir   string // the value of the dir directive; empty if there is none
	Lines []Line // in order, excluding include and dir

	main      string   // the name of the file, as given
	invalid   []error  // one for each line that Read rejects
	including []string // the files that are being read
}

// InMainFile reports whether l is in c.File, as opposed to an included file or the command line.
func (c *Config) InMainFile(l Line) bool { return l.File != "" && l.File == c.main }

// Path resolves a relative path against Dir, which is the working directory of redis-server.
func (c *Config) Path(name string) string {
	if name == "" || filepath.IsAbs(name) {
		return name
	}
	return filepath.Join(c.Dir, name)
}

// maxDepth limits the nesting of include directives. It ends a cycle in which a file has several names.
const maxDepth = 16

// Read parses the arguments of redis-server: an optional file name or "-", followed by flags of the form "--name
// arg ...". If only some lines are invalid, it returns the others, with an error that names each invalid one.
func Read(args []string, stdin io.Reader) (c *Config, err error) {
	c = new(Config)
	if len(args) > 0 && (args[0] == "-" || !strings.HasPrefix(args[0], "-")) {
		if !file.IsPipe(args[0]) {
			c.File, err = filepath.Abs(args[0])
		}
		c.main, c.including = args[0], []string{filepath.Clean(args[0])}
		if err := cmp.Or(err, c.read(args[0], stdin, 0)); err != nil {
			return nil, err
		}
		args, c.including = args[1:], nil
	}
	lines, err := flags(args)
	if err != nil {
		return nil, err
	}
	for _, l := range lines {
		c.add(l, 0)
	}
	return c, errors.Join(c.invalid...)
}

// flags converts command-line flags, such as "--port 7000", to configuration directives. As in Redis, the word
// after a flag is taken as the flag's argument even if it begins with "--". The exception is --save, which is valid
// without an argument, so a following "--" word starts a new flag.
func flags(args []string) (lines []Line, err error) {
	wanting := false
	for _, arg := range args {
		name, isFlag := strings.CutPrefix(arg, "--")
		if len(lines) > 0 && (wanting || !isFlag) {
			last := &lines[len(lines)-1]
			last.Args, wanting = append(last.Args, arg), false
			continue
		}
		l, ok := parse(name) // "--port 7000" may be one argument
		if before, value, has := strings.Cut(name, "="); has && !strings.Contains(before, " ") {
			l, ok = Line{Name: strings.ToLower(before), Args: []string{value}}, true
		}
		if !isFlag || !ok || l.Name == "" {
			return nil, console.UsageError("serve takes one file and then flags with two dashes, as in: redis.conf --port 7000")
		}
		l.Location = "the command line"
		lines, wanting = append(lines, l), len(l.Args) == 0 && l.Name != "save"
	}
	return lines, nil
}

// parse parses one line of a configuration file. l.Name is empty for a comment or a blank line. ok is false if the
// line is malformed.
func parse(text string) (l Line, ok bool) {
	d, ok := redisconf.Parse(text)
	return Line{Name: d.Name, Args: d.Args}, ok
}

// readLines returns the lines of a file with their line endings.
func readLines(name string, stdin io.Reader) ([]string, error) {
	text, err := file.ReadText(name, stdin)
	return redisconf.SplitLines(string(text)), err
}

// read adds the lines of the named file to c. It returns an error only if the file cannot be read as text.
func (c *Config) read(name string, stdin io.Reader, depth int) error {
	lines, err := readLines(name, stdin)
	if err != nil {
		return err
	}
	for i, text := range lines {
		l, ok := parse(text)
		switch l.File, l.Location = name, fmt.Sprintf("%s:%d", name, i+1); {
		case ok:
			c.add(l, depth)
		case strings.ContainsRune(text, 0):
			return console.Usagef("%s: not a text file", l.Location)
		default:
			c.invalid = append(c.invalid, console.Usagef("%s: unbalanced quotes", l.Location))
		}
	}
	return nil
}

func (c *Config) add(l Line, depth int) {
	var why error
	switch {
	case l.Name == "":
	case l.Name != "dir" && l.Name != "include":
		c.Lines = append(c.Lines, l)
	case len(l.Args) != 1 || l.Args[0] == "" || l.Args[0] == "-":
		why = errors.New("requires exactly one path")
	case l.Name == "dir":
		c.Dir = c.Path(l.Args[0])
	default:
		why = c.include(l.Args[0], depth+1)
	}
	if why != nil {
		c.invalid = append(c.invalid, l.Invalid(why))
	}
}

// include reads the files that an include directive names. pattern may be a glob pattern, which need not match any
// file.
func (c *Config) include(pattern string, depth int) (err error) {
	names := []string{c.Path(pattern)}
	if strings.ContainsAny(pattern, "*?[") {
		names, err = filepath.Glob(names[0])
	}
	for _, name := range names {
		if depth > maxDepth || slices.Contains(c.including, name) {
			return errors.New("include cycle, or includes nested too deeply")
		}
		c.including = append(c.including, name)
		err = errors.Join(err, c.read(name, nil, depth))
		c.including = c.including[:len(c.including)-1]
	}
	return err
}
