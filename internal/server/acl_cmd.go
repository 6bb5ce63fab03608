package server

import (
	"crypto/rand"
	"encoding/hex"
	"errors"
	"log/slog"
	"slices"
	"strings"

	"github.com/residedb/reside/internal/acl"
	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/arg"
	"github.com/residedb/reside/internal/command/reply"
	"github.com/residedb/reside/internal/wire"
)

func aclDefs() []command.Command {
	info := func(name string, flags command.Flags, summary string) command.Info {
		return command.Info{Name: "acl|" + name, Group: "server", Since: "6.0.0", Flags: connectionFlags | flags, Summary: summary}
	}
	// With WholeStore a transaction never restarts, so it cannot change a user twice.
	const admin, changes = command.Admin, command.Admin | command.WholeStore
	dryRun := info("dryrun", admin, "Checks whether a user may run a command, without running it.")
	help := info("help", 0, "Lists the subcommands.")
	dryRun.Since = "7.0.0"
	help.Flags = command.Loading | command.Stale
	none := (*command.NoArgs).Walk
	return []command.Command{
		command.DefineSession(command.Info{Name: "acl", Group: "server", Since: "6.0.0", Summary: "A container for commands about users."},
			(*command.ContainerArgs).Walk, onlyContainer, &reply.OK),
		command.DefineSession(info("cat", 0, "Lists the command categories, or the commands of one."), (*categoryArgs).walk, (*conn).aclCat, &stringList),
		command.DefineSession(info("deluser", changes, "Deletes users and closes their connections."), (*userListArgs).walk, (*conn).aclDelUser, &reply.Int),
		command.DefineSession(dryRun, (*dryRunArgs).walk, (*conn).aclDryRun, &funcCodec),
		command.DefineSession(info("genpass", 0, "Returns a random password."), (*genPassArgs).walk, aclGenPass, &reply.Bulk),
		command.DefineSession(info("getuser", admin, "Returns the rules of a user."), (*userArgs).walk, (*conn).aclGetUser, &userRules),
		command.DefineSession(info("list", admin, "Returns the rules of all users."), none,
			func(c *conn, _ command.NoArgs) ([]string, error) { return c.mapUsers((*acl.User).String), nil }, &stringList),
		command.DefineSession(info("load", changes, "Replaces the users with those of the ACL file."), none, (*conn).aclLoad, &reply.OK),
		command.DefineSession(info("log", admin, "Returns or clears the log of denied calls."), (*aclLogArgs).walk, (*conn).aclLog, &funcCodec),
		command.DefineSession(info("save", admin, "Writes the users to the ACL file."), none, (*conn).aclSave, &reply.OK),
		command.DefineSession(info("setuser", changes, "Creates or changes a user."), (*setUserArgs).walk, (*conn).aclSetUser, &reply.OK),
		command.DefineSession(info("users", admin, "Returns the names of all users."), none,
			func(c *conn, _ command.NoArgs) ([]string, error) { return c.mapUsers((*acl.User).Name), nil }, &stringList),
		command.DefineSession(info("whoami", 0, "Returns the name of the connection's user."), none,
			func(c *conn, _ command.NoArgs) ([]byte, error) { return append([]byte{}, c.user.Name()...), nil }, &reply.Bulk),
		command.DefineSession(help, none, aclHelp, &reply.Lines),
	}
}

var stringList = reply.Codec[[]string]{Put: putStrings}

// mapUsers returns the result of f for each user, in the order of their names.
func (c *conn) mapUsers(f func(*acl.User) string) (list []string) {
	for _, u := range c.srv.users.All() {
		list = append(list, f(u))
	}
	return list
}

type categoryArgs struct {
	has  bool
	name []byte
}

func (a *categoryArgs) walk(w *arg.Walker) {
	limitArgs(w, 1, "ACL", "CAT")
	if w.Maybe(&a.has) {
		w.Bytes("category", &a.name)
	}
}

func (c *conn) aclCat(a categoryArgs) (names []string, err error) {
	if !a.has {
		return command.AllCategories(), nil
	}
	commands, ok := acl.Category(c.srv.table, string(a.name))
	if !ok {
		return nil, arg.Errf("Unknown category '%s'", arg.CString(a.name, 128))
	}
	for _, cmd := range commands {
		if name := cmd.Meta().Name; c.srv.table.Find(name) != nil { // see Table.Subset
			names = append(names, name)
		}
	}
	return names, nil
}

type setUserArgs struct {
	name  []byte
	has   bool
	rules [][]byte
}

func (a *setUserArgs) walk(w *arg.Walker) {
	w.Bytes("username", &a.name)
	if w.Maybe(&a.has) {
		w.List("rule", &a.rules)
	}
}

func (c *conn) aclSetUser(a setUserArgs) (r reply.None, err error) {
	var bad *acl.RuleError
	switch err := c.srv.users.Set(string(a.name), wordsOf(a.rules)...); {
	case err == nil:
		return r, c.dropRevoked()
	case !errors.As(err, &bad):
		return r, arg.Errf("%v", err)
	case errors.Is(err, acl.ErrUnmatched):
		return r, arg.Errf("%v starting at '%s'.", bad.Err, bad.Rule)
	}
	return r, arg.Errf("Error in ACL SETUSER modifier '%s': %v", bad.Rule, bad.Err)
}

type userListArgs struct{ names [][]byte }

func (a *userListArgs) walk(w *arg.Walker) { w.List("username", &a.names) }

func (c *conn) aclDelUser(a userListArgs) (n int64, err error) {
	names := wordsOf(a.names)
	if slices.Contains(names, acl.DefaultName) {
		return 0, arg.Errf("The 'default' user cannot be removed")
	}
	for _, name := range names {
		if c.srv.users.Delete(name) {
			n++
		}
	}
	return n, c.dropRevoked()
}

type userArgs struct{ name []byte }

func (a *userArgs) walk(w *arg.Walker) { w.Bytes("username", &a.name) }

func (c *conn) aclGetUser(a userArgs) (r *acl.Rules, err error) {
	if u := c.srv.users.Lookup(string(a.name)); u != nil {
		r = u.Rules()
	}
	return r, nil
}

var userRules = reply.Codec[*acl.Rules]{Put: func(w *wire.Writer, r *acl.Rules) {
	if r == nil {
		w.Null()
		return
	}
	flags := r.Flags()
	selectors := r.Selectors()
	w.Map(6)
	w.BulkString("flags")
	w.Set(len(flags))
	for _, f := range flags {
		w.BulkString(f)
	}
	w.BulkString("passwords")
	putStrings(w, r.Hashes())
	putSelector(w, &selectors[0])
	w.BulkString("selectors")
	w.Array(len(selectors) - 1)
	for _, s := range selectors[1:] {
		w.Map(3)
		putSelector(w, &s)
	}
}}

// putSelector writes the three map entries that describe s.
func putSelector(w *wire.Writer, s *acl.Selector) {
	for _, text := range []string{"commands", s.Commands(), "keys", s.Keys(), "channels", s.Channels()} {
		w.BulkString(text)
	}
}

type dryRunArgs struct {
	user, name []byte
	has        bool
	args       [][]byte
}

func (a *dryRunArgs) walk(w *arg.Walker) {
	w.Bytes("username", &a.user)
	w.Bytes("command", &a.name)
	if w.Maybe(&a.has) {
		w.List("arg", &a.args)
	}
}

func (c *conn) aclDryRun(a dryRunArgs) (replyFunc, error) {
	u := c.srv.users.Lookup(string(a.user))
	argv := append([][]byte{a.name}, a.args...)
	cmd, _ := c.srv.table.FindCalled(argv)
	switch {
	case u == nil:
		return nil, arg.Errf("User '%s' not found", a.user)
	case cmd == nil:
		return nil, arg.Errf("Command '%s' not found", a.name)
	case !cmd.Spec.CheckArity(len(argv)):
		return nil, arg.ErrArity(cmd.Meta().Name)
	}
	if d := c.denial(u, cmd, argv); d.Reason != acl.Allowed {
		return func(w *wire.Writer) { w.BulkString(denialText(d, true)) }, nil
	}
	return okReply, nil
}

type genPassArgs struct {
	has  bool
	bits int64
}

func (a *genPassArgs) walk(w *arg.Walker) {
	limitArgs(w, 1, "ACL", "GENPASS")
	if w.Maybe(&a.has) {
		w.Int("bits", &a.bits)
	}
}

func aclGenPass(_ *conn, a genPassArgs) ([]byte, error) {
	const maxBits = 4096
	bits := orElse(a.has, a.bits, 256)
	if bits <= 0 || bits > maxBits {
		return nil, arg.Errf("ACL GENPASS argument must be the number of bits for the output password, a positive number up to %d", maxBits)
	}
	random := make([]byte, (bits+7)/8)
	_, _ = rand.Read(random)
	return hex.AppendEncode(nil, random)[:(bits+3)/4], nil
}

var errNoACLFile = arg.Errf("This Redis instance is not configured to use an ACL file. You may want to specify users via the ACL SETUSER " +
	"command and then issue a CONFIG REWRITE (assuming you have a Redis configuration file set) in order to store users in the Redis configuration.")

func (c *conn) aclLoad(command.NoArgs) (r reply.None, err error) {
	s := c.srv
	if s.aclFile() == "" {
		return r, errNoACLFile
	}
	c.sock.HandOver()
	if err := s.reloadUsers(); err != nil {
		return r, arg.Errf("%s. WARNING: ACL errors detected, no change to the previously active ACL rules was performed",
			strings.ReplaceAll(err.Error(), "\n", ". "))
	}
	return r, c.dropRevoked()
}

func (c *conn) aclSave(command.NoArgs) (r reply.None, err error) {
	if c.srv.aclFile() == "" {
		return r, errNoACLFile
	}
	c.sock.HandOver()
	if err := c.srv.saveUsers(); err != nil {
		c.srv.eng.Log().Emit("acl save", slog.LevelWarn, "ACL SAVE failed", "error", err)
		return r, arg.Errf("There was an error trying to save the ACLs: %v", err)
	}
	return r, nil
}

type aclLogArgs struct {
	has, reset bool
	count      int64
}

func (a *aclLogArgs) walk(w *arg.Walker) {
	limitArgs(w, 1, "ACL", "LOG")
	if !w.Maybe(&a.has) {
		return
	}
	w.Begin("operation", "oneof")
	defer w.End()
	if w.Decoding() {
		a.reset = w.At("RESET")
	}
	if !a.reset {
		w.Int("count", &a.count)
	}
	if a.reset || w.Describing() {
		w.Token("RESET")
	}
}

func (c *conn) aclLog(a aclLogArgs) (replyFunc, error) {
	if a.reset {
		c.srv.aclLog.Reset()
		return okReply, nil
	}
	entries := c.srv.aclLog.Newest(orElse(a.has, a.count, 10))
	now := c.srv.eng.WallMillis()
	return func(w *wire.Writer) {
		text := func(name, value string) {
			w.BulkString(name)
			w.BulkString(value)
		}
		number := func(name string, n int64) {
			w.BulkString(name)
			w.Int(n)
		}
		w.Array(len(entries))
		for _, e := range entries {
			w.Map(10)
			number("count", e.Count)
			text("reason", e.Reason.String())
			text("context", e.Context)
			text("object", e.Object)
			text("username", e.User)
			w.BulkString("age-seconds")
			w.Double(float64(now-e.Updated) / 1000)
			text("client-info", e.Client)
			number("entry-id", e.ID)
			number("timestamp-created", e.Created)
			number("timestamp-last-updated", e.Updated)
		}
	}, nil
}

func aclHelp(*conn, command.NoArgs) ([]string, error) {
	return command.Help("ACL",
		"CAT [<category>]", "    List the categories, or the commands in <category>.",
		"DELUSER <username> [<username> ...]", "    Delete users and close their connections.",
		"DRYRUN <username> <command> [<arg> ...]", "    Check whether the user may run the command, without running it.",
		"GETUSER <username>", "    Return the user's rules.",
		"GENPASS [<bits>]", "    Return a random password of <bits> bits (default: 256).",
		"LIST", "    Return all users in the format of the ACL file.",
		"LOAD", "    Replace the users with those of the ACL file.",
		"LOG [<count> | RESET]", "    Return or clear the log of denied calls.",
		"SAVE", "    Write the users to the ACL file.",
		"SETUSER <username> [<rule> ...]", "    Create a user, or apply rules to an existing one.",
		"USERS", "    List the names of all users.",
		"WHOAMI", "    Return the name of the connection's user."), nil
}
