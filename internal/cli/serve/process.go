package serve

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net"
	"os"
	"slices"

	"github.com/residedb/reside/internal/base/redisconf"
	"github.com/residedb/reside/internal/cli/conf"
	"github.com/residedb/reside/internal/cli/console"
	"github.com/residedb/reside/internal/cli/file"
	"github.com/residedb/reside/internal/server"
)

func (p *Plan) logHandler() (slog.Handler, error) {
	var to io.Writer = p.console
	if p.logFile != "" {
		to = appender(p.logFile)
		if _, err := to.Write(nil); err != nil {
			return nil, p.last["logfile"].Invalid(err)
		}
	}
	to = console.Escaping(to)
	o := &slog.HandlerOptions{Level: &p.level}
	if p.console.JSON {
		return slog.NewJSONHandler(to, o), nil
	}
	return slog.NewTextHandler(to, o), nil
}

// appender is the path of a log file. The file is reopened for each write, so that logrotate can move it.
type appender string

// Write opens the file, appends b and closes the file.
func (a appender) Write(b []byte) (int, error) {
	f, err := os.OpenFile(string(a), os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o640)
	if err != nil {
		return 0, err
	}
	n, err := f.Write(b)
	return n, errors.Join(err, f.Close())
}

// prepare applies the configured parameters to srv. If there is a configuration file, it also sets up CONFIG
// REWRITE.
func (p *Plan) prepare(srv *server.Server) error {
	srv.SetProcess(p)
	for _, l := range p.params {
		if err := srv.SetParam(l.Name, l.Value()); err != nil {
			return l.Invalid(err)
		}
	}
	if p.config.File != "" {
		r := &rewriter{plan: p, srv: srv, params: srv.Params(), inherited: p.inheritedUsers()}
		r.users = srv.UserSetting(r.inherited).Lines
		srv.SetRewriter(p.config.File, r.rewrite)
	}
	return nil
}

// A rewriter implements CONFIG REWRITE. It writes the parameters and users that have changed since startup or the
// previous rewrite.
type rewriter struct {
	plan      *Plan
	srv       *server.Server
	inherited map[string]string // the users that are not defined in the file itself

	params map[string]string // the values at the previous rewrite
	users  []string          // the user directives at the previous rewrite
}

func (r *rewriter) rewrite() error {
	params := r.srv.Params()
	users := r.srv.UserSetting(r.inherited)
	var settings []redisconf.Setting
	for _, name := range slices.Sorted(maps.Keys(params)) {
		if params[name] != r.params[name] {
			settings = append(settings, redisconf.Setting{Name: name, Value: params[name]})
		}
	}
	// A directive for the default user would override a new password.
	if params["requirepass"] != r.params["requirepass"] || !slices.Equal(users.Lines, r.users) {
		settings = append(settings, users)
	}
	err := conf.Rewrite(r.plan.config.File, settings)
	if err == nil {
		r.params = params
		r.users = users.Lines
	}
	return err
}

// writePID writes the PID file and returns a function that removes it. As in Redis, a failure is only logged.
func (p *Plan) writePID() (remove func()) {
	if p.pidFile == "" {
		return func() {}
	}
	if err := os.WriteFile(p.pidFile, fmt.Appendln(nil, os.Getpid()), 0o644); err != nil {
		p.Store.Logger.Warn("the pidfile cannot be written", "error", err)
		return func() {}
	}
	return func() {
		if file.Size(p.pidFile) > 0 { // do not remove a device such as /dev/null
			_ = os.Remove(p.pidFile)
		}
	}
}

// notify sends a change of the server's state, such as "READY=1", to systemd.
func (p *Plan) notify(state string) {
	socket := os.Getenv("NOTIFY_SOCKET")
	if !p.supervised || socket == "" {
		return
	}
	c, err := net.Dial("unixgram", socket)
	if err == nil {
		_, err = io.WriteString(c, state+"\n")
		err = errors.Join(err, c.Close())
	}
	if err != nil {
		p.Store.Logger.Warn("cannot notify systemd", "state", state, "error", err)
	}
}
