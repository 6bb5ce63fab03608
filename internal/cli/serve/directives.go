package serve

import (
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"math"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/residedb/reside/internal/base/redisconf"
	"github.com/residedb/reside/internal/cli/file"
	"github.com/residedb/reside/internal/server"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/resp"
)

// A directive applies the value of a configuration line.
type directive func(value string) error

// directives returns the handlers of the directives that the program implements, or needs before the server starts.
func (p *Plan) directives() map[string]directive {
	all := map[string]directive{
		"protected-mode": choice(&p.Resp.Unprotected, map[string]bool{"yes": false, "no": true}),
		"unixsocket":     p.path(&p.socket.Socket),
		"unixsocketperm": func(v string) (err error) {
			p.socket.Perm, err = ParsePerm(v)
			return err
		},
		"requirepass": text(&p.Resp.Password),
		"maxclients":  number(&p.Resp.MaxClients, 1, math.MaxInt32),
		"replicaof":   p.replicaOf,

		"aclfile":              p.path(&p.Resp.ACL.File),
		"acl-pubsub-default":   choice(&p.Resp.ACL.AllChannels, channelDefaults),
		"enable-debug-command": choice(&p.Resp.Debug, map[string]bool{"yes": true, "local": true, "no": false}),

		"databases":          number(&p.Store.Databases, 1, file.MaxDatabases),
		"save":               p.save,
		"appendonly":         choice(&p.appendOnly, yesNo),
		"aof-mapped-tail":    choice(&p.Store.NoMappedTail, map[string]bool{"yes": false, "no": true}),
		"aof-load-truncated": choice(&p.loadTruncated, yesNo),
		"skip-unsupported":   choice(&p.skip, yesNo),
		"dbfilename":         text(&p.dumpName),
		"appendfilename":     text(&p.aofName),
		"appenddirname":      text(&p.aofDir),

		"auto-aof-rewrite-percentage": p.rewritePercentage,

		"backup-to":        p.setBackupTo,
		"backup-interval":  duration(&p.Store.Backup.Interval),
		"backup-retention": duration(&p.Store.Backup.Retention),
		"backup-take-over": choice(&p.Store.Backup.TakeOver, yesNo),

		"pidfile":     p.path(&p.pidFile),
		"logfile":     p.path(&p.logFile),
		"loglevel":    p.logLevel,
		"log-scripts": choice(&p.Store.LogScripts, yesNo),
		"supervised":  choice(&p.supervised, supervisors),

		"debug-page":               p.page.setAddr,
		"debug-page-password":      text(&p.page.password),
		"debug-page-show":          choice(&p.page.shown, shownData),
		"debug-page-manage-queues": choice(&p.page.manageQueues, yesNo),
	}
	maps.Copy(all, p.networkDirectives(&p.network))
	return all
}

// viaOptions lists the server's parameters whose directives reach it through options instead of SetParam.
var viaOptions = []string{"requirepass", "maxclients", "save", "appendonly", "protected-mode"}

var (
	supervisors     = map[string]bool{"systemd": true, "auto": true, "upstart": false, "no": false}
	channelDefaults = map[string]bool{"allchannels": true, "resetchannels": false}

	yesNo  = map[string]bool{"yes": true, "no": false}
	levels = map[string]slog.Level{"debug": slog.LevelDebug, "verbose": slog.LevelDebug, "notice": slog.LevelInfo, "warning": slog.LevelWarn, "nothing": math.MaxInt}
)

// Names returns the sorted names of the directives that have an effect.
func Names() []string {
	p := Plan{Options: Options{Resp: server.Options{ACL: new(server.ACL)}}}
	all := slices.AppendSeq([]string{"dir", "include", "user", "rename-command"}, maps.Keys(p.directives()))
	all = slices.AppendSeq(all, maps.Values(server.Settable()))
	all = slices.DeleteFunc(all, func(name string) bool { return redisconf.IgnoreReason(name) != "" })
	slices.Sort(all)
	return slices.Compact(all)
}

// rewritePercentage keeps Open from rewriting the log if rewrites are disabled. The server validates and applies the
// value too, but only after Open.
func (p *Plan) rewritePercentage(v string) error {
	p.Store.GrowthPercent = 0
	if v == "0" {
		p.Store.GrowthPercent = -1
	}
	return nil
}

func text(to *string) directive {
	return func(v string) error {
		*to = v
		return nil
	}
}

func (p *Plan) path(to *string) directive {
	return func(v string) error {
		*to = p.config.Path(v)
		return nil
	}
}

func number(to *int, low, high int) directive {
	return func(v string) error {
		n, err := strconv.Atoi(v)
		if err != nil || n < low || n > high {
			return fmt.Errorf("must be a number from %d to %d", low, high)
		}
		*to = n
		return nil
	}
}

func duration(to *time.Duration) directive {
	return func(v string) error {
		d, err := time.ParseDuration(v)
		if err != nil || d <= 0 {
			return errors.New("must be a positive duration, such as 500ms, 1s or 168h")
		}
		*to = d
		return nil
	}
}

func choice[T any](to *T, of map[string]T) directive {
	return func(v string) error {
		chosen, ok := of[strings.ToLower(v)]
		if !ok {
			return errors.New("must be one of " + strings.Join(slices.Sorted(maps.Keys(of)), ", "))
		}
		*to = chosen
		return nil
	}
}

func (p *Plan) logLevel(v string) error {
	var level slog.Level
	err := choice(&level, levels)(v)
	p.level.Set(level)
	return err
}

// save applies the save directive: it adds snapshot rules, or removes all rules if v is empty.
func (p *Plan) save(v string) error {
	rules, err := resp.ParseSave(v)
	d := &p.Store.Durability
	if len(rules) == 0 {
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
