package serve

import (
	"cmp"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"math"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/residedb/reside/internal/cli/file"
	"github.com/residedb/reside/internal/server"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/resp"
)

// A directive applies the value of a configuration line.
type directive func(value string) error

// directives returns the handlers of the directives that are needed before the server starts. All others are passed
// to the server, as by CONFIG SET.
func (p *Plan) directives() map[string]directive {
	return map[string]directive{
		"bind":           func(v string) error { p.hosts = strings.Fields(v); return nil },
		"port":           number(&p.port, 0, math.MaxUint16),
		"protected-mode": choice(&p.protected, yesNo),
		"unixsocket":     p.path(&p.socket.Socket),
		"unixsocketperm": func(v string) (err error) { p.socket.Perm, err = ParsePerm(v); return err },
		"requirepass":    text(&p.Resp.Password),
		"maxclients":     number(&p.Resp.MaxClients, 1, math.MaxInt32),
		"replicaof":      p.replicaOf,

		"enable-debug-command": choice(&p.Resp.Debug, map[string]bool{"yes": true, "local": true, "no": false}),

		"tls-port":             number(&p.tlsPort, 0, math.MaxUint16),
		"tls-cert-file":        p.path(&p.files.Cert),
		"tls-key-file":         p.path(&p.files.Key),
		"tls-ca-cert-file":     p.path(&p.files.CA),
		"tls-client-cert-file": p.path(&p.clientFiles.Cert),
		"tls-client-key-file":  p.path(&p.clientFiles.Key),
		"tls-auth-clients":     choice(&p.files.Auth, map[string]string{"yes": "yes", "no": "no", "optional": "optional"}),
		"tls-protocols":        p.protocols,

		"databases":       number(&p.Store.Databases, 1, file.MaxDatabases),
		"save":            p.save,
		"appendonly":      choice(&p.appendOnly, yesNo),
		"aof-mapped-tail": choice(&p.Store.Durability.NoMappedTail, map[string]bool{"yes": false, "no": true}),
		"dbfilename":      text(&p.dumpName),
		"appendfilename":  text(&p.aofName),
		"appenddirname":   text(&p.aofDir),

		"pidfile":     p.path(&p.pidFile),
		"logfile":     p.path(&p.logFile),
		"loglevel":    choice(&p.level, levels),
		"log-scripts": choice(&p.Store.LogScripts, yesNo),
		"supervised":  choice(&p.supervised, map[string]bool{"systemd": true, "auto": true, "no": false}),
	}
}

// multiArg lists the directives that may take more than one argument.
var multiArg = []string{"bind", "save", "replicaof", "tls-protocols", "client-output-buffer-limit"}

var (
	yesNo  = map[string]bool{"yes": true, "no": false}
	levels = map[string]slog.Level{"debug": slog.LevelDebug, "verbose": slog.LevelDebug, "notice": slog.LevelInfo, "warning": slog.LevelWarn, "nothing": math.MaxInt}
)

// Names returns the sorted names of the directives that have an effect.
func Names() []string {
	all := slices.AppendSeq([]string{"dir", "include"}, maps.Keys(new(Plan).directives()))
	all = slices.AppendSeq(all, maps.Values(server.Settable()))
	slices.Sort(all)
	return slices.Compact(all)
}

func text(to *string) directive { return func(v string) error { *to = v; return nil } }

func (p *Plan) path(to *string) directive {
	return func(v string) error { *to = p.config.Path(v); return nil }
}

func number(to *int, low, high int) directive {
	return func(v string) (err error) {
		if *to, err = strconv.Atoi(v); err != nil || *to < low || *to > high {
			return fmt.Errorf("must be a number from %d to %d", low, high)
		}
		return nil
	}
}

func choice[T any](to *T, of map[string]T) directive {
	return func(v string) error {
		var ok bool
		if *to, ok = of[strings.ToLower(v)]; !ok {
			return errors.New("must be one of " + strings.Join(slices.Sorted(maps.Keys(of)), ", "))
		}
		return nil
	}
}

// save applies the save directive: it adds snapshot rules, or removes all rules if v is empty.
func (p *Plan) save(v string) error {
	rules, err := resp.ParseSave(v)
	if d := &p.Store.Durability; len(rules) == 0 {
		d.Save = []store.SaveRule{}
	} else {
		d.Save = append(d.Save, rules...)
	}
	return err
}

func (p *Plan) replicaOf(v string) error {
	switch words := strings.Fields(v); {
	case v == "" || strings.EqualFold(v, "no one"):
		p.Resp.ReplicaOf = ""
	case len(words) != 2 || number(new(int), 1, math.MaxUint16)(words[1]) != nil:
		return errors.New("must be a host and a port, separated by a space")
	default:
		p.Resp.ReplicaOf = net.JoinHostPort(words[0], words[1])
	}
	return nil
}

func (p *Plan) protocols(v string) (err error) {
	words := strings.Fields(v)
	p.versions = make([]uint16, len(words))
	for i, w := range words {
		err = cmp.Or(err, choice(&p.versions[i], map[string]uint16{"tlsv1.2": tls.VersionTLS12, "tlsv1.3": tls.VersionTLS13})(w))
	}
	return err
}
