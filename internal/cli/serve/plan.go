package serve

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"os"
	"slices"
	"strings"
	"sync"

	"github.com/residedb/reside/internal/base/asynclog"
	"github.com/residedb/reside/internal/base/redisconf"
	"github.com/residedb/reside/internal/bridge"
	"github.com/residedb/reside/internal/cli/conf"
	"github.com/residedb/reside/internal/cli/console"
	"github.com/residedb/reside/internal/cli/datadir"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/persist/vfs"
	"github.com/residedb/reside/internal/server"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/resp"
)

// Plan is a validated server configuration, built from a redis.conf and command-line flags.
type Plan struct {
	Options
	console  *console.Console
	config   *conf.Config
	settable map[string]string
	last     map[string]redisconf.Line // the last line of each directive
	params   []redisconf.Line          // passed to the server, as by CONFIG SET

	socket       Endpoint
	users        server.UserLines
	requiresAuth bool

	appendOnly, loadTruncated bool
	dumpName, aofName, aofDir string
	skip                      bool
	backupTo                  string         // a path or a URL; empty without a continuous backup
	engine                    *engine.Config // the result of params, which an import needs before the server exists

	pidFile, logFile string
	level            slog.LevelVar
	supervised       bool
	page             debugPage
	reloader         *TLSReloader

	mu        sync.Mutex // guards the fields below while the server runs
	network   network
	listeners listeners
}

// NewPlan parses and validates the arguments of redis-server. It warns of directives that have no effect, and
// rejects those that Reside cannot honor. The error names every invalid line. NewPlan modifies no file and opens no
// port. openURL opens the bucket if backup-to is a URL.
func NewPlan(c *console.Console, args []string, openURL datadir.URLOpener) (*Plan, error) {
	config, err := conf.Read(args, c.In)
	if err != nil {
		return nil, err
	}
	p := &Plan{
		Options: Options{Resp: server.Options{ACL: new(server.ACL)}},
		console: c, config: config, settable: server.Settable(),
		last:          map[string]redisconf.Line{},
		network:       network{hosts: []string{"localhost"}, port: 6379, files: TLSFiles{Auth: "yes"}},
		loadTruncated: true,
		dumpName:      "dump.rdb", aofName: "appendonly.aof", aofDir: "appendonlydir",
		params: []redisconf.Line{
			{Directive: redisconf.Directive{Name: "bind", Args: []string{"127.0.0.1", "-::1"}}}, // equivalent to localhost
			{Directive: redisconf.Directive{Name: "port", Args: []string{"6379"}}},
			{Directive: redisconf.Directive{Name: "tls-port", Args: []string{"0"}}},
		},
	}
	err = errors.Join(p.applyLines(), p.planAccess(), p.planNetwork(), p.planDebugPage(), p.planBackup(openURL))
	if err != nil {
		return nil, err
	}
	p.planStore()
	remedies := vfs.Remedies{
		Memory: `omit dir and set save to "" to keep the data in memory`,
		Server: "use replicaof to follow it",
	}
	if err := vfs.CheckDirPath(p.Dir, remedies); err != nil {
		return nil, console.Usagef("cannot use dir: %v", err)
	}
	if err := datadir.RejectBucket(p.Dir); p.Dir != "" && err != nil {
		return nil, console.Usagef("cannot use dir: %v, and backup-to restores it into an empty directory", err)
	}
	p.warn()
	return p, nil
}

// applyLines applies all lines of the configuration. It validates the server's parameters on a temporary server.
func (p *Plan) applyLines() error {
	s := store.New(store.Options{Logger: asynclog.PanicsOnly})
	trial := newServer(s, server.Options{})
	err := p.config.Apply(func(l redisconf.Line) error {
		p.last[l.Name] = l
		switch l.Name {
		case "user":
			return p.users.Add(p.Resp.ACL, l)
		case "rename-command":
			return server.AddRename(p.Resp.ACL, &p.config.Config, l)
		}
		return p.applyValue(l, trial)
	})
	p.engine = bridge.Engine(s).Config()
	return errors.Join(err, trial.Close(), s.Close())
}

// applyValue passes the value on line l to the directive's handler, to the server, or to both.
func (p *Plan) applyValue(l redisconf.Line, trial *server.Server) error {
	own := p.directives()[l.Name]
	isParam := p.settable[l.Name] != "" && !slices.Contains(viaOptions, l.Name)
	switch {
	case own == nil && !isParam:
		return errors.New("unknown directive")
	case l.LacksValue():
		return errors.New("missing value")
	case len(l.Args) > 1 && !redisconf.IsMultiArg(l.Name) && l.Name != "tls-protocols":
		if l.File == "" {
			return errors.New("too many arguments: start each flag with two dashes, and quote a value that has spaces")
		}
		return errors.New("too many arguments: quote a value that has spaces, and put comments on their own line")
	}
	if own != nil {
		if err := own(l.Value()); err != nil || !isParam {
			return err
		}
	}
	err := trial.SetParam(l.Name, l.Value())
	if err == nil {
		p.params = append(p.params, l)
	}
	return err
}

// planNetwork checks the addresses and loads the certificates.
func (p *Plan) planNetwork() error {
	p.socket.Perm = cmp.Or(p.socket.Perm, resp.SocketPerm)
	p.reloader = NewTLSReloader(p.tlsFiles, p.reloadTLS)
	p.reloader.OnlyOnHangup = slices.ContainsFunc(p.config.Lines, func(l redisconf.Line) bool {
		return l.Name == "tls-auto-reload-interval" // its only supported value is 0
	})
	configs, name, err := p.network.loadTLS()
	if err != nil {
		err = p.last[name].Invalid(err)
	}
	if why := p.checkDebug(&p.network); why != nil {
		err = errors.Join(err, p.last["enable-debug-command"].Invalid(why))
	}
	if n := &p.network; n.port != 0 && n.port == n.tlsPort && len(n.hosts) > 0 {
		err = errors.Join(err, p.last["tls-port"].Invalid(`must differ from port; for TLS only, set "port 0"`))
	}
	if len(p.endpoints(&p.network)) == 0 {
		err = errors.Join(err, console.UsageError("nowhere to listen: no port, no tls-port and no unixsocket"))
	}
	p.listeners.configs.Store(configs)
	p.listeners.tlsOnly = p.network.port == 0 && p.network.tlsPort != 0
	if p.listeners.tlsOnly {
		p.Resp.TLS = p.listeners.serverTLS()
	}
	return err
}

// endpoints returns the TCP endpoints of n and the UNIX socket.
func (p *Plan) endpoints(n *network) []Endpoint {
	if p.socket.Socket == "" {
		return n.endpoints()
	}
	return append(n.endpoints(), p.socket)
}

// planStore sets the persistence options and the data directory in p. It plans an in-memory store, without a
// directory, if no dir is configured, the log and snapshots are disabled, and the working directory holds no store.
// Several such servers can thus run in one working directory.
func (p *Plan) planStore() {
	d := &p.Store.Durability
	d.NoLog = !p.usesLog()
	if d.Save == nil {
		d.Save = store.DefaultSave()
	}
	if p.config.Dir != "" || !d.NoLog || len(d.Save) > 0 || datadir.IsStore(".") {
		p.Dir = p.config.Path(".")
	}
}

// usesLog reports whether the store has an append-only log. Unlike in Redis, it has one by default, because a kill
// would otherwise lose acknowledged writes.
func (p *Plan) usesLog() bool {
	if p.states("appendonly") {
		return p.appendOnly
	}
	declinesPersistence := p.states("save") && len(p.Store.Save) == 0
	return !declinesPersistence || p.backupTo != "" || datadir.Has(p.config.Path("."), datadir.Segments)
}

// states reports whether the configuration has the given directive.
func (p *Plan) states(directive string) bool {
	_, ok := p.last[directive]
	return ok
}

// warn prints the ignored directives, and warnings about settings that may not work as their author expects.
func (p *Plan) warn() {
	for _, why := range slices.Sorted(maps.Keys(p.config.Ignored)) {
		p.console.Notef("ignored, as %s: %s", why, strings.Join(p.config.Ignored[why], ", "))
	}
	if strings.EqualFold(p.last["supervised"].Value(), "upstart") {
		p.console.Notef("ignored, as only systemd is notified: supervised upstart")
	}
	p.warnOfAccess()
	if _, err := os.Stat(p.Dir); p.Dir != "" && errors.Is(err, fs.ErrNotExist) {
		start := "without data"
		if p.backupTo != "" {
			start = "from the backup, if there is one"
		}
		p.console.Notef("warning: the directory %s does not exist, so the server creates it and starts %s; if you "+
			"expected data, check dir and that its volume is mounted", p.Dir, start)
	}
}

// Outline summarizes a server's addresses and persistence settings.
type Outline struct {
	Listen     []string `json:"listen"`
	Password   bool     `json:"password"`
	Dir        string   `json:"dir"`
	AppendOnly bool     `json:"appendonly"`
	SaveRules  int      `json:"save_rules"`
	BackupTo   string   `json:"backup_to,omitzero"`
}

// Outline returns a summary of the plan. It must not be called while the server runs.
func (p *Plan) Outline() Outline {
	o := Outline{
		Password: p.requiresAuth, Dir: p.Dir, BackupTo: p.backupTo,
		AppendOnly: !p.Store.NoLog, SaveRules: len(p.Store.Save),
	}
	for _, d := range p.endpoints(&p.network) {
		o.Listen = append(o.Listen, d.Addr+d.Socket)
	}
	return o
}

// String describes the server on one line.
func (o Outline) String() string {
	with := map[bool]string{true: "with", false: "without"}
	data := "Data is in memory only."
	if o.Dir != "" {
		data = fmt.Sprintf("Data directory: %s (append-only log: %s, save rules: %d).",
			o.Dir, map[bool]string{true: "on", false: "off"}[o.AppendOnly], o.SaveRules)
	}
	if o.BackupTo != "" {
		data += " Continuous backup: " + o.BackupTo + "."
	}
	return fmt.Sprintf("The server listens on %s, %s a password. %s",
		strings.Join(o.Listen, " and "), with[o.Password], data)
}
