package server

import (
	"crypto/rand"
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/residedb/reside/internal/acl"
	"github.com/residedb/reside/internal/base/redisconf"
)

// ErrDuplicateUser is the error for a second user directive with the same name in one file. It has Redis's text.
var ErrDuplicateUser = errors.New("Duplicate user found. A user can only be defined once in config files")

// AddUser applies the arguments of a user directive to a. It replaces a user of the same name.
func AddUser(a *ACL, args []string) error {
	if len(args) == 0 {
		return errors.New("missing user name")
	}
	if err := CheckUser(args[0], args[1:]); err != nil {
		return err
	}
	var rules []string
	for _, rule := range args[1:] {
		rules = append(rules, redisconf.Quote(rule))
	}
	if a.Users == nil {
		a.Users = map[string]string{}
	}
	a.Users[args[0]] = strings.Join(rules, " ")
	return nil
}

// AddRename applies the arguments of a rename-command directive to a. The error does not contain the new name.
func AddRename(a *ACL, args []string) error {
	if len(args) != 2 {
		return errors.New(`requires a command and its new name, or "" to disable it`)
	}
	name := strings.ToLower(args[0])
	if _, ok := a.RenamedCommands[name]; ok {
		return errors.New("the command has already been renamed or disabled")
	}
	next := map[string]string{name: args[1]}
	maps.Copy(next, a.RenamedCommands)
	if err := CheckRenames(next); err != nil {
		return err
	}
	a.RenamedCommands = next
	return nil
}

// newUsers returns the users that a server starts with, given a and the value of requirepass.
func newUsers(a ACL, password string) (*acl.Registry, error) {
	g := acl.NewRegistry(commandTable())
	g.SetPassword(password)
	return g, a.addUsers(g, password)
}

// RequiresAuth reports whether clients must authenticate to a server that starts with a and the given value of
// requirepass. It returns an error if the users are invalid, and reads a.File.
func RequiresAuth(a ACL, password string) (bool, error) {
	g, err := newUsers(a, password)
	return !g.Default().Rules().Open(), err
}

// OverridesPassword reports whether requirepass is set, but a defines the default user so that it has no effect.
func OverridesPassword(a ACL, password string) bool {
	g, err := newUsers(a, password)
	r := g.Default().Rules()
	return err == nil && password != "" && (r.NoPassword() || !r.Accepts([]byte(password)))
}

// UserSetting returns the user directives that CONFIG REWRITE must put into the configuration file. inherited holds
// the users that are defined elsewhere, as in ACL.Users. Such a user gets a directive only if it has changed. If it
// has been deleted, the directive disables it.
func (s *Server) UserSetting(inherited map[string]string) redisconf.Setting {
	users := redisconf.Setting{Name: "user", Lines: []string{}}
	if s.aclFile() != "" {
		return users
	}
	set := s.settings.Load()
	base, _ := newUsers(ACL{Users: inherited, AllChannels: set.allChannels}, set.password) // validated at startup
	// With a password that it does not have, Directives lists the default user too.
	unused := rand.Text()
	implied := base.Directives(unused)
	for _, line := range s.users.Directives(unused) {
		if !slices.Contains(implied, line) {
			users.Lines = append(users.Lines, line)
		}
	}
	for _, u := range base.All() {
		if s.users.Lookup(u.Name()) == nil {
			users.Lines = append(users.Lines, "user "+redisconf.Quote(u.Name())+" off")
		}
	}
	return users
}

// fileACL collects the access directives of Options.ConfigFile on top of Options.ACL.
type fileACL struct {
	ACL
	defined []string // names of the users in the file
}

func newFileACL(options *ACL) (f fileACL) {
	if options != nil {
		f.ACL = *options
		f.Users = maps.Clone(f.Users)
	}
	return f
}

// load applies l and reports true if it is an access directive.
func (f *fileACL) load(l configLine) (ok bool, err error) {
	switch l.name {
	case "user":
		if slices.Contains(f.defined, l.words[0]) {
			return true, ErrDuplicateUser
		}
		f.defined = append(f.defined, l.words[0])
		return true, AddUser(&f.ACL, l.words)
	case "aclfile":
		f.File = strings.Join(l.words, " ")
		return true, nil
	case "rename-command":
		return true, errors.New("not supported in this file: use Options.ACL.RenamedCommands")
	}
	return false, nil
}
