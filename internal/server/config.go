package server

import (
	"cmp"
	"slices"
	"strings"

	"github.com/residedb/reside/internal/base/glob"
	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/arg"
	"github.com/residedb/reside/internal/command/reply"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/repl"
)

func configInfo(name string, flags command.Flags, summary string) command.Info {
	return command.Info{Name: "config|" + name, Group: "server", Since: "2.0.0", Flags: flags | command.Loading | command.Stale, Summary: summary}
}

func configDefs() []command.Command {
	const admin = command.Admin | command.NoScript
	rewrite := configInfo("rewrite", admin, "Rewrites the configuration file.")
	help := configInfo("help", 0, "Lists the subcommands.")
	rewrite.Since = "2.8.0"
	help.Since = "5.0.0"
	return []command.Command{
		command.DefineSession(command.Info{Name: "config", Group: "server", Since: "2.0.0", Summary: "A container for commands about the configuration."},
			(*command.ContainerArgs).Walk, onlyContainer, &reply.OK),
		command.DefineSession(configInfo("get", admin, "Returns the parameters whose names match patterns."), (*configGetArgs).walk, (*conn).configGet, &reply.Map),
		command.DefineSession(configInfo("set", admin, "Sets parameters atomically."), (*configSetArgs).walk, (*conn).configSet, &reply.OK),
		command.DefineSession(configInfo("resetstat", admin|command.WholeStore, "Sets the counters of INFO to 0."), (*command.NoArgs).Walk, (*conn).resetStat, &reply.OK),
		command.DefineSession(rewrite, (*command.NoArgs).Walk, (*conn).configRewrite, &reply.OK),
		command.DefineSession(help, (*command.NoArgs).Walk, func(*conn, command.NoArgs) ([]string, error) {
			return command.Help("CONFIG",
				"GET <pattern>", "    Return parameters matching the glob-like <pattern> and their values.",
				"SET <directive> <value>", "    Set the configuration <directive> to <value>.",
				"RESETSTAT", "    Reset statistics reported by the INFO command.",
				"REWRITE", "    Rewrite the configuration file."), nil
		}, &reply.Lines),
	}
}

type configGetArgs struct{ patterns [][]byte }

func (a *configGetArgs) walk(w *arg.Walker) { w.List("parameter", &a.patterns) }

func (c *conn) configGet(a configGetArgs) ([][]byte, error) {
	var r [][]byte
	d := c.srv.draft()
	for i := range params {
		p := &params[i]
		fits := func(pattern []byte) bool {
			return glob.MatchFold(pattern, []byte(p.name)) && (!p.hidden || strings.EqualFold(p.name, string(pattern)))
		}
		if at := slices.IndexFunc(a.patterns, fits); at >= 0 {
			name := []byte(p.name)
			if strings.EqualFold(p.name, string(a.patterns[at])) {
				name = a.patterns[at] // an exact name is returned in the case in which it was given
			}
			r = append(r, name, []byte(p.get(d)))
		}
	}
	return r, nil
}

type configSetArgs struct{ pairs [][]byte }

func (a *configSetArgs) walk(w *arg.Walker) {
	w.Tuples([]string{"parameter", "value"}, &a.pairs, arg.ErrSyntax)
}

// draft is a copy of the current configuration that can be changed and then applied.
type draft struct {
	srv         *Server
	settings    settings
	engine      engine.Config
	persistence persistenceConfig
	repl        repl.Config
}

func (s *Server) draft() *draft {
	return &draft{s, *s.settings.Load(), *s.eng.Config(), s.persistenceConfig(), s.repl.Config()}
}

// configSet implements CONFIG SET. It makes all changes on a copy of the configuration first, so an invalid value
// leaves the configuration unchanged.
func (c *conn) configSet(a configSetArgs) (r reply.None, err error) {
	srv := c.srv
	if c.tx == nil { // otherwise EXEC holds the lock
		defer c.lockConfig()()

		// An inline command must not find a new reason to wait, such as an fsync, after it has checked for one.
		srv.eng.BeginWholeStore()
		defer srv.eng.EndWholeStore()
	}
	d := srv.draft()
	old := *d
	chosen, err := d.chooseParams(a.pairs)
	if err != nil {
		return r, err
	}
	for i, p := range chosen {
		if err := p.set(d, string(a.pairs[2*i+1])); err != nil {
			return r, badParam(p.name, err.Error())
		}
	}
	if (d.persistence.logOn != old.persistence.logOn || d.settings.process != nil) && c.tx == nil {
		c.sock.HandOver()
	}
	if err := d.reconfigureProcess(chosen); err != nil {
		return r, err
	}
	if c.tx == nil {
		defer srv.enforceLimits(c.tracker)
	} else {
		defer srv.trimTracked(srv.eng, c.tracker)
	}
	if err = srv.applyConfig(d, c.tx != nil); err != nil { // the log could not be started
		_ = old.reconfigureProcess(chosen)
		_ = srv.applyConfig(&old, c.tx != nil)
	}
	return r, err
}

// lockConfig locks configMu, and returns the function that unlocks it.
func (c *conn) lockConfig() (unlock func()) {
	mu := &c.srv.configMu
	if !mu.TryLock() {
		c.sock.HandOver()
		mu.Lock()
	}
	return mu.Unlock
}

// applyConfig makes d, a modified copy of the configuration, the current one. inTx reports whether the caller is in
// a transaction.
func (s *Server) applyConfig(d *draft, inTx bool) error {
	if v := d.settings.stored[compressionParam]; s.persist != nil && v != s.settings.Load().stored[compressionParam] {
		s.persist.SetCompression(v != "no")
	}
	s.configure(func(s *settings) { *s = d.settings })
	s.eng.Configure(func(e *engine.Config) { *e = d.engine })
	s.cluster.configure()
	s.repl.Configure(d.repl)
	return s.applyPersistence(d.persistence, inTx)
}

// enforceLimits applies maxmemory and tracking-table-max-keys, which may have changed, to each engine. by is the
// tracker of the calling client, or nil.
func (s *Server) enforceLimits(by *engine.Tracker) {
	for _, e := range s.cluster.engines() {
		e.TryEvict()
		s.trimTracked(e, by)
	}
}

// findParam returns the parameter with the given lower-case name, or nil.
func findParam(name string) *param {
	if i := slices.IndexFunc(params, func(p param) bool { return p.name == name }); i >= 0 {
		return &params[i]
	}
	return nil
}

// chooseParams returns the parameter for each name-value pair of CONFIG SET. It returns an error for an unknown,
// immutable or duplicate name.
func (d *draft) chooseParams(pairs [][]byte) ([]*param, error) {
	var chosen []*param
	for i := 0; i < len(pairs); i += 2 {
		p := findParam(lower(pairs[i]))
		switch {
		case p == nil:
			return nil, arg.Errf("Unknown option or number of arguments for CONFIG SET - '%s'", pairs[i])
		case p.set == nil:
			return nil, badParam(p.name, cmp.Or(p.readOnlyErr, "can't set immutable config"))
		case !p.mutable(d):
			return nil, badParam(p.name, embeddedErr)
		case slices.ContainsFunc(chosen, func(q *param) bool { return q.canonicalName() == p.canonicalName() }):
			return nil, badParam(p.name, "duplicate parameter")
		}
		chosen = append(chosen, p)
	}
	return chosen, nil
}

func badParam(name, why string) error {
	return arg.Errf("CONFIG SET failed (possibly related to argument '%s') - %s", name, why)
}

func (c *conn) resetStat(command.NoArgs) (r reply.None, err error) {
	c.counter.flush()
	c.srv.stats.reset()
	c.srv.repl.ResetCounts()
	c.srv.resetEngineStats()
	return r, c.withAllLocks(func(tx *engine.Tx) { tx.ResetStats() })
}
