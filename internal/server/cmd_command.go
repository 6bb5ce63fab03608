package server

import (
	"slices"

	"github.com/residedb/reside/internal/base/glob"
	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/arg"
	"github.com/residedb/reside/internal/command/reply"
	"github.com/residedb/reside/internal/wire"
)

// A replyFunc is a reply in the form of a function that writes it.
type replyFunc func(*wire.Writer)

var funcCodec = reply.Codec[replyFunc]{Put: func(w *wire.Writer, f replyFunc) { f(w) }}

func commandInfo(name, since, summary string) command.Info {
	return command.Info{Name: name, Group: "server", Since: since, Flags: command.Loading | command.Stale, ACL: "connection", Summary: summary}
}

func commandDefs() []command.Command {
	return []command.Command{
		command.DefineSession(commandInfo("command", "2.8.13", "Describes all commands."), (*command.RestArgs).Walk,
			func(c *conn, _ command.RestArgs) (replyFunc, error) { return c.describeCommands(nil), nil }, &funcCodec),
		command.DefineSession(commandInfo("command|count", "2.8.13", "Counts the commands."), (*command.NoArgs).Walk,
			func(c *conn, _ command.NoArgs) (int64, error) { return int64(c.srv.table.TopLen()), nil }, &reply.Int),
		command.DefineSession(commandInfo("command|info", "2.8.13", "Describes some commands, or all."), (*namesArgs).walk,
			func(c *conn, a namesArgs) (replyFunc, error) { return c.describeCommands(a.names), nil }, &funcCodec),
		command.DefineSession(commandInfo("command|docs", "7.0.0", "Documents some commands, or all."), (*namesArgs).walk,
			func(c *conn, a namesArgs) (replyFunc, error) { return c.documentCommands(a.names), nil }, &funcCodec),
		command.DefineSession(commandInfo("command|list", "7.0.0", "Lists the names of the commands."), (*filterArgs).walk, (*conn).listCommands, &reply.Bulks),
		command.DefineSession(commandInfo("command|getkeys", "2.8.13", "Extracts the keys of a full command."), (*fullArgs).walk,
			func(c *conn, a fullArgs) (replyFunc, error) { return c.commandKeys(a.words, false) }, &funcCodec),
		command.DefineSession(commandInfo("command|getkeysandflags", "7.0.0", "Extracts the keys of a full command and how each is used."), (*fullArgs).walk,
			func(c *conn, a fullArgs) (replyFunc, error) { return c.commandKeys(a.words, true) }, &funcCodec),
		command.DefineSession(commandInfo("command|help", "5.0.0", "Lists the subcommands."), (*command.NoArgs).Walk, commandHelp, &reply.Lines),
	}
}

// namesArgs holds command names. An empty list means all commands.
type namesArgs struct {
	has   bool
	names [][]byte
}

func (a *namesArgs) walk(w *arg.Walker) {
	if w.Maybe(&a.has) {
		w.List("command-name", &a.names)
	}
}

// fullArgs holds a complete command with its arguments.
type fullArgs struct{ words [][]byte }

func (a *fullArgs) walk(w *arg.Walker) { w.List("command", &a.words) }

// describeCommands returns the COMMAND INFO reply for the named commands, or for all if names is empty. An unknown
// name yields a null.
func (c *conn) describeCommands(names [][]byte) replyFunc {
	return func(w *wire.Writer) {
		if len(names) == 0 {
			all := c.srv.table.Top()
			w.Array(len(all))
			for _, n := range all {
				putCommand(w, n)
			}
			return
		}
		w.Array(len(names))
		for _, name := range names {
			if n := c.srv.table.Find(lower(name)); c.srv.table.Enabled(n) {
				putCommand(w, n)
			} else {
				w.Null()
			}
		}
	}
}

// usualFlags is a capacity for lists of flag names. A slice of constant capacity stays on the stack.
const usualFlags = 16

func putCommand(w *wire.Writer, n *command.Named) {
	m := n.Meta()
	first, last, step, _ := n.KeyRange()
	w.Array(10)
	w.BulkString(m.Name)
	w.Int(int64(n.Spec.Arity))
	putWords(w, n.AppendShownFlags(make([]string, 0, usualFlags)), "")
	w.Int(int64(first))
	w.Int(int64(last))
	w.Int(int64(step))
	putWords(w, n.Categories, "@")
	tips := m.Tips()
	w.Set(len(tips))
	for _, tip := range tips {
		w.BulkString(tip)
	}
	w.Set(len(n.Spec.Keys))
	for i := range n.Spec.Keys {
		putKeySpec(w, &n.Spec.Keys[i])
	}
	subs := n.Subcommands()
	w.Array(len(subs))
	for _, sub := range subs {
		putCommand(w, sub)
	}
}

func putWords(w *wire.Writer, words []string, before string) {
	w.Set(len(words))
	for _, word := range words {
		w.SimpleString(before + word)
	}
}

func putKeySpec(w *wire.Writer, k *arg.KeySpec) {
	w.Map(3)
	w.BulkString("flags")
	putWords(w, k.Flags.AppendNames(make([]string, 0, usualFlags)), "")
	if k.Unknown {
		putSearch(w, "begin_search", "unknown")
		putSearch(w, "find_keys", "unknown")
		return
	}
	if k.Keyword != "" {
		putSearch(w, "begin_search", "keyword", "keyword", k.Keyword, "startfrom", k.Begin)
	} else {
		putSearch(w, "begin_search", "index", "index", k.Begin)
	}
	if k.Num {
		putSearch(w, "find_keys", "keynum", "keynumidx", 0, "firstkey", 1, "keystep", k.Step)
	} else {
		putSearch(w, "find_keys", "range", "lastkey", k.Last, "keystep", k.Step, "limit", k.Limit)
	}
}

// putSearch writes the begin_search or find_keys part of a key spec. spec alternates field names with int or string
// values.
func putSearch(w *wire.Writer, name, kind string, spec ...any) {
	w.BulkString(name)
	w.Map(2)
	w.BulkString("type")
	w.BulkString(kind)
	w.BulkString("spec")
	w.Map(len(spec) / 2)
	for i := 0; i < len(spec); i += 2 {
		w.BulkString(spec[i].(string))
		if word, ok := spec[i+1].(string); ok {
			w.BulkString(word)
		} else {
			w.Int(int64(spec[i+1].(int)))
		}
	}
}

// filterArgs holds the FILTERBY clause of COMMAND LIST.
type filterArgs struct {
	has                     bool
	module, category, match bool
	value                   []byte
}

func (a *filterArgs) walk(w *arg.Walker) {
	if !w.Maybe(&a.has) {
		return
	}
	if w.Describing() {
		a.describe(w)
		return
	}
	w.Token("FILTERBY")
	switch {
	case w.OptionN("MODULE", 1, &a.module):
		w.Bytes("module-name", &a.value)
	case w.OptionN("ACLCAT", 1, &a.category):
		w.Bytes("category", &a.value)
	case w.OptionN("PATTERN", 1, &a.match):
		w.Bytes("pattern", &a.value)
	case w.Decoding():
		w.Fail(arg.ErrSyntax)
	}
}

func (a *filterArgs) describe(w *arg.Walker) {
	w.Option("FILTERBY", &a.has)
	w.Begin("filterby", "oneof")
	w.Option("MODULE", &a.module)
	w.Bytes("module-name", &a.value)
	w.Option("ACLCAT", &a.category)
	w.Bytes("category", &a.value)
	w.Option("PATTERN", &a.match)
	w.As("pattern")
	w.Bytes("pattern", &a.value)
	w.End()
}

// fits reports whether n passes the filter. The parameter category is a.value in lower case.
func (a *filterArgs) fits(n *command.Named, category string) bool {
	switch {
	case a.module:
		return false
	case a.category:
		return slices.Contains(n.Categories, category)
	case a.match:
		return glob.MatchFold(a.value, []byte(n.Meta().Name))
	}
	return true
}

func (c *conn) listCommands(a filterArgs) ([][]byte, error) {
	names := [][]byte{}
	category := lower(a.value)
	for _, n := range c.srv.table.All() {
		if a.fits(n, category) && c.srv.table.Enabled(n) {
			names = append(names, []byte(n.Meta().Name))
		}
	}
	return names, nil
}

func commandHelp(*conn, command.NoArgs) ([]string, error) {
	return command.Help("COMMAND",
		"(no subcommand)", "    Return details about all Redis commands.",
		"COUNT", "    Return the total number of commands in this Redis server.",
		"LIST", "    Return a list of all commands in this Redis server.",
		"INFO [<command-name> ...]", "    Return details about multiple Redis commands.", "    If no command names are given, documentation details for all", "    commands are returned.",
		"DOCS [<command-name> ...]", "    Return documentation details about multiple Redis commands.", "    If no command names are given, documentation details for all", "    commands are returned.",
		"GETKEYS <full-command>", "    Return the keys from a full Redis command.",
		"GETKEYSANDFLAGS <full-command>", "    Return the keys and the access flags from a full Redis command."), nil
}
