package server

import (
	"crypto/rand"
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/residedb/reside/internal/acl"
	"github.com/residedb/reside/internal/base/redisconf"
	"github.com/residedb/reside/internal/command"
)

// UserLines holds the valid user directives of a configuration.
type UserLines []redisconf.Line

// Add applies a user directive to a. A user may be defined once in each file and once on the command line, and the
// last definition counts. CONFIG REWRITE relies on that to change a user of an included file.
func (u *UserLines) Add(a *ACL, l redisconf.Line) error {
	sameUser := func(other redisconf.Line) bool { return other.File == l.File && other.Args[0] == l.Args[0] }
	if len(l.Args) > 0 && slices.ContainsFunc(*u, sameUser) {
		return errors.New("Duplicate user found. A user can only be defined once in config files") // Redis's text
	}
	err := AddUser(a, l.Args)
	if err == nil {
		*u = append(*u, l)
	}
	return err
}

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

// missingCommands lists the administrative commands of Redis and Valkey that Reside lacks.
var missingCommands = []string{"backup", "bless", "clusterscan", "commandlog", "himport", "hotkeys", "trimslots"}

// AddRename applies a rename-command directive of c to a. It ignores missingCommands.
// Any other unknown command is an error, as it is probably misspelled.
func AddRename(a *ACL, c *redisconf.Config, l redisconf.Line) error {
	err := addRename(a, l.Args)
	if err != nil && len(l.Args) == 2 && slices.Contains(missingCommands, strings.ToLower(l.Args[0])) {
		c.Ignore(l.Name+" "+l.Args[0], "Reside has no such command")
		return nil
	}
	return err
}

// addRename applies the arguments of a rename-command directive to a. The error does not contain the new name.
func addRename(a *ACL, args []string) error {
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
func newUsers(t *command.Table, a ACL, password string) (*acl.Registry, error) {
	g := acl.NewRegistry(t)
	g.SetPassword(password)
	return g, a.addUsers(g, password)
}

// RequiresAuth reports whether clients must authenticate to a server that starts with a and the given value of
// requirepass. It returns an error if the users are invalid, and reads a.File.
func RequiresAuth(a ACL, password string) (bool, error) {
	g, err := newUsers(commandTable(), a, password)
	return !g.Default().Rules().Open(), err
}

// OverridesPassword reports whether requirepass is set, but a defines the default user so that it has no effect.
func OverridesPassword(a ACL, password string) bool {
	g, err := newUsers(commandTable(), a, password)
	return err == nil && ignoresPassword(g, password)
}

// ignoresPassword reports whether password is set, but is not what admits a client as the default user.
func ignoresPassword(g *acl.Registry, password string) bool {
	if password == "" {
		return false
	}
	r := g.Default().Rules()
	return r.NoPassword() || !r.Accepts([]byte(password))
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
	base, _ := newUsers(commandTable(), ACL{Users: inherited, AllChannels: set.allChannels}, set.password) // validated at startup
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
