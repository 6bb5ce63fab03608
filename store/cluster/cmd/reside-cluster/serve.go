package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/urfave/cli/v3"

	"github.com/residedb/reside/internal/cli/console"
	"github.com/residedb/reside/internal/cli/serve"
	"github.com/residedb/reside/store/cluster"
	"github.com/residedb/reside/store/debug"
	"github.com/residedb/reside/store/resp"
)

const passwordEnv = "RESIDE_PASSWORD"

// server holds the settings of the command serve.
type server struct {
	*app
	opts                                                              cluster.Options
	peers, listen, maxMemory, policy, noEvict, passwordFile, pageAddr string
	initialBackup, pageShow                                           string
	manageQueues                                                      bool

	hangups <-chan os.Signal
}

func (a *app) serve() *cli.Command {
	srv := &server{app: a}
	opts := &srv.opts
	cmd := a.command("serve", "run a node until SIGINT or SIGTERM", srv.run,
		&cli.StringFlag{Name: "peers", Usage: "the nodes, as `host:port,...` or dns:name:port",
			Destination: &srv.peers},
		&cli.StringFlag{Name: "listen", Usage: "listen on `host:port` instead of --addr", Destination: &srv.listen},
		&cli.IntFlag{Name: "size", Usage: "the nodes needed to bootstrap the cluster; more than half of all",
			Value: 3, Destination: &opts.Size},
		&cli.IntFlag{Name: "shards", Usage: "the parts of the keyspace; fixed at bootstrap",
			Value: 1, Destination: &opts.Shards},
		&cli.IntFlag{Name: "copies", Usage: "the voters per shard; fixed at bootstrap",
			Value: 3, Destination: &opts.Copies},
		&cli.BoolFlag{Name: "everywhere", Usage: "keep non-voting copies of all other shards",
			Destination: &opts.Everywhere},
		&cli.BoolFlag{Name: "non-voter", Usage: "never vote or lead, so that the node can stop at any time",
			Destination: &opts.NonVoter},
		&cli.StringFlag{Name: "dir", Usage: "store the data in `DIR`",
			DefaultText: "memory only", Destination: &opts.Dir},
		&cli.StringFlag{Name: "initial-backup", Usage: "start a new cluster with the backup in `FILE`",
			Destination: &srv.initialBackup},
		&cli.DurationFlag{Name: "max-backup-age", Usage: "reject an older --initial-backup; required without --dir",
			DefaultText: "no limit", Destination: &opts.MaxBackupAge},
		&cli.DurationFlag{Name: "timeout", Usage: "the election timeout",
			Value: time.Second, Destination: &opts.Timeout},
		&cli.DurationFlag{Name: "replace-after", Usage: "how long a node may be unreachable before its copies are replaced",
			DefaultText: "10s, or 10m with --dir", Destination: &opts.ReplaceAfter},
		&cli.BoolFlag{Name: "auto-recover", Usage: "recover a shard that has had no majority for --replace-after; " +
			"can lose writes, so only for caches", Destination: &opts.AutoRecover},
		&cli.StringFlag{Name: "maxmemory", Usage: "limit the keyspace to `BYTES`, such as 2gb",
			Destination: &srv.maxMemory},
		&cli.StringFlag{Name: "maxmemory-policy", Usage: "the eviction `POLICY`",
			Value: "noeviction", Destination: &srv.policy},
		&cli.StringFlag{Name: "no-evict-keys", Usage: "never evict keys that match the space-separated glob `PATTERNS`",
			Destination: &srv.noEvict},
		&cli.StringFlag{
			Name:        "password-file",
			Usage:       "read the password of Redis clients from `FILE` instead of $" + passwordEnv,
			Destination: &srv.passwordFile,
		},
		&cli.BoolFlag{Name: "unprotected", Usage: "admit Redis clients from other hosts without a password",
			Destination: &opts.Unprotected},
		&cli.StringFlag{Name: "tls-ca-cert-file", Usage: "require certificates from the authority in `FILE`",
			Destination: &a.caFile},
		&cli.StringFlag{Name: "debug-page", Usage: "serve the debug page on `host:port`", Destination: &srv.pageAddr},
		&cli.StringFlag{Name: "debug-page-show", Usage: "the `DATA` that the debug page shows: no, keys or values",
			Value: "no", Destination: &srv.pageShow},
		&cli.BoolFlag{Name: "debug-page-manage-queues", Usage: "let the debug page retry and cancel jobs and pause " +
			"queues; requires a password", Destination: &srv.manageQueues},
	)

	// The action would be too late, because reading the secret from a pipe can take any time.
	cmd.Before = func(ctx context.Context, _ *cli.Command) (context.Context, error) {
		srv.hangups = serve.Hangups()
		signal.Ignore(syscall.SIGPIPE) // a hangup may also end the process that reads the log
		return ctx, nil
	}
	return cmd
}

// configure completes s.opts.
func (s *server) configure() (err error) {
	opts := &s.opts
	opts.Addr = s.addr
	opts.Secret = s.secret
	opts.Server.TLS = s.tls
	opts.Logger = slog.New(slog.NewTextHandler(s.Err, nil))
	if s.JSON {
		opts.Logger = slog.New(slog.NewJSONHandler(s.Err, nil))
	}
	if name, ok := strings.CutPrefix(s.peers, "dns:"); ok {
		opts.Peers = cluster.DNS(name)
	} else if s.peers != "" {
		opts.Peers = cluster.List(strings.Fields(strings.ReplaceAll(s.peers, ",", " "))...)
	}
	if s.initialBackup != "" {
		opts.InitialBackup = func(context.Context) (io.ReadCloser, error) { return os.Open(s.initialBackup) }
	}
	if opts.Server.Password, err = readSecret(s.passwordFile, passwordEnv); err != nil {
		return err
	}

	switch host, _, _ := net.SplitHostPort(s.pageAddr); {
	case host != "" && !serve.IsLoopbackHost(host) && opts.Server.Password == "":
		return errors.New("--debug-page beyond loopback requires a password")
	case s.manageQueues && (s.pageAddr == "" || opts.Server.Password == ""):
		return errors.New("--debug-page-manage-queues requires --debug-page and a password")
	case !slices.Contains([]string{"", "no", "keys", "values"}, s.pageShow):
		return errors.New("--debug-page-show must be no, keys or values")
	case s.tls != nil && s.certFile == "":
		return errors.New("serving TLS requires --tls-cert-file and --tls-key-file")
	case min(opts.Size, opts.Shards, opts.Copies) < 1:
		return errors.New("--size, --shards and --copies must be at least 1")
	}

	if err := opts.Eviction.UnmarshalText([]byte(s.policy)); err != nil {
		return fmt.Errorf("--maxmemory-policy %q: %w", s.policy, err)
	}
	opts.NoEvict = strings.Fields(s.noEvict)
	opts.MaxMemory, err = resp.ParseMemory(cmp.Or(s.maxMemory, "0"))
	return err
}

func (s *server) run(ctx context.Context, _ string) (err error) {
	if err := s.configure(); err != nil {
		return console.UsageError(err.Error())
	}

	var page net.Listener
	if s.pageAddr != "" {
		if page, err = resp.Listen(s.pageAddr); err != nil {
			return err
		}
		defer func() { _ = page.Close() }()
	}
	if s.listen != "" {
		if s.opts.Listener, err = resp.Listen(s.listen); err != nil {
			return err
		}
	}

	if s.certWarning != nil {
		s.opts.Logger.Warn("the TLS certificate may be unusable", "error", s.certWarning)
	}

	// Open may be waiting for peers that refuse the current certificate.
	if s.reloader != nil {
		stopReloads := s.reloader.Start(s.hangups, s.opts.Logger)
		defer stopReloads()
	}

	handover, stop := untilSecondSignal()
	defer stop()
	node, err := cluster.Open(ctx, s.opts)
	if err != nil {
		return err
	}

	log := s.opts.Logger
	if page != nil {
		options := debug.Options{
			Password: s.opts.Server.Password, ManageQueues: s.manageQueues,
			ShowKeys: s.pageShow == "keys" || s.pageShow == "values", ShowValues: s.pageShow == "values",
		}
		stopPage := serve.DebugPage(page, node.Store(), options, log)
		defer stopPage()
		log.Info("serving the debug page", "url", "http://"+page.Addr().String()+"/")
	}
	log.Info("serving", "node", node.Status().Self, "address", node.Addr())

	select {
	case <-ctx.Done():
		log.Info("closing")
	case <-node.Done():
		err = node.Err()
	}
	return errors.Join(err, node.Shutdown(handover))
}

// untilSecondSignal returns a context that is canceled by the second of stopSignals. It does not handle further
// signals.
func untilSecondSignal() (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(context.Background())
	signals := make(chan os.Signal, 2)
	signal.Notify(signals, stopSignals...)
	go func() {
		defer cancel()
		defer signal.Stop(signals)
		for range 2 {
			select {
			case <-signals:
			case <-ctx.Done():
			}
		}
	}()
	return ctx, cancel
}
