package redisconf

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/residedb/reside/internal/base/splitargs"
)

// Line is a directive and its origin.
type Line struct {
	Directive
	Location string // file and line number, or the command line
	File     string // empty for the command line
}

// Value returns the arguments joined by spaces, as CONFIG SET takes them.
func (l Line) Value() string { return strings.Join(l.Args, " ") }

// LacksValue reports whether l has no argument although its directive needs one.
func (l Line) LacksValue() bool { return len(l.Args) == 0 && l.Name != "save" }

// A LineError rejects a line of a configuration.
type LineError struct{ Location, Reason string }

// Error returns the location and the reason.
func (e LineError) Error() string { return e.Location + ": " + e.Reason }

// Invalid returns a LineError that rejects the configuration line l for the given reason. The error omits the
// line's value, which may be a secret.
func (l Line) Invalid(why any) error {
	return LineError{l.Location, fmt.Sprintf("%s: %v", SafeName(l.Name), why)}
}

// Config holds the directives from a configuration file and the command line.
type Config struct {
	// ReadFile returns the text of a file.
	ReadFile func(name string) ([]byte, error)
	// Name returns the canonical name of a directive.
	Name func(Directive) string

	Dir     string              // the value of the dir directive; empty if there is none
	Lines   []Line              // in order, excluding include, dir and the known modules
	Ignored map[string][]string // the directives that have no effect, by reason

	main      string   // the name of the file, as given
	invalid   []error  // one for each line that cannot be added
	including []string // the files that are being read
}

// InMainFile reports whether l is in the main file, as opposed to an included file or the command line.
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

// Load adds the lines of the main file, and of the files that it includes. It returns an error only if the main file
// cannot be read as text. Apply reports invalid lines.
func (c *Config) Load(name string) error {
	c.main = name
	return c.read(name)
}

// read adds the lines of the named file to c. It returns an error only if the file cannot be read as text.
func (c *Config) read(name string) error {
	text, err := c.ReadFile(name)
	if err != nil {
		return err
	}
	c.including = append(c.including, filepath.Clean(name))
	defer func() { c.including = c.including[:len(c.including)-1] }()
	for i, text := range SplitLines(string(text)) {
		d, ok := Parse(text)
		l := (Line{Directive: d, File: name, Location: fmt.Sprintf("%s:%d", name, i+1)})
		switch {
		case ok:
			c.Add(l)
		case strings.ContainsRune(text, 0): // the other lines of a binary file would only add errors
			return LineError{l.Location, "unexpected NUL byte; the file must be text, such as UTF-8"}
		default:
			c.invalid = append(c.invalid, LineError{l.Location, "unbalanced quotes"})
		}
	}
	return nil
}

// Add adds a line, or the lines of the files that it includes.
func (c *Config) Add(l Line) {
	l.Name = c.Name(l.Directive)
	if len(l.Args) == 1 && IsMultiArg(l.Name) { // Redis splits such an argument again, and removes its quotes
		if words, ok := splitargs.Words(l.Args[0]); ok && len(words) > 0 {
			l.Args = words
		}
	}
	var why error
	switch {
	case l.Name == "":
	case l.Name == "loadmodule" && len(l.Args) > 0:
		why = c.loadModule(l)
	case l.Name != "dir" && l.Name != "include":
		c.Lines = append(c.Lines, l)
	case len(l.Args) != 1 || l.Args[0] == "" || l.Args[0] == "-":
		why = errors.New("requires exactly one path")
	case l.Name == "dir":
		c.Dir = c.Path(l.Args[0])
	default:
		why = c.include(l.Args[0])
	}
	if why != nil {
		c.invalid = append(c.invalid, l.Invalid(why))
	}
}

// escapeGlob returns a pattern for filepath.Glob that matches only path. It uses character classes, because a
// backslash is no escape on Windows.
func escapeGlob(path string) string {
	if filepath.Separator != '\\' {
		path = strings.ReplaceAll(path, `\`, `\\`)
	}
	return strings.NewReplacer("*", "[*]", "?", "[?]", "[", "[[]").Replace(path)
}

// include reads the files that an include directive names. pattern may be a glob pattern, which need not match any
// file.
func (c *Config) include(pattern string) (err error) {
	names := []string{c.Path(pattern)}
	if strings.ContainsAny(pattern, "*?[") {
		literal := Config{Dir: escapeGlob(c.Dir)}
		names, err = filepath.Glob(literal.Path(pattern))
	}
	for _, name := range names {
		if len(c.including) > maxDepth || slices.Contains(c.including, name) {
			return errors.New("include cycle, or includes nested too deeply")
		}
		err = errors.Join(err, c.read(name))
	}
	return err
}

// Apply calls apply, in order, for the lines whose meaning depends on the caller. It handles the directives that Reside
// rejects or ignores itself. An ignored directive is still passed to apply, for CONFIG GET, but cannot fail: other
// versions of Redis and Valkey allow other values. The error names every invalid line.
func (c *Config) Apply(apply func(Line) error) error {
	errs := slices.Clone(c.invalid)
	final := map[string]int{}
	for i, l := range c.Lines {
		final[l.Name] = i
	}
	for i, l := range c.Lines {
		why := c.applyLine(l, apply)
		overridden := i != final[l.Name] && l.Name != "loadmodule"
		if why != nil && (!overridden || !errors.As(why, new(UnsupportedError))) {
			errs = append(errs, l.Invalid(why))
		}
	}
	return errors.Join(errs...)
}

func (c *Config) applyLine(l Line, apply func(Line) error) error {
	if limit, ok := limits[l.Name]; ok {
		if !strings.EqualFold(l.Value(), limit.only) {
			return UnsupportedError(limit.why)
		}
		return nil
	}
	err := apply(l)
	if why := IgnoreReason(l.Name); why != "" {
		c.Ignore(l.Name, why)
		return nil
	}
	return err
}

// Ignore records that a directive has no effect, for the given reason.
func (c *Config) Ignore(directive, reason string) {
	if c.Ignored == nil {
		c.Ignored = map[string][]string{}
	}
	if !slices.Contains(c.Ignored[reason], directive) {
		c.Ignored[reason] = append(c.Ignored[reason], directive)
	}
}
