// Package conf reads the command line of redis-server, and rewrites the configuration file that it names.
package conf

import (
	"io"
	"path/filepath"
	"strings"

	"github.com/residedb/reside/internal/base/redisconf"
	"github.com/residedb/reside/internal/cli/console"
	"github.com/residedb/reside/internal/cli/file"
	"github.com/residedb/reside/internal/server"
)

// Config is the configuration that a command line describes.
type Config struct {
	redisconf.Config
	File string // the absolute path of the main file; empty if there is none, or if it is a pipe
}

// Read parses the arguments of redis-server: an optional file name or "-", followed by flags of the form "--name
// arg ...".
func Read(args []string, stdin io.Reader) (c *Config, err error) {
	c = new(Config)
	c.Name = server.DirectiveName
	c.ReadFile = func(name string) ([]byte, error) { return file.ReadText(name, stdin) }
	if len(args) > 0 && (args[0] == "-" || !strings.HasPrefix(args[0], "-")) {
		err = c.Load(args[0])
		if err == nil && !file.IsPipe(args[0]) {
			c.File, err = filepath.Abs(args[0])
		}
		if err != nil {
			return nil, err
		}
		args = args[1:]
	}
	lines, err := flags(args)
	for _, l := range lines {
		c.Add(l)
	}
	return c, err
}

// flags converts command-line flags, such as "--port 7000", to configuration directives. As in Redis, the word
// after a flag is taken as the flag's argument even if it begins with "--". The exception is --save, which is valid
// without an argument, so a following "--" word starts a new flag.
func flags(args []string) (lines []redisconf.Line, err error) {
	wanting := false
	for _, arg := range args {
		name, isFlag := strings.CutPrefix(arg, "--")
		if len(lines) > 0 && (wanting || !isFlag) {
			last := &lines[len(lines)-1]
			last.Args = append(last.Args, arg)
			wanting = false
			continue
		}
		d, ok := redisconf.Parse(name) // "--port 7000" may be one argument
		if before, value, has := strings.Cut(name, "="); has && !strings.Contains(before, " ") {
			d = redisconf.Directive{Name: strings.ToLower(before), Args: []string{value}}
			ok = true
		}
		if !isFlag || !ok || d.Name == "" {
			return nil, console.UsageError("serve takes one file and then flags with two dashes, as in: redis.conf --port 7000")
		}
		l := redisconf.Line{Directive: d, Location: "the command line"}
		lines = append(lines, l)
		wanting = l.LacksValue()
	}
	return lines, nil
}
