package server

import (
	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/arg"
	"github.com/residedb/reside/internal/command/reply"
	"github.com/residedb/reside/internal/command/scripting"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/lua"
)

const evalFlags = command.NoScript | command.Stale | command.SkipMonitor | command.MayReplicate | command.NoMandatoryKeys | command.RunsScript

func evalDefs() []command.Command {
	info := func(name, since string, flags command.Flags, summary string) command.Info {
		return command.Info{Name: name, Group: "scripting", Since: since, Flags: evalFlags | flags, Scope: command.ScopeScript, Summary: summary}
	}
	return []command.Command{
		command.DefineSession(info("eval", "2.6.0", 0, "Runs a Lua script."), (*evalArgs).source, (*conn).eval, &noReply),
		command.DefineSession(info("evalsha", "2.6.0", 0, "Runs a script by its SHA1 digest."), (*evalArgs).digest, (*conn).evalSHA, &noReply),
		command.DefineSession(info("eval_ro", "7.0.0", command.ReadOnly, "Runs a read-only Lua script."), (*evalArgs).sourceRO, (*conn).evalRO, &noReply),
		command.DefineSession(info("evalsha_ro", "7.0.0", command.ReadOnly, "Runs a read-only script by its SHA1 digest."), (*evalArgs).digestRO, (*conn).evalSHARO, &noReply),
	}
}

// evalArgs holds a script or its SHA1 digest, with its keys and arguments.
type evalArgs struct {
	script []byte
	keys   []engine.Key
	args   [][]byte
}

// Key flags for scripts. They are conservative, because how a script uses its keys is unknown.
const (
	scriptKeys   = arg.RW | arg.Access | arg.Update
	scriptKeysRO = arg.RO | arg.Access
)

func (a *evalArgs) source(w *arg.Walker)   { a.walk(w, "script", scriptKeys) }
func (a *evalArgs) digest(w *arg.Walker)   { a.walk(w, "sha1", scriptKeys) }
func (a *evalArgs) sourceRO(w *arg.Walker) { a.walk(w, "script", scriptKeysRO) }
func (a *evalArgs) digestRO(w *arg.Walker) { a.walk(w, "sha1", scriptKeysRO) }

func (a *evalArgs) walk(w *arg.Walker, name string, f arg.KeyFlags) {
	w.Bytes(name, &a.script)
	w.AnyKeys(&a.keys, f, arg.ErrNotInt, errKeysNegative, errKeysMany)
	w.AnyList("arg", &a.args)
}

var (
	errKeysNegative = arg.Errf("Number of keys can't be negative")
	errKeysMany     = arg.Errf("Number of keys can't be greater than number of args")
)

// eval implements EVAL.
func (c *conn) eval(a evalArgs) (reply.None, error)      { return c.evalSource(a, false) }
func (c *conn) evalRO(a evalArgs) (reply.None, error)    { return c.evalSource(a, true) }
func (c *conn) evalSHA(a evalArgs) (reply.None, error)   { return c.evalDigest(a, false) }
func (c *conn) evalSHARO(a evalArgs) (reply.None, error) { return c.evalDigest(a, true) }

func (c *conn) evalSource(a evalArgs, readOnly bool) (r reply.None, err error) {
	s, err := c.srv.scripts.Cache.Compile(a.script, false, c.srv.eng.ScriptMemory())
	if err != nil {
		return r, err
	}
	return r, c.runScript(a.job(s, readOnly))
}

func (c *conn) evalDigest(a evalArgs, readOnly bool) (r reply.None, err error) {
	s := c.srv.scripts.Cache.Lookup(a.script)
	if s == nil {
		return r, errNoScript
	}
	return r, c.runScript(a.job(s, readOnly))
}

func (a *evalArgs) job(s *lua.Script, readOnly bool) scripting.Job {
	return scripting.Job{Script: s, ReadOnly: readOnly, Keys: a.keys, Args: a.args}
}

var errNoScript = arg.Error{Code: "NOSCRIPT", Text: "No matching script. Please use EVAL."}

func fcallDefs() []command.Command {
	return []command.Command{
		command.DefineSession(command.Info{Name: "fcall", Group: "scripting", Since: "7.0.0", Flags: evalFlags, Summary: "Calls a function."}, (*fcallArgs).walk,
			func(c *conn, a fcallArgs) (reply.None, error) { return c.callFunction(a, false) }, &noReply),
		command.DefineSession(command.Info{Name: "fcall_ro", Group: "scripting", Since: "7.0.0", Flags: evalFlags | command.ReadOnly, Summary: "Calls a read-only function."},
			(*fcallArgs).walkRO, func(c *conn, a fcallArgs) (reply.None, error) { return c.callFunction(a, true) }, &noReply),
	}
}

// fcallArgs holds the name of a function, with its keys and arguments.
type fcallArgs struct {
	evalArgs
	argErr error // error in the other arguments; reported only if the function exists
}

func (a *fcallArgs) walk(w *arg.Walker)   { a.walkFor(w, scriptKeys) }
func (a *fcallArgs) walkRO(w *arg.Walker) { a.walkFor(w, scriptKeysRO) }

func (a *fcallArgs) walkFor(w *arg.Walker, f arg.KeyFlags) {
	w.Bytes("function", &a.script)
	w.Defer(&a.argErr, func() {
		w.AnyKeys(&a.keys, f, errKeysBad, errKeysNegative, errKeysMany)
		w.AnyList("arg", &a.args)
	})
}

var (
	errKeysBad    = arg.Errf("Bad number of keys provided")
	errNoFunction = arg.Errf("Function not found")
)

func (c *conn) callFunction(a fcallArgs, readOnly bool) (r reply.None, err error) {
	for {
		f := c.registry().Catalog(c.tx).Lookup(a.script)
		if f == nil {
			return r, errNoFunction
		}
		if a.argErr != nil {
			return r, a.argErr
		}
		if err = c.runScript(scripting.Job{Function: f, ReadOnly: readOnly, Keys: a.keys, Args: a.args}); err != scripting.ErrReplaced {
			return r, err
		}
	}
}

// declaredFlags returns the flags of the script or function that cmd would run, or none if there is no such script
// or function. code is the command's first argument: a source, a digest or a name.
func (c *conn) declaredFlags(cmd *command.Named, code []byte) lua.Flags {
	switch cmd.Meta().Name {
	case "eval", "eval_ro":
		return lua.DeclaredFlags(code)
	case "evalsha", "evalsha_ro":
		if script := c.srv.scripts.Cache.Lookup(code); script != nil {
			return script.Flags
		}
	case "fcall", "fcall_ro":
		if f := c.registry().Catalog(c.tx).Lookup(code); f != nil {
			return f.Flags
		}
	}
	return 0
}
