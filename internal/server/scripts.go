package server

import (
	"context"
	"sync"
	"sync/atomic"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/arg"
	"github.com/residedb/reside/internal/command/reply"
	"github.com/residedb/reside/internal/lua"
)

// scripts are those that a server has compiled, and who runs them.
type scripts struct {
	cache  scriptCache
	live   *atomic.Int64 // see common.scriptMemory
	random lua.Random    // one sequence for all scripts and functions, as in Redis

	mu   sync.RWMutex // guards slow, calm and endCalm
	idle sync.Pool    // of evaluators
	made atomic.Int32
	busy atomic.Int32 // scripts that have run for so long that other commands are refused
	slow []*evaluator // which run them

	calm    context.Context // ends when a first one takes long; nil until somebody waits
	endCalm context.CancelCauseFunc
}

func scriptRows() []command.Command {
	info := func(name, since string, flags command.Flags, summary string) command.Info {
		return command.Info{Name: "script|" + name, Group: "scripting", Since: since, Flags: flags, Summary: summary}
	}
	return []command.Command{
		command.DefineSession(command.Info{Name: "script", Group: "scripting", Since: "2.6.0", Summary: "A container for commands about scripts."}, (*command.ContainerArgs).Walk,
			onlyContainer, &reply.OK),
		command.DefineSession(info("load", "2.6.0", command.NoScript|command.Stale, "Keeps a script, without running it."), (*sourceArgs).walk, (*conn).loadScript, &reply.Text),
		command.DefineSession(info("exists", "2.6.0", command.NoScript, "Tells which scripts are kept."), (*digestsArgs).walk, (*conn).haveScripts, &reply.Ints),
		command.DefineSession(info("flush", "2.6.0", command.NoScript, "Forgets all scripts."), (*flushScriptsArgs).walk,
			func(c *conn, _ flushScriptsArgs) (r reply.None, err error) {
				c.srv.scripts.cache.flush()
				return r, nil
			}, &reply.OK),
		command.DefineSession(info("kill", "2.6.0", command.NoScript|command.AllowBusy, "Ends a script that takes long."), (*command.NoArgs).Walk,
			func(c *conn, _ command.NoArgs) (r reply.None, err error) { return r, c.srv.killScripts(false) }, &reply.OK),
		command.DefineSession(info("debug", "3.2.0", command.NoScript, "Chooses whether scripts are debugged."), (*debugScriptsArgs).walk, (*conn).debugScripts, &reply.OK),
		command.DefineSession(info("help", "5.0.0", command.Loading|command.Stale, "Lists the subcommands."), (*command.NoArgs).Walk, scriptHelp, &reply.Lines),
	}
}

type sourceArgs struct{ script []byte }

func (a *sourceArgs) walk(w *arg.Walker) { w.Bytes("script", &a.script) }

func (c *conn) loadScript(a sourceArgs) (string, error) {
	s, err := c.srv.scripts.cache.compile(a.script, true, c.srv.eng.ScriptMemory())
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
		if c.srv.scripts.cache.find(d) != nil {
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
		return r, arg.Errf("there is no debugger for scripts here")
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

// take is an evaluator for a client's script or function, and give gives it back.
func (s *scripts) take(c *conn, j job) (e *evaluator, err error) {
	if j.function != nil {
		e, err = j.function.library.take(c.srv.eng)
	} else if e, _ = s.idle.Get().(*evaluator); e == nil {
		e = &evaluator{in: lua.New()}
		s.made.Add(1)
	}
	if err != nil {
		return nil, err
	}
	if e.out.Limit == nil {
		e.out.Limit = e.replyRoom
	}
	e.Context, e.c, e.job, e.result = c.srv.life, c, j, &c.out
	e.in.ShareRandom(&s.random)
	e.in.SetMemory(int(c.srv.eng.ScriptMemory()))
	c.running.begin(j.function != nil)
	return e, nil
}

func (s *scripts) give(e *evaluator) {
	e.c.running.end()
	if e.long {
		s.isOver(e)
	}
	s.live.Add(-e.live)
	if e.running {
		if e.function != nil {
			e.function.library.memory.Add(-e.size)
		}
		return // a panic has left the interpreter in an unknown state
	}
	of, srv := e.function, e.c.srv
	in, loaded, out, keys, walker := e.in, e.loaded, e.out, e.keys, e.walker
	if *e = (evaluator{in: in, loaded: loaded, size: e.size}); cap(out.Buf) <= maxPending && len(keys) <= bigWords {
		e.out, e.keys, e.walker = out, keys, walker
	}
	if of != nil {
		of.library.give(srv, e)
		return
	}
	s.idle.Put(e)
}
