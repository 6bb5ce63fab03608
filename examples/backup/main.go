// Command backup is a front end to internal packages, not a model to copy. For backups from the command line use
// the program reside (store/cmd/reside). From Go use Store.Backup, Store.Restore, store.Verify and store.OpenPast.
//
// It takes, verifies and restores backups of a store's directory, recovers to a point in time, and prints the log.
// It does not open or lock the store, so it can run while another program has the store open. Only restore needs a
// directory of its own.
//
//	backup take    -dir data -o monday.backup
//	backup verify  -dir data
//	backup verify  monday.backup
//	backup restore -dir new monday.backup
//	backup past    -dir data -archive old -base monday.backup -time 2026-11-29T12:00:00Z -o noon.backup
//	backup log     -dir data -after 1000
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"

	"github.com/residedb/reside/internal/cli/backup"
	"github.com/residedb/reside/internal/cli/console"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	context.AfterFunc(ctx, stop) // a second signal kills a process that is blocked on a pipe
	err := run(ctx, os.Args[1:], os.Stdout, os.Stderr)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "backup:", err)
		os.Exit(1)
	}
}

// errUsage is returned for an invalid command line.
var errUsage = errors.New("usage: backup take|verify|restore|past|log [-dir directory] ... [file]; -h shows the options of each")

// run executes the command in args. It writes results to out and progress to progress.
func run(ctx context.Context, args []string, out, progress io.Writer) error {
	if len(args) == 0 {
		return errUsage
	}
	o := new(options)
	o.flags(args[0])
	if err := o.set.Parse(args[1:]); err != nil {
		return err
	}
	o.file = o.set.Arg(0)
	if o.set.NArg() > 1 {
		return errUsage
	}
	return o.do(ctx, args[0], &console.Console{In: os.Stdin, Out: out, Err: progress})
}

// do runs the named subcommand. It returns errUsage if the subcommand is unknown, or if o lacks an option that it
// needs or has one that it forbids.
func (o *options) do(ctx context.Context, command string, c *console.Console) error {
	switch onlyDir := o.dir != "" && o.file == ""; {
	case command == "take" && onlyDir && o.output != "":
		return backup.Take(ctx, c, o.dir, o.output)
	case command == "verify" && onlyDir:
		return backup.VerifyDir(ctx, c, o.dir)
	case command == "verify" && o.dir == "" && o.file != "":
		return backup.VerifyFile(ctx, c, o.file)
	case command == "restore" && o.dir != "" && o.file != "":
		return backup.Restore(ctx, c, o.file, o.dir)
	case command == "log" && onlyDir:
		return backup.Log(ctx, c, o.dir, o.after)
	case command == "past" && o.output != "" && o.file == "":
		at, err := backup.ParsePoint(o.position, o.time)
		if err != nil {
			return err
		}
		return backup.Past(ctx, c, backup.Source{Dir: o.dir, Archive: o.archive, Base: o.base}, at, o.output)
	}
	return errUsage
}

// options holds the parsed command line.
type options struct {
	set      *flag.FlagSet
	dir      string
	archive  string
	base     string
	output   string
	file     string
	position int64
	time     string
	after    int64
}

// flags defines the flags of the named subcommand.
func (o *options) flags(command string) {
	o.set = flag.NewFlagSet(command, flag.ContinueOnError)
	o.set.StringVar(&o.dir, "dir", "", "`directory` of the store")
	switch command {
	case "take":
		o.set.StringVar(&o.output, "o", "", "`file` to write")
	case "past":
		o.set.StringVar(&o.output, "o", "", "`file` to write")
		o.set.StringVar(&o.archive, "archive", "", "`directory` with archived log segments")
		o.set.StringVar(&o.base, "base", "", "backup `file` to start from; by default a snapshot of the store")
		o.set.Int64Var(&o.position, "position", 0, "the `number` of the last transaction to include")
		o.set.StringVar(&o.time, "time", "", "include transactions up to this `time`, such as 2026-11-29T12:00:00Z")
	case "log":
		o.set.Int64Var(&o.after, "after", 0, "show only records after this `position`")
	}
}
