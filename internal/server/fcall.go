package server

import (
	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/arg"
	"github.com/residedb/reside/internal/command/reply"
	"github.com/residedb/reside/internal/command/scripting"
)

func fcallRows() []command.Command {
	return []command.Command{
		command.DefineSession(command.Info{Name: "fcall", Group: "scripting", Since: "7.0.0", Flags: evalFlags, Summary: "Calls a function."}, (*fcallArgs).walk,
			func(c *conn, a fcallArgs) (reply.None, error) { return c.callFunction(a, false) }, &nothing),
		command.DefineSession(command.Info{Name: "fcall_ro", Group: "scripting", Since: "7.0.0", Flags: evalFlags | command.ReadOnly, Summary: "Calls a function that only reads."},
			(*fcallArgs).walkRO, func(c *conn, a fcallArgs) (reply.None, error) { return c.callFunction(a, true) }, &nothing),
	}
}

// fcallArgs are a function and what it is given.
type fcallArgs struct {
	evalArgs
	bad error // of the rest, which is looked at behind the function
}

func (a *fcallArgs) walk(w *arg.Walker)   { a.walkFor(w, scriptKeys) }
func (a *fcallArgs) walkRO(w *arg.Walker) { a.walkFor(w, scriptKeysRO) }

func (a *fcallArgs) walkFor(w *arg.Walker, f arg.KeyFlags) {
	w.Bytes("function", &a.script)
	w.Later(&a.bad, func() {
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
		f := c.srv.scripts.Catalog().Lookup(a.script)
		if f == nil {
			return r, errNoFunction
		}
		if a.bad != nil {
			return r, a.bad
		}
		if err = c.runScript(scripting.Job{Function: f, ReadOnly: readOnly, Keys: a.keys, Args: a.args}); err != scripting.ErrReplaced {
			return r, err
		}
	}
}
