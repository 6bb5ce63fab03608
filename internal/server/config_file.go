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

	"github.com/residedb/reside/internal/base/redisconf"
	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/arg"
	"github.com/residedb/reside/internal/command/reply"
	"github.com/residedb/reside/internal/vfs"
)

// configLine is a line of a configuration file.
type configLine struct {
	text  string
	name  string // canonical parameter name; "" for a comment
	words []string
}

// readConfig reads a file in the syntax of redis.conf. A missing file is treated as empty.
func readConfig(path string) (lines []configLine, err error) {
	b, err := os.ReadFile(path)
	if path == "" || errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if slices.Contains(b, 0) {
		return nil, fmt.Errorf("%s is not UTF-8 text; was it saved as UTF-16?", path)
	}
	for i, text := range redisconf.SplitLines(string(b)) {
		d, ok := redisconf.Parse(text)
		l := configLine{text: strings.TrimRight(text, "\r\n"), name: paramName(d), words: d.Args}
		if !ok || len(d.Args) == 0 && d.Name != "" {
			l.name = ""
			const why = "invalid directive: missing value or unbalanced quotes"
			err = errors.Join(err, fmt.Errorf("%s:%d: %s", path, i+1, why))
		}
		lines = append(lines, l)
	}
	return lines, err
}

// paramName returns the name of a directive, with aliases resolved.
func paramName(d redisconf.Directive) string {
	if p := findParam(d.Name); p != nil {
		return p.canonicalName()
	}
	return d.Name
}

// Primary returns the address of the primary that a server with these options replicates at startup, or "" if there
// is none.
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

// loadConfig reads and applies Options.ConfigFile, if it is set.
func (s *Server) loadConfig() error {
	lines, err := readConfig(s.opt.ConfigFile)
	if err != nil || s.opt.ConfigFile == "" {
		return err
	}
	inherited, access := newFileACL(s.opt.ACL).Users, newFileACL(s.opt.ACL)
	s.unconfigured, s.rewrite = s.draft(), func() error { return s.rewriteFile(inherited) }
	d, rules := s.draft(), ""
	for i, l := range lines {
		value := strings.Join(l.words, " ")
		if l.name == "save" { // save directives accumulate
			rules = orElse(value == "", "", rules+" "+value)
			value = rules
		}
		isAccess, why := access.load(l)
		if !isAccess {
			why = d.load(l.name, value)
		}
		if why != nil {
			err = errors.Join(err, fmt.Errorf("%s:%d: %s: %w", s.opt.ConfigFile, i+1, redisconf.SafeName(l.name), why))
		}
	}
	if err != nil {
		return err
	}
	access.AllChannels = d.settings.allChannels
	s.opt.ACL = &access.ACL // for startAccess
	return s.applyConfig(d, false)
}

func (d *draft) load(name, value string) error {
	switch p := findParam(name); {
	case name == "" || name == "replicaof":
		return nil
	case p == nil || !p.mutable(d) && p.get(d) != value:
		return errors.New("unknown or read-only parameter")
	case p.mutable(d):
		return p.set(d, value)
	}
	return nil
}

// configRewrite implements CONFIG REWRITE.
func (c *conn) configRewrite(command.NoArgs) (r reply.None, err error) {
	s := c.srv.config
	if s.rewrite == nil {
		return r, arg.Errf("The server is running without a config file")
	}
	c.sock.HandOver()
	s.fileMu.Lock()
	defer s.fileMu.Unlock()
	if err := s.rewrite(); err != nil {
		return r, arg.Errf("Rewriting config file: %v", err)
	}
	return r, nil
}

// rewriteFile rewrites Options.ConfigFile. inherited holds the users that the options define.
func (s *Server) rewriteFile(inherited map[string]string) error {
	lines, err := readConfig(s.opt.ConfigFile)
	if err != nil {
		return err
	}
	return vfs.ReplaceManagedFile(s.opt.ConfigFile, func(w io.Writer) error {
		_, err := io.WriteString(w, s.rewritten(lines, s.UserSetting(inherited)))
		return err
	})
}

// rewritten returns the new text of the configuration file for CONFIG REWRITE, given its present lines. It updates
// the directives to the current values and preserves comments. It adds a line for each parameter whose value
// differs from the one that the server would have without the file.
func (s *Server) rewritten(lines []configLine, users redisconf.Setting) string {
	d, listed := s.draft(), map[string]bool{}
	var texts []string
	for _, l := range lines {
		texts, listed[l.name] = append(texts, l.text+"\n"), true
	}
	var settings []redisconf.Setting
	for _, p := range params {
		if p.aliasOf != "" {
			continue
		}
		role := p.name == "replicaof"
		changed := p.get(d) != p.get(s.unconfigured) || role && p.get(d)+s.opt.ReplicaOf != ""
		if changed || listed[p.name] && (p.mutable(d) || role) {
			settings = append(settings, redisconf.Setting{Name: p.name, Value: fileValue(&p, d)})
		}
	}
	return redisconf.Rewriter{Name: paramName, AtFirst: true}.Rewrite(texts, append(settings, users))
}

// fileValue returns the value of parameter p in the configuration d, formatted for the configuration file.
func fileValue(p *param, d *draft) string {
	v := p.get(d)
	switch {
	case p.name == "replicaof":
		return cmp.Or(v, "no one")
	case v != "" && IsMultiArg(p.name) && !strings.ContainsAny(v, `"'\`+"\x00\r\n"):
		return v
	}
	return redisconf.Quote(v)
}

// IsMultiArg reports whether the named parameter may have several arguments in a configuration file.
func IsMultiArg(name string) bool {
	return slices.Contains([]string{
		"bind", "client-output-buffer-limit", "latency-tracking-info-percentiles", "oom-score-adj-values", "replicaof",
		"save", "shutdown-on-sigint", "shutdown-on-sigterm",
	}, name)
}

// Settable maps each name that SetParam accepts to the canonical name of its parameter.
func Settable() map[string]string {
	all := map[string]string{}
	for _, p := range params {
		if p.set != nil || p.init != nil {
			all[p.name] = p.canonicalName()
		}
	}
	return all
}

// SetParam sets a parameter at startup. Unlike CONFIG SET, it can set some immutable parameters, and it does not
// notify the Process. The name must be a key of Settable.
func (s *Server) SetParam(name, value string) error {
	s.configMu.Lock()
	defer s.configMu.Unlock()
	d, p := s.draft(), findParam(name)
	if err := orElse(p.set != nil, p.set, p.init)(d, value); err != nil {
		return err
	}
	return s.applyConfig(d, false)
}

// Params returns the current values of all mutable parameters, formatted for the configuration file.
func (s *Server) Params() map[string]string {
	all, d := map[string]string{}, s.draft()
	for _, p := range params {
		if p.aliasOf == "" && p.mutable(d) || p.name == "replicaof" {
			all[p.name] = fileValue(&p, d)
		}
	}
	return all
}

// SetRewriter makes CONFIG REWRITE call rewrite, for a program that has read the configuration file at path itself.
// Calls of rewrite are serialized. SetRewriter must be called after Start and before the server is used.
func (s *Server) SetRewriter(path string, rewrite func() error) {
	s.opt.ConfigFile, s.rewrite = path, rewrite
}
