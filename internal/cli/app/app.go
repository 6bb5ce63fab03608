// Package app implements the command line of the programs reside and reside-s3.
package app

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"strings"
	"syscall"

	"github.com/urfave/cli/v3"

	"github.com/residedb/reside/internal/base/redisconf"
	"github.com/residedb/reside/internal/cli/console"
	"github.com/residedb/reside/internal/cli/datadir"
)

// Exit codes other than 0.
const (
	exitNo          = 1 // data differs, is missing or is corrupt
	exitUsage       = 2 // invalid command line or configuration
	exitFailure     = 3 // the command failed
	exitInterrupted = 130
)

// app holds the state of one run of the program.
type app struct {
	*console.Console
	name              string            // of the program
	openURL           datadir.URLOpener // may be nil
	argsValid         bool              // the command line was accepted
	keepSignalHandler func() bool       // prevents a second signal from killing the process
	signals           chan os.Signal    // receives every signal that cancels the context
}

// Main runs the command in os.Args as the program with the given name, and returns its exit code. openURL opens the
// buckets of continuous backups that are not directories, and may be nil.
func Main(name string, openURL datadir.URLOpener) int {
	signals := make(chan os.Signal, 2)
	signal.Notify(signals, os.Interrupt, syscall.SIGTERM)
	ctx, cancel := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	stop := func() {
		signal.Stop(signals)
		cancel()
	}
	defer stop()
	out := bufio.NewWriterSize(os.Stdout, 1<<16)
	a := &app{
		Console: &console.Console{In: os.Stdin, Out: out, Err: os.Stderr},
		name:    name,
		openURL: openURL,
		signals: signals,
	}
	a.keepSignalHandler = context.AfterFunc(ctx, stop)
	if console.IsTerminal(os.Stdout) {
		a.Out = os.Stdout
	}
	err := a.root().Run(ctx, os.Args)
	if err = cmp.Or(out.Flush(), err); err == nil {
		return 0
	}
	code := a.exitCode(err)
	if a.JSON {
		line, _ := console.Marshal(map[string]any{"error": err.Error(), "code": code})
		a.Notef("%s", line)
	} else {
		a.Notef("%s: %s", name, strings.TrimPrefix(err.Error(), "reside: "))
	}
	return code
}

func (a *app) exitCode(err error) int {
	switch {
	case !a.argsValid || errors.As(err, new(console.UsageError)) || errors.As(err, new(redisconf.LineError)):
		return exitUsage
	case errors.Is(err, context.Canceled):
		return exitInterrupted
	case errors.As(err, new(console.AnswerError)):
		return exitNo
	}
	return exitFailure
}

// corruptionAsAnswer converts a corruption error to a console.AnswerError, which makes the program exit with code
// 1. It returns other errors unchanged.
//
// Exit code 1 means that the answer to the command's question is "no", so only the commands that check whether data
// is intact use this function. For the other commands, "no" means something else, such as a missing key, and
// corruption is a failure with exit code 3.
func corruptionAsAnswer(err error) error {
	if datadir.IsCorruption(err) {
		return console.AnswerError(err.Error())
	}
	return err
}

func (a *app) root() *cli.Command {
	return &cli.Command{
		Name: a.name, Usage: "serve a store to Redis clients, and manage Reside and Redis data files",
		Version:     buildVersion().Version,
		Description: "Exit codes: 0 success; 1 data differs, is missing or is corrupt; 2 invalid usage or configuration; 3 other failure.",
		Flags:       []cli.Flag{&cli.BoolFlag{Name: "json", Usage: "show each result as a line of JSON", Destination: &a.JSON}},
		Commands: []*cli.Command{
			a.serve(), a.get(), a.keys(), a.table(), a.inspect(), a.backup(), a.verify(), a.restore(), a.past(), a.log(),
			a.convert(), a.merge(), a.summary(), a.diff(), a.check(), a.fix(), a.compare(),
			a.command("version", "show the version", func(context.Context, []string) error { return a.Print(buildVersion()) }),
		},
		Action: func(_ context.Context, c *cli.Command) error {
			if c.NArg() == 0 {
				return cmp.Or(cli.ShowRootCommandHelp(c), errors.New("no command given"))
			}
			suggestion := cli.SuggestCommand(c.Commands, c.Args().First())
			return fmt.Errorf("unknown command; did you mean %q? See %s help", suggestion, a.name)
		},
		Writer:                          console.Escaping(os.Stdout),
		ErrWriter:                       console.Escaping(os.Stderr),
		EnableShellCompletion:           true,
		ConfigureShellCompletionCommand: func(c *cli.Command) { c.Hidden = false },
		OnUsageError:                    onUsageError,
		ExitErrHandler:                  func(context.Context, *cli.Command, error) {}, // Main chooses the code
	}
}
