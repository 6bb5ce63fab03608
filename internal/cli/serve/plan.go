package serve

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"

	"github.com/residedb/reside/internal/cli/conf"
	"github.com/residedb/reside/internal/cli/console"
	"github.com/residedb/reside/internal/cli/datadir"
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
	last     map[string]conf.Line // the last line of each directive
	params   []conf.Line          // passed to the server, as by CONFIG SET
	ignored  map[string][]string  // names of ignored directives, by reason

	hosts              []string
	port, tlsPort      int
	socket             Endpoint
	protected          bool
	files, clientFiles TLSFiles
	versions           []uint16 // allowed TLS versions

	appendOnly                bool
	dumpName, aofName, aofDir string

	pidFile, logFile string
	level            slog.Level
	supervised       bool
}

// NewPlan parses and validates the arguments of redis-server. It warns of directives that have no effect, and
// rejects those that Reside cannot honor. It modifies no file and opens no port.
func NewPlan(c *console.Console, args []string) (*Plan, error) {
	config, err := conf.Read(args, c.In)
	if err != nil {
		return nil, err
	}
	p := &Plan{
		console: c, config: config, settable: server.Settable(), last: map[string]conf.Line{}, ignored: map[string][]string{},
		hosts: []string{"localhost"}, port: 6379, protected: true, files: TLSFiles{Auth: "yes"},
		dumpName: "dump.rdb", aofName: "appendonly.aof", aofDir: "appendonlydir",
		appendOnly: datadir.Has(config.Path("."), datadir.Segments), // a store that has a log continues to use it
	}
	for _, l := range config.Lines {
		err = errors.Join(err, p.applyLine(l))
	}
	if err = errors.Join(err, p.checkLimits(), p.tryParams()); err == nil {
		err = p.planEndpoints()
	}
	if err != nil {
		return nil, err
	}
	p.planStore()
	for _, why := range slices.Sorted(maps.Keys(p.ignored)) {
		c.Notef("ignored, as %s: %s", why, strings.Join(p.ignored[why], ", "))
	}
	return p, nil
}

// nameOf returns the canonical name of the directive on line l.
func (p *Plan) nameOf(l conf.Line) string { return cmp.Or(aliases[l.Name], p.settable[l.Name], l.Name) }

func (p *Plan) applyLine(l conf.Line) error {
	l.Name = p.nameOf(l)
	_, again := p.last[l.Name]
	p.last[l.Name] = l
	own, why := p.directives()[l.Name], ignoreReason(l.Name)
	switch known := own != nil || p.settable[l.Name] != ""; {
	case limits[l.Name].why != "" || l.Name == "user": // see checkLimits
	case !known && why == "":
		return l.Invalid("unknown directive")
	case !known && !again:
		p.ignored[why] = append(p.ignored[why], l.Name)
	case !known:
	case len(l.Args) == 0 && l.Name != "save":
		return l.Invalid("missing value")
	case len(l.Args) > 1 && !slices.Contains(multiArg, l.Name):
		return l.Invalid("too many arguments: quote a value that has spaces, and put comments on their own line")
	case own == nil:
		p.params = append(p.params, l)
	default:
		if err := own(l.Value()); err != nil {
			return l.Invalid(err)
		}
	}
	return nil
}

// checkLimits rejects directives whose final value Reside does not support, and all ACL users but the default user.
func (p *Plan) checkLimits() (err error) {
	for _, name := range slices.Sorted(maps.Keys(limits)) {
		if l, isSet := p.last[name]; isSet && !strings.EqualFold(l.Value(), limits[name].only) {
			err = errors.Join(err, l.Invalid(limits[name].why))
		}
	}
	for _, l := range p.config.Lines {
		if l.Name == "user" && !isDefaultUser(l.Args, p.Resp.Password) {
			err = errors.Join(err, l.Invalid(whyUsers))
		}
	}
	return err
}

// tryParams validates p.params by applying them to a temporary server.
func (p *Plan) tryParams() error {
	s := store.New(store.Options{})
	srv := newServer(s, resp.Options{})
	return errors.Join(p.setParams(srv), srv.Close(), s.Close())
}

func (p *Plan) setParams(srv *server.Server) (err error) {
	for _, l := range p.params {
		if why := srv.SetParam(l.Name, l.Value()); why != nil {
			err = errors.Join(err, l.Invalid(why))
		}
	}
	return err
}

// planStore sets the persistence options and the data directory in p. It plans an in-memory store, without a
// directory, if no dir is configured, the log and snapshots are disabled, and the working directory holds no store.
// Several such servers can thus run in one working directory.
func (p *Plan) planStore() {
	d := &p.Store.Durability
	if d.NoLog = !p.appendOnly; d.Save == nil {
		d.Save = store.DefaultSave()
	}
	if p.config.Dir != "" || p.appendOnly || len(d.Save) > 0 || datadir.IsStore(".") {
		p.Dir = p.config.Path(".")
	}
}

// Outline summarizes a server's addresses and persistence settings.
type Outline struct {
	Listen     []string `json:"listen"`
	Password   bool     `json:"password"`
	Dir        string   `json:"dir"`
	AppendOnly bool     `json:"appendonly"`
	SaveRules  int      `json:"save_rules"`
}

// Outline returns a summary of the plan.
func (p *Plan) Outline() Outline {
	o := Outline{Password: p.Resp.Password != "", Dir: p.Dir, AppendOnly: p.appendOnly, SaveRules: len(p.Store.Durability.Save)}
	for _, d := range p.Endpoints {
		o.Listen = append(o.Listen, d.Addr+d.Socket)
	}
	return o
}

// String describes the server in one sentence.
func (o Outline) String() string {
	with := map[bool]string{true: "with", false: "without"}
	kept := "in memory only"
	if o.Dir != "" {
		kept = fmt.Sprintf("kept in %s, %s a log, by %d rules for snapshots", o.Dir, with[o.AppendOnly], o.SaveRules)
	}
	return fmt.Sprintf("A server on %s, %s a password, %s", strings.Join(o.Listen, " and "), with[o.Password], kept)
}
