package server

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/residedb/reside/internal/base/redisconf"
	"github.com/residedb/reside/internal/base/textfile"
	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/persist/durable"
)

// This file detects the conflicts between an embedding program's options and its configuration and ACL files.
//
// A file may contradict an option only because a client has changed the setting and saved it. CONFIG REWRITE and ACL
// SAVE then add an override comment, which has a digest of the option's value. A restart with the same options finds
// the comment and uses the file. Once the option changes, as when a password is rotated, the start fails.

const overridePrefix = "# overrides "

// overrideComment returns the line by which a file overrides the given value of a setting.
func overrideComment(setting, value string) string {
	sum := sha256.Sum256([]byte(value))
	return fmt.Sprintf("%s%s %x", overridePrefix, setting, sum[:8])
}

// readOverrides returns the override comments in the named files. It skips a file that it cannot read.
func readOverrides(paths ...string) (comments []string) {
	for _, path := range paths {
		text, _ := textfile.ReadFile(path)
		for line := range strings.Lines(string(text)) {
			if strings.HasPrefix(line, overridePrefix) {
				comments = append(comments, strings.TrimSpace(line))
			}
		}
	}
	return comments
}

// optionNames maps parameters to the options that set them. It lacks replicaof, because the role that Sentinel has
// saved must prevail: anything else could result in two primaries.
var optionNames = map[string]string{
	"requirepass":                "Options.Password",
	"maxclients":                 "Options.MaxClients",
	"timeout":                    "Options.Timeout",
	"client-query-buffer-limit":  "Options.MaxQuery",
	"proto-max-bulk-len":         "Options.MaxBulk",
	"reply-size-limit":           "Options.MaxReply",
	"client-state-limit":         "Options.MaxClientState",
	"client-output-buffer-limit": "Options.OutputHard, OutputSoft or OutputTime",
	"acl-pubsub-default":         "ACL.AllChannels",
	"protected-mode":             "Options.Unprotected",
	"redis-version":              "Options.RedisVersion",
	"masteruser":                 "Options.PrimaryUser",
	"masterauth":                 "Options.PrimaryPassword",
	"tls-replication":            "Options.PrimaryTLS",
	"maxmemory":                  "the store's MaxMemory",
	"maxmemory-policy":           "the store's Eviction",
	"no-evict-keys":              "the store's NoEvict",
	"script-memory-limit":        "the store's MaxScriptMemory",
	"appendfsync":                "the store's Sync",
}

// changedOptions returns an override comment, by parameter, for each value in options that is not the default and that
// differs in d.
func changedOptions(options, d *draft) map[string]string {
	value := func(name string, of *draft) string {
		if name == "client-output-buffer-limit" { // the other classes have no options
			return fmt.Sprint(of.settings.output[normalClass])
		}
		return findParam(name).get(of)
	}
	defaults := &draft{settings: *new(Options).settings()}
	comments := map[string]string{}
	for name := range optionNames {
		if v := value(name, options); v != value(name, defaults) && v != value(name, d) {
			comments[name] = overrideComment(name, v)
		}
	}
	return comments
}

// checkConflicts returns an error if f, the result of the configuration file, contradicts the options.
func (f *fileConfig) checkConflicts(options *fileConfig, path string) error {
	overrides := readOverrides(path)
	var errs []error
	conflict := func(directive, option string) {
		errs = append(errs, fmt.Errorf("%s: %s contradicts %s: remove one of the two", path, directive, option))
	}

	changed := changedOptions(options.draft, f.draft)
	for _, name := range slices.Sorted(maps.Keys(changed)) {
		if !slices.Contains(overrides, changed[name]) {
			conflict(name, optionNames[name])
		}
	}
	for _, name := range slices.Sorted(maps.Keys(options.acl.Users)) {
		rules := options.acl.Users[name]
		if f.acl.Users[name] != rules && !slices.Contains(overrides, overrideComment("user "+name, rules)) {
			conflict("user "+name, "ACL.Users")
		}
	}
	for _, name := range slices.Sorted(maps.Keys(f.acl.Users)) {
		// CONFIG REWRITE has copied such a user from the options, which no longer have it.
		_, isOption := options.acl.Users[name]
		overridesUser := func(comment string) bool { return strings.HasPrefix(comment, overridePrefix+"user "+name+" ") }
		if !isOption && slices.ContainsFunc(overrides, overridesUser) {
			errs = append(errs, fmt.Errorf("%s: user %s is no longer in ACL.Users: remove its line, or to keep the user, "+
				"its comment that begins with %q", path, name, overridePrefix))
		}
	}
	if before := options.draft.persistence; before.policy == durable.Always && before.logOn && !f.draft.persistence.logOn {
		conflict("appendonly", optionNames["appendfsync"])
	}
	if options.acl.File != "" && !sameFile(options.acl.File, f.acl.File) {
		conflict("aclfile", "ACL.File")
	}
	if dir := f.draft.persistence.dir; dir != "" && f.source.Dir != "" && !sameFile(dir, f.source.Dir) {
		conflict("dir", "the store's directory")
	}
	if errs != nil {
		return errors.Join(errs...)
	}

	// Not even an override comment may open a server whose program has set a password.
	required, err := RequiresAuth(f.acl, f.draft.settings.password)
	if err == nil && !required && options.draft.settings.password != "" && f.draft.settings.password == "" {
		return fmt.Errorf("%s: requirepass is empty, although Options.Password is set: remove that line", path)
	}
	return f.acl.checkDefaultUser(commandTable(), f.draft.settings.password, overrides)
}

func sameFile(a, b string) bool {
	x, errX := os.Stat(a)
	y, errY := os.Stat(b)
	return errX == nil && errY == nil && os.SameFile(x, y)
}

// CheckDefaultUser returns an error if the users of a, which may be nil, leave the default user open by accident, or
// define it so that password has no effect.
func (a *ACL) CheckDefaultUser(password string) error {
	if a == nil {
		return nil
	}
	return a.checkDefaultUser(commandTable(), password, nil)
}

// checkDefaultUser implements CheckDefaultUser. overrides holds the override comments of the configuration file.
func (a *ACL) checkDefaultUser(t *command.Table, password string, overrides []string) error {
	users, err := newUsers(t, *a, password)
	if err != nil {
		return err
	}
	rules := users.Default().Rules()
	source := orElse(a.File != "", a.File, "ACL.Users or Options.ConfigFile")

	switch {
	case password == "":
		// With a password, the default user is open only if a says so.
		withPassword, _ := newUsers(t, *a, "unused")
		accidental := rules.Open() && !withPassword.Default().Rules().Open()
		if accidental && len(users.All()) > 1 {
			return fmt.Errorf(`%s defines users, but a client that does not log in could do anything: define the user `+
				`default as "off", or as "on nopass ~* &* +@all" if that is intended`, source)
		}
	case rules.Open():
		return fmt.Errorf("Options.Password (requirepass) is set, but %s defines the user default with nopass: "+
			"remove that definition", source)
	case ignoresPassword(users, password):
		if !slices.Contains(append(readOverrides(a.File), overrides...), overrideComment("password", password)) {
			return fmt.Errorf("Options.Password (requirepass) would have no effect, because %s defines the user default "+
				"as disabled or with another password: remove one of the two", source)
		}
	}
	return nil
}

// passwordOverrides returns the override comments that a file with the current users needs, so that the server can
// start with any of the passwords. It returns an error if that start would have to fail.
func (s *Server) passwordOverrides(passwords ...string) (comments []string, err error) {
	if !s.embedded {
		return nil, nil
	}
	hasPassword := s.opt.Password != "" || s.settings.Load().password != ""
	if hasPassword && s.users.Default().Rules().Open() {
		return nil, errors.New("the user default needs no password, although Options.Password (requirepass) is set")
	}
	for _, password := range slices.Compact(passwords) {
		if ignoresPassword(&s.users, password) {
			comments = append(comments, overrideComment("password", password))
		}
	}
	return comments, nil
}

// overrideComments returns the comments that the configuration file needs if it is rewritten with the given user
// directives.
func (s *Server) overrideComments(options *fileConfig, users []string) ([]string, error) {
	if !s.embedded {
		return nil, nil
	}
	d := s.draft()
	comments, err := s.passwordOverrides(d.settings.password)
	if err != nil {
		return nil, err
	}
	comments = slices.AppendSeq(comments, maps.Values(changedOptions(options.draft, d)))
	for name, rules := range options.acl.Users {
		if definesUser(users, name) {
			comments = append(comments, overrideComment("user "+name, rules))
		}
	}
	slices.Sort(comments)
	return comments, nil
}

// definesUser reports whether one of the user directives is for the named user.
func definesUser(directives []string, name string) bool {
	return slices.ContainsFunc(directives, func(line string) bool {
		d, _ := redisconf.Parse(line)
		return d.Args[0] == name
	})
}

// permitsAddress reports whether l, a directive bind, port or unixsocketperm, allows a listener at addr.
func permitsAddress(l redisconf.Line, addr net.Addr) bool {
	switch l.Name {
	case "port":
		return l.Value() != "0" || portOf(addr) == 0
	case "unixsocketperm":
		perm, _ := strconv.ParseUint(l.Value(), 8, 9)
		if addr.Network() != "unix" || perm == 0 {
			return true
		}
		info, err := os.Stat(addr.String())
		return err == nil && info.Mode().Perm()&^fs.FileMode(perm) == 0
	}
	ip, remote := remoteIP(addr)
	return !remote || slices.ContainsFunc(l.Args, func(host string) bool {
		host = strings.TrimPrefix(host, "-")
		bound, _ := netip.ParseAddr(host)
		return host == "*" || host == "::*" || bound.IsUnspecified() || bound == ip
	})
}
