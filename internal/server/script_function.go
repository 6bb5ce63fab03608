package server

import (
	"bytes"
	"cmp"
	"errors"

	"github.com/residedb/reside/internal/base/glob"
	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/arg"
	"github.com/residedb/reside/internal/command/reply"
	"github.com/residedb/reside/internal/command/scripting"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/engine/runner"
	"github.com/residedb/reside/internal/lua"
	"github.com/residedb/reside/internal/persist/rdbfile"
)

func functionDefs() []command.Command {
	info := func(name string, flags command.Flags, summary string) command.Info {
		return command.Info{Name: "function|" + name, Group: "scripting", Since: "7.0.0", Flags: flags, Summary: summary}
	}
	writes := func(name string, flags command.Flags, summary string) command.Info {
		return withScope(command.ScopeNode, info(name, command.Write|command.NoScript|flags, summary))
	}
	reads := func(name, summary string) command.Info {
		return withScope(command.ScopeLibraries, info(name, command.NoScript, summary))
	}
	return []command.Command{
		command.DefineSession(command.Info{Name: "function", Group: "scripting", Since: "7.0.0", Summary: "A container for commands about functions."}, (*command.ContainerArgs).Walk,
			onlyContainer, &reply.OK),
		command.DefineSession(writes("load", command.DenyOOM, "Loads a library of functions."), (*loadFunctionsArgs).walk, (*conn).loadFunctions, &reply.Text),
		command.DefineSession(writes("delete", 0, "Deletes a library with its functions."), (*libraryArgs).walk, (*conn).deleteFunctions, &reply.OK),
		command.DefineSession(writes("flush", 0, "Deletes all libraries of functions."), (*flushFunctionsArgs).walk, (*conn).flushFunctions, &reply.OK),
		command.DefineSession(reads("dump", "Returns all libraries in the form that FUNCTION RESTORE takes."), (*command.NoArgs).Walk, (*conn).dumpFunctions, &reply.Bulk),
		command.DefineSession(writes("restore", command.DenyOOM, "Restores libraries from the output of FUNCTION DUMP."), (*restoreFunctionsArgs).walk, (*conn).restoreFunctions, &reply.OK),
		command.DefineSession(reads("list", "Lists libraries with their functions."), (*listFunctionsArgs).walk, (*conn).listFunctions, &noReply),
		command.DefineSession(info("stats", command.NoScript|command.AllowBusy,
			"Returns the running function, if any, and the number of functions."), (*command.NoArgs).Walk,
			(*conn).functionStats, &noReply),
		command.DefineSession(info("kill", command.NoScript|command.AllowBusy, "Kills a long-running function."), (*command.NoArgs).Walk,
			func(c *conn, _ command.NoArgs) (r reply.None, err error) { return r, c.srv.killScripts(true) }, &reply.OK),
		command.DefineSession(info("help", command.Loading|command.Stale, "Lists the subcommands."), (*command.NoArgs).Walk, functionHelp, &reply.Lines),
	}
}

// registry returns the function registry of the running command's engine.
func (c *conn) registry() *scripting.Registry { return c.srv.scripts.RegistryOf(&c.script) }

// catalog returns the function libraries that FUNCTION LIST and FUNCTION DUMP cover.
func (c *conn) catalog() *scripting.Catalog {
	return cmp.Or(c.routing.catalog, c.registry().Catalog(c.tx))
}

// changeLibraries runs change, which modifies the function libraries, in a transaction on the whole store. During
// EXEC it uses the client's current transaction.
func (c *conn) changeLibraries(change func(*engine.Tx) error) error {
	if c.tx != nil {
		return change(c.tx)
	}
	m, err := c.transact(runner.AllKeys|runner.Undo, nil, change)
	c.addCommitPoint(m)
	return err
}

type loadFunctionsArgs struct {
	replace bool
	code    []byte
}

func (a *loadFunctionsArgs) walk(w *arg.Walker) {
	switch {
	case w.Describing():
		w.Optionally(func() { w.Flag("REPLACE", &a.replace) })
	case !w.Decoding():
		w.Flag("REPLACE", &a.replace)
	}
	for w.Decoding() && w.Rest() > 1 {
		a.replace = w.Skip("REPLACE")
		if !a.replace {
			var word []byte
			w.Bytes("", &word)
			w.Fail(arg.Errf("Unknown option given: %s", word))
		}
	}
	w.Bytes("function-code", &a.code)
}

func (c *conn) loadFunctions(a loadFunctionsArgs) (string, error) {
	l, err := c.registry().CompileLibraryIn(c.tx, bytes.Clone(a.code), a.replace)
	if err != nil {
		return "", err
	}
	return l.Name, c.changeLibraries(func(tx *engine.Tx) error { return c.registry().Load(tx, l, a.replace) })
}

type libraryArgs struct{ name []byte }

func (a *libraryArgs) walk(w *arg.Walker) { w.Bytes("library-name", &a.name) }

func (c *conn) deleteFunctions(a libraryArgs) (r reply.None, err error) {
	return r, c.changeLibraries(func(tx *engine.Tx) error {
		found, err := tx.DropLibrary(string(a.name))
		if err == nil && !found {
			err = arg.Errf("Library not found")
		}
		return err
	})
}

type flushFunctionsArgs struct {
	has  bool
	mode uint8
}

func (a *flushFunctionsArgs) walk(w *arg.Walker) {
	if w.Decoding() && w.Rest() > 1 {
		w.Fail(arg.ErrSubcommand("FUNCTION", "FLUSH"))
	}
	if w.Maybe(&a.has) {
		w.WordOr("flush-type", &a.mode, arg.Errf("FUNCTION FLUSH only supports SYNC|ASYNC option"), "ASYNC", "SYNC")
	}
}

func (c *conn) flushFunctions(flushFunctionsArgs) (r reply.None, err error) {
	return r, c.changeLibraries((*engine.Tx).DropLibraries)
}

func (c *conn) dumpFunctions(command.NoArgs) ([]byte, error) {
	var sources [][]byte
	for _, l := range c.catalog().Libraries {
		sources = append(sources, l.Source)
	}
	return rdbfile.AppendLibraries(nil, sources), nil
}

type restoreFunctionsArgs struct {
	payload []byte
	has     bool
	policy  uint8 // a scripting.RestorePolicy
}

func (a *restoreFunctionsArgs) walk(w *arg.Walker) {
	w.Payload("serialized-value", &a.payload)
	if w.Decoding() && w.Rest() > 1 {
		w.Fail(arg.ErrSubcommand("FUNCTION", "RESTORE"))
	}
	if w.Maybe(&a.has) {
		w.WordOr("policy", &a.policy, arg.Errf("Wrong restore policy given, value should be either FLUSH, APPEND or REPLACE."), "FLUSH", "APPEND", "REPLACE")
	}
}

func (c *conn) restoreFunctions(a restoreFunctionsArgs) (r reply.None, err error) {
	sources, err := rdbfile.ReadLibraries(a.payload)
	switch {
	case errors.Is(err, rdbfile.ErrPayload):
		return r, command.ErrPayload
	case errors.Is(err, rdbfile.ErrNoLibrary):
		return r, arg.Errf("given type is not a function")
	case err != nil:
		return r, arg.Errf("failed loading the given functions payload")
	}
	libs := make([]*scripting.Library, len(sources))
	for i, s := range sources {
		if libs[i], err = c.registry().CompileLibrary(s, true); err != nil { // Restore checks the names
			return r, err
		}
	}
	return r, c.changeLibraries(func(tx *engine.Tx) error {
		return c.registry().Restore(tx, libs, scripting.RestorePolicy(a.policy))
	})
}

func functionHelp(*conn, command.NoArgs) ([]string, error) {
	return command.Help("FUNCTION",
		"LOAD [REPLACE] <FUNCTION CODE>", "    Create a new library with the given library name and code.",
		"DELETE <LIBRARY NAME>", "    Delete the given library.",
		"LIST [LIBRARYNAME PATTERN] [WITHCODE]", "    Return general information on all the libraries:", "    * Library name",
		"    * The engine used to run the Library", "    * Library description", "    * Functions list", "    * Library code (if WITHCODE is given)",
		"    It also possible to get only function that matches a pattern using LIBRARYNAME argument.",
		"STATS", "    Return information about the current function running:", "    * Function name", "    * Command used to run the function",
		"    * Duration in MS that the function is running", "    If no function is running, return nil", "    In addition, returns a list of available engines.",
		"KILL", "    Kill the current running function.",
		"FLUSH [ASYNC|SYNC]", "    Delete all the libraries.", "    When called without the optional mode argument, the behavior is determined by the",
		"    lazyfree-lazy-user-flush configuration directive. Valid modes are:", "    * ASYNC: Asynchronously flush the libraries.",
		"    * SYNC: Synchronously flush the libraries.",
		"DUMP", "    Return a serialized payload representing the current libraries, can be restored using FUNCTION RESTORE command",
		"RESTORE <PAYLOAD> [FLUSH|APPEND|REPLACE]", "    Restore the libraries represented by the given payload, it is possible to give a restore policy to",
		"    control how to handle existing libraries (default APPEND):", "    * FLUSH: delete all existing libraries.",
		"    * APPEND: appends the restored libraries to the existing libraries. On collision, abort.",
		"    * REPLACE: appends the restored libraries to the existing libraries, On collision, replace the old",
		"      libraries with the new libraries (notice that even on this option there is a chance of failure",
		"      in case of functions name collision with another library)."), nil
}

type listFunctionsArgs struct {
	named    bool
	pattern  []byte
	withCode bool
}

func (a *listFunctionsArgs) walk(w *arg.Walker) {
	for w.OptionsOr(func(word []byte) error { return arg.Errf("Unknown argument %s", word) }) {
		if (!w.Decoding() || !a.named) && w.Option("LIBRARYNAME", &a.named) {
			if w.Decoding() && w.Rest() == 0 {
				w.Fail(arg.Errf("library name argument was not given"))
			}
			w.Bytes("library-name-pattern", &a.pattern)
		}
		if !w.Decoding() || !a.withCode {
			w.Flag("WITHCODE", &a.withCode)
		}
	}
}

func (c *conn) listFunctions(a listFunctionsArgs) (r reply.None, err error) {
	var found []*scripting.Library
	for _, l := range c.catalog().Libraries {
		if !a.named || glob.MatchFold(a.pattern, []byte(l.Name)) {
			found = append(found, l)
		}
	}
	c.out.Array(len(found))
	for _, l := range found {
		n := 3
		if a.withCode {
			n++
		}
		c.out.Map(n)
		c.out.BulkString("library_name")
		c.out.BulkString(l.Name)
		c.out.BulkString("engine")
		c.out.BulkString("LUA")
		c.out.BulkString("functions")
		c.out.Array(len(l.Functions))
		for _, f := range l.Functions {
			c.showFunction(f)
		}
		if a.withCode {
			c.out.BulkString("library_code")
			c.out.Bulk(l.Source)
		}
	}
	return r, nil
}

func (c *conn) showFunction(f *lua.Function) {
	c.out.Map(3)
	c.out.BulkString("name")
	c.out.BulkString(f.Name)
	c.out.BulkString("description")
	if f.HasDescription {
		c.out.BulkString(f.Description)
	} else {
		c.out.Null()
	}
	c.out.BulkString("flags")
	names := f.Flags.Names()
	c.out.Set(len(names))
	for _, name := range names {
		c.out.SimpleString(name)
	}
}

// functionStats implements FUNCTION STATS. If several functions are running, it reports the oldest call.
func (c *conn) functionStats(command.NoArgs) (r reply.None, err error) {
	var clients []*scripting.Client
	for _, other := range c.srv.clients() {
		clients = append(clients, &other.script)
	}
	busy, err := c.srv.scripts.RunningFunction(clients)
	if err != nil {
		return r, err
	}
	c.out.Map(2)
	c.out.BulkString("running_script")
	if busy == nil {
		c.out.Null()
	} else {
		c.out.Map(3)
		c.out.BulkString("name")
		c.out.BulkString(busy.Name)
		c.out.BulkString("command")
		reply.Bulks.Put(&c.out, busy.Command)
		c.out.BulkString("duration_ms")
		c.out.Int(busy.Duration.Milliseconds())
	}
	now := c.srv.cluster.catalog()
	c.out.BulkString("engines")
	c.out.Map(1)
	c.out.BulkString("LUA")
	c.out.Map(2)
	c.out.BulkString("libraries_count")
	c.out.Int(int64(len(now.Libraries)))
	c.out.BulkString("functions_count")
	c.out.Int(int64(now.NumFunctions()))
	return r, nil
}
