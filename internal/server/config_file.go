package server

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"slices"
	"strings"

	"github.com/residedb/reside/internal/base/splitargs"
	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/arg"
	"github.com/residedb/reside/internal/command/reply"
	"github.com/residedb/reside/internal/vfs"
)

// configLine is a line of a configuration file.
type configLine struct {
	text  string
	name  string // of its parameter, by the newest name; "" for a comment
	words []string
}

// readConfig reads a file in the syntax of redis.conf. One that is not there is empty.
func readConfig(path string) (lines []configLine, err error) {
	b, err := os.ReadFile(path)
	if path == "" || errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if slices.Contains(b, 0) {
		return nil, fmt.Errorf("%s is no text in UTF-8; was it saved as UTF-16?", path)
	}
	for text := range strings.Lines(strings.TrimPrefix(string(b), "\ufeff")) {
		l := configLine{text: strings.TrimRight(text, "\r\n")}
		if text = strings.TrimSpace(text); text != "" && text[0] != '#' {
			words, ok := splitargs.Words(text)
			if !ok || len(words) < 2 {
				return nil, fmt.Errorf("%s:%d: it is not a name and a value, or its quotes do not close", path, len(lines)+1)
			}
			l.name, l.words = strings.ToLower(words[0]), words[1:]
			if p := findParam(l.name); p != nil {
				l.name = cmp.Or(p.of, p.name)
			}
		}
		lines = append(lines, l)
	}
	return lines, err
}

// Primary is the address of the server that one with these options follows at its start, "" for none.
func (o *Options) Primary() (address string, err error) {
	lines, err := readConfig(o.ConfigFile)
	if err == nil && o.Cluster != nil {
		return o.primaryInCluster()
	}
	address = o.ReplicaOf
	for i, l := range lines {
		if l.name != "replicaof" {
			continue
		}
		if address, err = (primaryArgs{[]byte(l.words[0]), []byte(strings.Join(l.words[1:], " "))}).address(); err != nil {
			return "", fmt.Errorf("%s:%d: replicaof needs a host and a port", o.ConfigFile, i+1)
		}
	}
	return address, err
}

// loadConfig puts what the file says into force.
func (s *Server) loadConfig() error {
	lines, err := readConfig(s.opt.ConfigFile)
	if err != nil || s.opt.ConfigFile == "" {
		return err
	}
	s.unconfigured, s.rewrite = s.draft(), s.rewriteFile
	d, rules := s.draft(), ""
	for i, l := range lines {
		value := strings.Join(l.words, " ")
		if l.name == "save" { // its lines add up
			rules = orElse(value == "", "", rules+" "+value)
			value = rules
		}
		if err := d.load(l.name, value); err != nil {
			return fmt.Errorf("%s:%d: %s: %w", s.opt.ConfigFile, i+1, l.name, err)
		}
	}
	return s.enforce(d, false)
}

func (d *draft) load(name, value string) error {
	switch p := findParam(name); {
	case name == "" || name == "replicaof":
		return nil
	case p == nil || p.set == nil && p.get(d) != value:
		return errors.New("it is not among the parameters that CONFIG SET changes")
	case p.set != nil:
		return p.set(d, value)
	}
	return nil
}

// configRewrite is CONFIG REWRITE.
func (c *conn) configRewrite(command.NoArgs) (r reply.None, err error) {
	s := c.srv.config
	if s.rewrite == nil {
		return r, arg.Errf("The server is running without a config file")
	}
	c.line.HandOver()
	s.fileMu.Lock()
	defer s.fileMu.Unlock()
	if err := s.rewrite(); err != nil {
		return r, arg.Errf("Rewriting config file: %v", err)
	}
	return r, nil
}

func (s *Server) rewriteFile() error {
	lines, err := readConfig(s.opt.ConfigFile)
	if err != nil {
		return err
	}
	return vfs.ReplaceManagedFile(s.opt.ConfigFile, func(w io.Writer) error {
		_, err := io.WriteString(w, s.rewritten(lines))
		return err
	})
}

// rewritten is a file with the values of now, and with lines for all that are not what the options say. Comments
// stay.
func (s *Server) rewritten(lines []configLine) string {
	d, written := s.draft(), map[string]bool{}
	var text strings.Builder
	put := func(p *param) {
		if !written[p.name] {
			written[p.name] = true
			fmt.Fprintln(&text, p.name, fileValue(p, d))
		}
	}
	for _, l := range lines {
		if p := findParam(l.name); p != nil && (p.set != nil || p.name == "replicaof") {
			put(p)
		} else {
			fmt.Fprintln(&text, l.text)
		}
	}
	for _, p := range params {
		if p.of == "" && p.get(d) != p.get(s.unconfigured) || p.name == "replicaof" && p.get(d)+s.opt.ReplicaOf != "" {
			put(&p)
		}
	}
	return text.String()
}

// fileValue is a value as a file has it.
func fileValue(p *param, d *draft) string {
	v := p.get(d)
	odd := func(r rune) bool { return r <= ' ' || r > '~' || strings.ContainsRune(`"'\`, r) }
	switch {
	case p.name == "replicaof":
		return cmp.Or(v, "no one")
	case v != "" && (p.name == "save" || p.name == "client-output-buffer-limit" || !strings.ContainsFunc(v, odd)):
		return v
	}
	quoted := []byte{'"'}
	for _, c := range []byte(v) {
		quoted = fmt.Appendf(quoted, orElse(c != ' ' && odd(rune(c)), `\x%02x`, "%c"), c)
	}
	return string(quoted) + `"`
}
