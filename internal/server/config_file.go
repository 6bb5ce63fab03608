package server

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"strings"

	"github.com/residedb/reside/internal/acl"
	"github.com/residedb/reside/internal/base/redisconf"
	"github.com/residedb/reside/internal/base/textfile"
	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/arg"
	"github.com/residedb/reside/internal/command/reply"
	"github.com/residedb/reside/internal/persist/vfs"
)

// configRewrite implements CONFIG REWRITE.
func (c *conn) configRewrite(command.NoArgs) (r reply.None, err error) {
	s := c.srv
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

// rewriteFile rewrites Options.ConfigFile. options is the configuration that the server would have without the file,
// and inherited is the one that it would have with only the included files.
func (s *Server) rewriteFile(options, inherited *fileConfig) error {
	text, err := textfile.ReadFile(s.opt.ConfigFile)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	lines := redisconf.SplitLines(string(text))
	listed := map[string]bool{}
	for i, line := range lines {
		d, ok := redisconf.Parse(line)
		if !ok {
			return fmt.Errorf("%s:%d: unbalanced quotes, or a NUL byte", s.opt.ConfigFile, i+1)
		}
		lines[i] = strings.TrimRight(line, "\r\n") + "\n"
		listed[DirectiveName(d)] = true
	}
	lines = slices.DeleteFunc(lines, func(line string) bool { return strings.HasPrefix(line, overridePrefix) })

	users := s.UserSetting(inherited.acl.Users)
	_, stated := inherited.acl.Users[acl.DefaultName]
	stated = stated || s.aclFile() != "" || definesUser(users.Lines, acl.DefaultName)
	if u := s.users.Default(); !stated && u.Rules().Open() && len(s.users.All()) > 1 {
		// Beside other users, the next start accepts an open default user only if the file says so.
		users.Lines = append(users.Lines, u.String())
	}
	comments, err := s.overrideComments(options, users.Lines)
	if err != nil {
		return err
	}
	r := redisconf.Rewriter{Name: DirectiveName, AtFirst: true}
	rewritten := r.Rewrite(lines, append(s.fileSettings(listed, inherited), users))
	for _, comment := range comments {
		rewritten += comment + "\n"
	}
	return vfs.ReplaceManagedFile(s.opt.ConfigFile, func(w io.Writer) error {
		_, err := io.WriteString(w, rewritten)
		return err
	})
}

// fileSettings returns the current values of the parameters that are listed in the configuration file, or
// that differ from the inherited ones.
func (s *Server) fileSettings(listed map[string]bool, inherited *fileConfig) (settings []redisconf.Setting) {
	d := s.draft()
	for _, p := range params {
		role := p.name == "replicaof"
		if p.aliasOf != "" {
			continue
		}
		if !p.mutable(d) && !role {
			continue
		}
		differs := p.get(d) != p.get(inherited.draft)
		hasPrimary := role && p.get(d)+inherited.primary != ""
		if listed[p.name] || differs || hasPrimary {
			settings = append(settings, redisconf.Setting{Name: p.name, Value: fileValue(&p, d)})
		}
	}
	return settings
}

// fileValue returns the value of parameter p in the configuration d, formatted for the configuration file.
func fileValue(p *param, d *draft) string {
	v := p.get(d)
	switch {
	case p.name == "replicaof":
		return cmp.Or(v, "no one")
	case v != "" && redisconf.IsMultiArg(p.name) && !strings.ContainsAny(v, `"'\`+"\x00\r\n"):
		return v
	}
	return redisconf.Quote(v)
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
	d := s.draft()
	p := findParam(name)
	if err := orElse(p.set != nil, p.set, p.init)(d, value); err != nil {
		return err
	}
	return s.applyConfig(d, false)
}

// Params returns the current values of all mutable parameters, formatted for the configuration file.
func (s *Server) Params() map[string]string {
	all := map[string]string{}
	d := s.draft()
	for _, p := range params {
		settable := p.aliasOf == "" && p.mutable(d)
		if settable || p.name == "replicaof" {
			all[p.name] = fileValue(&p, d)
		}
	}
	return all
}

// SetRewriter makes CONFIG REWRITE call rewrite, for a program that has read the configuration file at path itself.
// Calls of rewrite are serialized. SetRewriter must be called after Start and before the server is used.
func (s *Server) SetRewriter(path string, rewrite func() error) {
	s.opt.ConfigFile = path
	s.rewrite = rewrite
}
