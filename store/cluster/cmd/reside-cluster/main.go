// Command reside-cluster runs a node of a cluster, and administers clusters, including those that are embedded in a
// service. "reside-cluster help" lists its commands; README.md is the manual.
package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"regexp"
	"runtime/debug"
	"strings"
	"syscall"

	"github.com/urfave/cli/v3"

	"github.com/residedb/reside/internal/cli/console"
	"github.com/residedb/reside/store/cluster"
)

// Exit codes other than 0. They are those of the program reside.
const (
	exitNo          = 1 // the cluster has problems, or the node is not ready
	exitUsage       = 2
	exitFailure     = 3
	exitInterrupted = 130
)

var stopSignals = []os.Signal{os.Interrupt, syscall.SIGTERM}

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), stopSignals...)
	context.AfterFunc(ctx, stop) // a second signal kills the process, unless serve handles it
	os.Exit(run(ctx, &console.Console{In: os.Stdin, Out: os.Stdout, Err: os.Stderr}, os.Args))
}

// app holds the state of one run of the program.
type app struct {
	*console.Console
	access
	argsValid bool
}

func run(ctx context.Context, c *console.Console, args []string) int {
	a := &app{Console: c}
	err := a.root().Run(ctx, args)
	return a.report(ctx, err)
}

// report prints the error of a command, and returns the exit code.
func (a *app) report(ctx context.Context, err error) int {
	if err == nil {
		return 0
	}
	text := strings.TrimPrefix(err.Error(), "cluster: ")
	a.Notef("reside-cluster: %s", optionName.ReplaceAllStringFunc(text, flagOf))
	switch {
	case !a.argsValid || errors.As(err, new(console.UsageError)) || strings.HasPrefix(text, "Options."):
		return exitUsage
	case ctx.Err() != nil && !errors.Is(err, cluster.ErrHandover):
		return exitInterrupted
	case errors.As(err, new(console.AnswerError)):
		return exitNo
	}
	return exitFailure
}

// optionName matches the options and methods in the errors of package cluster that have a flag.
var optionName = regexp.MustCompile(`\b(Options\.(Addr|Peers|Timeout|MaxMemory|ReplaceAfter|Secret|Dir)|` +
	`(Options\.)?(Size|Shards|Copies|NonVoter|AutoRecover|InitialBackup|MaxBackupAge)|Node\.BackupStale)\b`)

// irregularFlags has the replacements that are not just the option's name in lower case.
var irregularFlags = map[string]string{
	"InitialBackup":    "--initial-backup",
	"MaxBackupAge":     "--max-backup-age",
	"ReplaceAfter":     "--replace-after",
	"Secret":           "the secret",
	"NonVoter":         "--non-voter",
	"AutoRecover":      "--auto-recover",
	"Node.BackupStale": "--allow-stale",
}

func flagOf(option string) string {
	name := strings.TrimPrefix(option, "Options.")
	return cmp.Or(irregularFlags[name], "--"+strings.ToLower(name))
}

func (a *app) root() *cli.Command {
	version := "(devel)"
	if info, ok := debug.ReadBuildInfo(); ok {
		version = cmp.Or(info.Main.Version, version)
	}
	return &cli.Command{
		Name: "reside-cluster", Usage: "run and administer a Reside cluster", Version: version,
		Description: "Exit codes: 0 success; 1 the cluster has problems; 2 invalid usage; 3 other failure.",
		Flags: append(a.flags(), &cli.BoolFlag{
			Name:        "json",
			Usage:       "show results and logs as JSON",
			Destination: &a.JSON,
		}),
		Commands: []*cli.Command{a.serve(), a.status(), a.leave(), a.backup(), a.restore(), a.recover()},
		Action: func(_ context.Context, c *cli.Command) error {
			if c.NArg() > 0 {
				return fmt.Errorf("unknown command %q; see reside-cluster help", c.Args().First())
			}
			return cmp.Or(cli.ShowRootCommandHelp(c), errors.New("no command given"))
		},
		Writer: a.Out, ErrWriter: a.Err, OnUsageError: onUsageError,
		ExitErrHandler: func(context.Context, *cli.Command, error) {}, // run chooses the code
	}
}

func onUsageError(_ context.Context, c *cli.Command, err error, _ bool) error {
	return fmt.Errorf("%w; see %s --help", err, c.FullName())
}

// command defines a command. syntax is its name, followed by that of its argument if it has one.
func (a *app) command(syntax, usage string, action func(ctx context.Context, arg string) error, flags ...cli.Flag) *cli.Command {
	name, arg, _ := strings.Cut(syntax, " ")
	return &cli.Command{
		Name: name, ArgsUsage: arg, Usage: usage, Flags: flags, OnUsageError: onUsageError, HideHelpCommand: true,
		Action: func(ctx context.Context, c *cli.Command) error {
			if c.NArg() != len(strings.Fields(arg)) {
				return fmt.Errorf("usage: reside-cluster %s", strings.TrimSpace(name+" [options] "+arg))
			}
			if err := a.load(); err != nil {
				return err
			}
			a.argsValid = true
			return action(ctx, c.Args().First())
		},
	}
}
