package server

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"slices"

	"github.com/residedb/reside/internal/acl"
	"github.com/residedb/reside/internal/base/splitargs"
	"github.com/residedb/reside/internal/base/textfile"
	"github.com/residedb/reside/internal/persist/vfs"
)

// ACL configures the users of a server and the names of its commands. The fields are documented at the ACL type of
// package store/resp.
type ACL struct {
	Users           map[string]string
	File            string
	AllChannels     bool
	RenamedCommands map[string]string
}

// Format implements fmt.Formatter. It omits the users' rules and the new names of commands, which are secret.
func (a ACL) Format(f fmt.State, _ rune) {
	fmt.Fprintf(f, "{Users:%q File:%q AllChannels:%t RenamedCommands:%q}",
		slices.Sorted(maps.Keys(a.Users)), a.File, a.AllChannels, slices.Sorted(maps.Keys(a.RenamedCommands)))
}

// LogValue implements slog.LogValuer. It omits secrets as Format does.
func (a ACL) LogValue() slog.Value { return slog.StringValue(fmt.Sprint(a)) }

// CheckACL returns an error if a server cannot start with a, which may be nil. It reads a.File.
func CheckACL(a *ACL) error {
	if a == nil {
		return nil
	}
	return errors.Join(CheckRenames(a.RenamedCommands), a.addUsers(acl.NewRegistry(commandTable()), ""))
}

// CheckUser returns an error if the rules of a user directive are invalid. The error contains no password.
func CheckUser(name string, rules []string) error {
	return acl.NewRegistry(commandTable()).Define(name, rules...)
}

// CheckRenames returns an error if renames is not a valid value of ACL.RenamedCommands.
func CheckRenames(renames map[string]string) error {
	_, err := commandTable().Renamed(renames)
	return err
}

// addUsers creates the users of a.Users or a.File in g. password is the default user's password unless a defines
// that user.
func (a *ACL) addUsers(g *acl.Registry, password string) error {
	g.SetAllChannels(a.AllChannels)
	if a.File != "" && len(a.Users) > 0 {
		return errors.New("users are defined both in an ACL file and directly; use only one of the two")
	}
	if a.File != "" {
		return loadUsers(g, a.File, password)
	}
	var errs []error
	for _, name := range slices.Sorted(maps.Keys(a.Users)) {
		var err error
		switch rules, ok := splitargs.Words(a.Users[name]); {
		case !ok:
			err = errors.New("unbalanced quotes")
		case slices.Contains(rules, ">"): // probably an unset environment variable
			err = errors.New("empty password; use nopass if the user needs none")
		default:
			err = g.Define(name, rules...)
		}
		if err != nil {
			errs = append(errs, fmt.Errorf("user %q: %w", name, err))
		}
	}
	return errors.Join(errs...)
}

// loadUsers replaces the users in g with those of the ACL file at path.
func loadUsers(g *acl.Registry, path, password string) error {
	text, err := textfile.ReadFile(path)
	if err != nil {
		return fmt.Errorf("read ACL file: %w", err)
	}
	return g.Load(path, string(text), password)
}

// reloadUsers replaces the users with those of the ACL file.
func (s *Server) reloadUsers() error {
	password := s.settings.Load().password
	if s.embedded {
		// The program's password stays required in a file that does not define the default user.
		password = cmp.Or(password, s.opt.Password)
		if err := s.opt.ACL.checkDefaultUser(s.table, password, readOverrides(s.opt.ConfigFile)); err != nil {
			return err
		}
	}
	return loadUsers(&s.users, s.aclFile(), password)
}

// saveUsers writes the users to the ACL file.
func (s *Server) saveUsers() error {
	s.fileMu.Lock()
	defer s.fileMu.Unlock()
	text, err := s.users.File()
	if err != nil {
		return err
	}
	// The next start has the current password only if CONFIG REWRITE saves it.
	comments, err := s.passwordOverrides(s.firstPassword, s.settings.Load().password)
	if err != nil {
		return err
	}
	for _, comment := range comments {
		text += comment + "\n"
	}
	return vfs.ReplaceManagedFile(s.aclFile(), func(w io.Writer) error {
		_, err := io.WriteString(w, text)
		return err
	})
}

// initAccess creates the default user, and renames and removes commands. Invalid names are reported by Start.
func (s *Server) initAccess() {
	if renames := s.opt.renames(); len(renames) > 0 {
		if t, err := s.table.Renamed(renames); err == nil {
			s.table = t
		}
	}
	s.limitVersion()
	s.checkClientConfigs()
	s.users.Init(s.table)
	if s.opt.Password != "" {
		s.users.SetPassword(s.opt.Password)
	}
}

// startAccess creates the users of Options.ACL.
func (s *Server) startAccess() error {
	a := s.opt.ACL
	if a == nil {
		return nil
	}
	s.firstPassword = s.settings.Load().password
	return errors.Join(CheckRenames(a.RenamedCommands), a.addUsers(&s.users, s.firstPassword))
}

// aclFile returns the path of the ACL file, or "" if there is none.
func (s *Server) aclFile() string {
	if s.opt.ACL == nil {
		return ""
	}
	return s.opt.ACL.File
}
