package app

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/urfave/cli/v3"

	"github.com/residedb/reside/internal/cli/compare"
	"github.com/residedb/reside/internal/cli/console"
	"github.com/residedb/reside/internal/cli/serve"
	"github.com/residedb/reside/internal/wire/client"
)

// serve returns the serve subcommand. It parses its own flags, because those of redis-server take any number of
// arguments.
func (a *app) serve() *cli.Command {
	var cmd *cli.Command
	cmd = a.command("serve [CONFIG] [--DIRECTIVE...]", "serve a store, with a redis.conf and the flags of redis-server", func(ctx context.Context, args []string) error {
		given := func(flag string) bool {
			n := len(args)
			args = slices.DeleteFunc(args, func(arg string) bool { return arg == flag })
			return len(args) < n
		}
		a.JSON = given("--json") || a.JSON
		switch {
		case given("--help") || given("-h"):
			return cli.ShowCommandHelp(ctx, cmd.Root(), cmd.Name)
		case given("--version") || given("-v"):
			return a.Print(buildVersion())
		}
		dry := given("--dry-run")
		if given("--skip") || given("-skip") {
			args = append(args, "--skip-unsupported=yes")
		}
		plan, err := serve.NewPlan(a.Console, args, a.openURL)
		if err != nil {
			return err
		}
		if dry {
			if err := plan.Check(ctx); err != nil {
				return err
			}
			return a.Print(plan.Outline())
		}
		a.Out = os.Stdout     // do not buffer the log
		a.keepSignalHandler() // a second signal must not interrupt the final snapshot
		signal.Ignore(syscall.SIGPIPE)
		return plan.Run(ctx, a.signals)
	}, &cli.BoolFlag{Name: "dry-run", Usage: "validate the configuration, print a summary and exit"},
		&cli.BoolFlag{Name: "skip", Usage: "skip unsupported data in Redis's files, and as a replica, which then cannot be promoted"})
	cmd.SkipFlagParsing = true
	cmd.Description = `Each line of a redis.conf can be a flag, and flags come after the file:

reside serve --dir data
reside serve --port 7000 --save ""
reside serve --debug-page :8080 --debug-page-show keys
reside serve redis.conf --replicaof 127.0.0.1 6379`
	cmd.ShellComplete = func(_ context.Context, c *cli.Command) {
		if c.NArg() > 0 && strings.HasPrefix(c.Args().Get(c.NArg()-1), "-") {
			fmt.Fprintln(a.Out, "--dry-run\n--json\n--skip\n--"+strings.Join(serve.Names(), "\n--"))
		}
	}
	return cmd
}

func (a *app) compare() *cli.Command {
	o := compare.Options{Tolerance: time.Second, Recheck: 500 * time.Millisecond, Timeout: 30 * time.Second}
	var files serve.TLSFiles
	cmd := a.command("compare SERVER SERVER", "show the keys that differ between two running servers", func(ctx context.Context, args []string) (err error) {
		var both [2]client.Address
		for i, side := range []string{console.First, console.Second} {
			if both[i], err = client.ParseAddress(args[i]); err != nil {
				return console.Usagef("the %s server: %v", side, err)
			}
			both[i].Password = cmp.Or(both[i].Password, os.Getenv("RESIDE_AUTH_"+strings.ToUpper(side)))
		}
		if files != (serve.TLSFiles{}) && !both[0].TLS && !both[1].TLS {
			return console.UsageError("--cacert, --cert and --key require a rediss:// address")
		}
		if o.TLS, err = files.Client(); err != nil {
			return err
		}
		return compare.Run(ctx, a.Console, both[0], both[1], o)
	},
		matchFlag(&o.Match),
		durationFlag(&o.Tolerance, "tolerance", "the allowed difference between expiration times"),
		durationFlag(&o.Recheck, "recheck", "how long to wait before keys that differ are read again"))
	cmd.Flags = append(cmd.Flags, serverFlags(&o.Timeout, &files)...)
	cmd.Description = `A server is host:port, unix:path or redis[s]://[user:password@]host[:port][/db].
RESIDE_AUTH_FIRST and RESIDE_AUTH_SECOND keep passwords off the command line.`
	return cmd
}

// serverFlags returns the flags that configure the connection to a server.
func serverFlags(timeout *time.Duration, files *serve.TLSFiles) []cli.Flag {
	return []cli.Flag{
		durationFlag(timeout, "timeout", "how long to wait for a reply"),
		textFlag(&files.CA, "cacert", "a `file` with the certificates to trust, instead of the system's"),
		textFlag(&files.Cert, "cert", "a `file` with the client's certificate"),
		textFlag(&files.Key, "key", "a `file` with the client's private key"),
	}
}
