package server

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"slices"
	"strings"

	"github.com/residedb/reside/internal/base/redisconf"
	"github.com/residedb/reside/internal/base/textfile"
)

// directiveAliases maps alternative names of directives to their usual names, in addition to those of parameters.
var directiveAliases = map[string]string{"slaveof": "replicaof", "primaryauth": "masterauth", "primaryuser": "masteruser"}

// DirectiveName returns the name of a directive, with aliases resolved.
func DirectiveName(d redisconf.Directive) string {
	if p := findParam(d.Name); p != nil {
		return p.canonicalName()
	}
	return cmp.Or(directiveAliases[d.Name], d.Name)
}

// readConfig reads Options.ConfigFile. A missing file is treated as empty.
func (o *Options) readConfig() (*redisconf.Config, error) {
	c := &redisconf.Config{ReadFile: textfile.ReadFile, Name: DirectiveName}
	if o.ConfigFile == "" {
		return c, nil
	}
	if err := c.Load(o.ConfigFile); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	c.Lines = slices.DeleteFunc(c.Lines, func(l redisconf.Line) bool { return o.Cluster != nil && l.Name == "cluster-enabled" })
	return c, nil
}

// Primary returns the address of the primary that a server with these options replicates at startup, or "" if there
// is none. It also checks the syntax of the configuration file.
func (o *Options) Primary() (address string, err error) {
	c, err := o.readConfig()
	if err != nil {
		return "", err
	}
	address = o.ReplicaOf
	err = c.Apply(func(l redisconf.Line) (err error) {
		if l.LacksValue() {
			return errors.New("missing value")
		}
		if l.Name == "replicaof" {
			address, err = parsePrimary(l.Value())
		}
		return err
	})
	if err == nil && o.Cluster != nil {
		return o.primaryInCluster()
	}
	return address, err
}

// parsePrimary returns the address in the value of a replicaof directive, or "" for none.
func parsePrimary(value string) (string, error) {
	host, port, _ := strings.Cut(cmp.Or(value, "no one"), " ")
	address, err := primaryArgs{[]byte(host), []byte(port)}.address()
	if err != nil {
		return "", errors.New("must be a host and a port, separated by a space")
	}
	return address, nil
}

// renames returns the renamed commands of the options and of the configuration file. New needs them before the rest of
// the file can be applied. It skips invalid lines, which Start reports.
func (o *Options) renames() map[string]string {
	a := *cmp.Or(o.ACL, new(ACL))
	if c, err := o.readConfig(); err == nil {
		for _, l := range c.Lines {
			if l.Name == "rename-command" {
				_ = addRename(&a, l.Args)
			}
		}
	}
	return a.RenamedCommands
}

// programDirectives lists the directives that reside serve implements, and that another program has its own settings for.
var programDirectives = strings.Fields(`unixsocket pidfile logfile supervised
	dbfilename appendfilename appenddirname debug-page debug-page-password debug-page-show debug-page-manage-queues`)

const programReason = "the program that embeds the server chooses its addresses, files and log"

// loadConfig reads and applies Options.ConfigFile, if it is set.
func (s *Server) loadConfig() error {
	c, err := s.opt.readConfig()
	if err != nil || s.opt.ConfigFile == "" {
		return err
	}
	options := s.newFileConfig(c)
	all := s.newFileConfig(c)
	inherited := s.newFileConfig(c)
	err = c.Apply(func(l redisconf.Line) error {
		if !c.InMainFile(l) {
			_ = inherited.apply(l) // the next call returns the same error
		}
		return all.apply(l)
	})
	if err != nil {
		return err
	}
	all.acl.AllChannels = all.draft.settings.allChannels
	if s.embedded {
		if err := all.checkConflicts(options, s.opt.ConfigFile); err != nil {
			return err
		}
		s.addressLines = all.addresses
	}
	if c.Dir != "" && all.draft.persistence.dir == "" {
		c.Ignore("dir", programReason)
	}
	for _, why := range slices.Sorted(maps.Keys(c.Ignored)) {
		s.eng.Log().Emit(why, slog.LevelWarn, "configuration directives are ignored",
			"directives", strings.Join(c.Ignored[why], ", "), "reason", why)
	}
	s.opt.ACL = &all.acl // for startAccess
	s.rewrite = func() error { return s.rewriteFile(options, inherited) }
	return s.applyConfig(all.draft, false)
}

// A fileConfig is the result of applying lines of Options.ConfigFile on top of the other options.
type fileConfig struct {
	source  *redisconf.Config
	draft   *draft
	acl     ACL
	users   UserLines
	primary string
	rules   string // the values of the save directives, which accumulate

	addresses map[string]redisconf.Line // see Server.addressLines
}

func (s *Server) newFileConfig(source *redisconf.Config) *fileConfig {
	f := &fileConfig{source: source, draft: s.draft(), acl: *cmp.Or(s.opt.ACL, new(ACL)), primary: s.opt.ReplicaOf}
	f.acl.Users = maps.Clone(f.acl.Users)
	f.addresses = map[string]redisconf.Line{}
	return f
}

func (f *fileConfig) apply(l redisconf.Line) (err error) {
	value := l.Value()
	serverTLS := f.draft.srv.opt.TLS
	switch {
	case l.Name == "bind" || l.Name == "port" || l.Name == "unixsocketperm":
		f.addresses[l.Name] = l
		f.source.Ignore(l.Name, programReason)
	case slices.Contains(programDirectives, l.Name):
		f.source.Ignore(l.Name, programReason)
	case l.Name == "tls-auth-clients" && serverTLS != nil:
		if strings.EqualFold(value, "yes") && !requiresCertificate(serverTLS) {
			err = redisconf.UnsupportedError("set ClientAuth and ClientCAs in Options.TLS")
		}
	case l.Name == "aof-load-truncated" && strings.EqualFold(value, "no"):
		err = redisconf.UnsupportedError("not supported in this file: the store has already been opened")
	case l.Name == "user":
		err = f.users.Add(&f.acl, l)
	case l.Name == "aclfile":
		f.acl.File = f.source.Path(value)
	case l.Name == "rename-command":
		err = AddRename(&f.acl, f.source, l)
	case l.Name == "replicaof":
		f.primary, err = parsePrimary(value)
	case l.Name == "save":
		f.rules = orElse(value == "", "", f.rules+" "+value)
		err = f.draft.load(l.Name, f.rules)
	default:
		err = f.draft.load(l.Name, value)
	}
	return err
}

// load sets a parameter at startup. One that the program has already fixed must not have another value.
func (d *draft) load(name, value string) error {
	switch p := findParam(name); {
	case p == nil:
		return errors.New("unknown directive")
	case p.mutable(d):
		return p.set(d, value)
	case strings.EqualFold(p.get(d), value):
		return nil
	case p.init != nil:
		return p.init(d, value)
	case p.needsProcess:
		return redisconf.UnsupportedError("not supported in this file: use Options.TLS")
	default:
		return redisconf.UnsupportedError(fmt.Sprintf("the program's options set it to %q: change them instead", p.get(d)))
	}
}
