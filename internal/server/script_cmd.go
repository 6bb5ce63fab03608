package server

import (
	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/arg"
	"github.com/residedb/reside/internal/command/reply"
)

func scriptDefs() []command.Command {
	info := func(name, since string, flags command.Flags, summary string) command.Info {
		return command.Info{Name: "script|" + name, Group: "scripting", Since: since, Flags: flags, Summary: summary}
	}
	return []command.Command{
		command.DefineSession(command.Info{Name: "script", Group: "scripting", Since: "2.6.0", Summary: "A container for commands about scripts."}, (*command.ContainerArgs).Walk,
			onlyContainer, &reply.OK),
		command.DefineSession(info("load", "2.6.0", command.NoScript|command.Stale, "Caches a script without running it."), (*sourceArgs).walk, (*conn).loadScript, &reply.Text),
		command.DefineSession(info("exists", "2.6.0", command.NoScript, "Reports which scripts are cached."), (*digestsArgs).walk, (*conn).haveScripts, &reply.Ints),
		command.DefineSession(info("flush", "2.6.0", command.NoScript, "Empties the script cache."), (*flushScriptsArgs).walk,
			func(c *conn, _ flushScriptsArgs) (r reply.None, err error) {
				c.srv.scripts.Cache.Flush()
				return r, nil
			}, &reply.OK),
		command.DefineSession(info("kill", "2.6.0", command.NoScript|command.AllowBusy, "Kills a long-running script."), (*command.NoArgs).Walk,
			func(c *conn, _ command.NoArgs) (r reply.None, err error) { return r, c.srv.killScripts(false) }, &reply.OK),
		command.DefineSession(info("debug", "3.2.0", command.NoScript, "Chooses whether scripts are debugged."), (*debugScriptsArgs).walk, (*conn).debugScripts, &reply.OK),
		command.DefineSession(info("help", "5.0.0", command.Loading|command.Stale, "Lists the subcommands."), (*command.NoArgs).Walk, scriptHelp, &reply.Lines),
	}
}

type sourceArgs struct{ script []byte }

func (a *sourceArgs) walk(w *arg.Walker) { w.Bytes("script", &a.script) }

func (c *conn) loadScript(a sourceArgs) (string, error) {
	s, err := c.srv.scripts.Cache.Compile(a.script, true, c.srv.eng.ScriptMemory())
	if err != nil {
		return "", err
	}
	return s.SHA, nil
}

type digestsArgs struct{ digests [][]byte }

func (a *digestsArgs) walk(w *arg.Walker) { w.List("sha1", &a.digests) }

func (c *conn) haveScripts(a digestsArgs) ([]int64, error) {
	have := make([]int64, len(a.digests))
	for i, d := range a.digests {
		if c.srv.scripts.Cache.Lookup(d) != nil {
			have[i] = 1
		}
	}
	return have, nil
}

type flushScriptsArgs struct {
	has  bool
	mode uint8
}

var errFlushMode = arg.Errf("SCRIPT FLUSH only support SYNC|ASYNC option")

func (a *flushScriptsArgs) walk(w *arg.Walker) {
	if w.Decoding() && w.Rest() > 1 {
		w.Fail(errFlushMode)
	}
	if w.Maybe(&a.has) {
		w.WordOr("flush-type", &a.mode, errFlushMode, "ASYNC", "SYNC")
	}
}

type debugScriptsArgs struct{ mode uint8 }

func (a *debugScriptsArgs) walk(w *arg.Walker) {
	w.WordOr("mode", &a.mode, errDebugMode, "YES", "SYNC", "NO")
}

var errDebugMode = arg.Errf("Use SCRIPT DEBUG YES/SYNC/NO")

func (c *conn) debugScripts(a debugScriptsArgs) (r reply.None, err error) {
	if a.mode < 3 {
		return r, arg.Errf("the script debugger is not supported")
	}
	return r, nil
}

func scriptHelp(*conn, command.NoArgs) ([]string, error) {
	return command.Help("SCRIPT",
		"DEBUG (YES|SYNC|NO)", "    Set the debug mode for subsequent scripts executed.",
		"EXISTS <sha1> [<sha1> ...]", "    Return information about the existence of the scripts in the script cache.",
		"FLUSH [ASYNC|SYNC]", "    Flush the Lua scripts cache. Very dangerous on replicas.",
		"    When called without the optional mode argument, the behavior is determined by the",
		"    lazyfree-lazy-user-flush configuration directive. Valid modes are:",
		"    * ASYNC: Asynchronously flush the scripts cache.", "    * SYNC: Synchronously flush the scripts cache.",
		"KILL", "    Kill the currently executing Lua script.",
		"LOAD <script>", "    Load a script into the scripts cache without executing it."), nil
}
