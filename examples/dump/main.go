// Command dump is a front end to internal packages, not a model to copy. To convert files from the command line use
// the program reside (store/cmd/reside). From Go use Store.Import, Store.ImportAOF, Store.Export and persist/rdb.
//
// It converts between Redis RDB files, Reside backups and JSON, also reads Redis append-only files (AOF), and
// summarizes and compares them all:
//
//	dump convert dump.rdb lines.jsonl
//	dump convert appendonlydir store.backup
//	dump convert -match 'user:*' -type hash dump.rdb users.backup
//	dump summary -top 20 dump.rdb
//	dump diff    yesterday.rdb today.backup
//
// The input format is detected from the first bytes or from the name: a directory, .manifest and .aof mean AOF.
// JSON may be in UTF-16, an array, or spread over several lines. Files compressed with gzip or zstd are
// decompressed.
//
// The output format follows the extension: .rdb is RDB, .jsonl is JSON Lines, .json is a JSON array, and .backup or
// no extension is a backup. The flag -as overrides it. "-" means standard input, or JSON Lines on standard output.
package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"

	"github.com/residedb/reside/internal/cli/console"
	"github.com/residedb/reside/internal/cli/dump"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	context.AfterFunc(ctx, stop) // a second signal kills a process that is blocked on a pipe
	err := run(ctx, os.Args[1:], os.Stdin, os.Stdout, os.Stderr)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "dump:", err)
		os.Exit(1)
	}
}

var errUsage = errors.New("usage: dump convert FROM TO | summary FILE | diff FILE1 FILE2; add -h to list a command's options")

// run executes the command in args. It writes results to out, and warnings and progress to log.
func run(ctx context.Context, args []string, in io.Reader, out, log io.Writer) error {
	if len(args) == 0 {
		return errUsage
	}
	o := &dump.Options{Console: &console.Console{In: in, Out: out, Err: log}}
	set := flags(args[0], o)
	if err := cmp.Or(set.Parse(args[1:]), o.Check()); err != nil {
		return err
	}
	switch files := set.Args(); {
	case args[0] == "convert" && len(files) == 2:
		return o.Convert(ctx, files[0], files[1])
	case args[0] == "summary" && len(files) == 1:
		return o.Summary(ctx, files[0])
	case args[0] == "diff" && len(files) == 2:
		return o.Diff(ctx, files[0], files[1])
	}
	return errUsage
}

func flags(command string, o *dump.Options) *flag.FlagSet {
	set := flag.NewFlagSet(command, flag.ContinueOnError)
	set.SetOutput(o.Err)
	set.StringVar(&o.Match, "match", "", "select only keys that match this glob `pattern`")
	set.StringVar(&o.Type, "type", "", "select only keys of this `type`")
	set.BoolVar(&o.Skip, "skip", false, "skip unsupported data, such as module values, instead of failing")
	set.StringVar(&o.As, "as", "", "output `format`: rdb, jsonl, json or backup; by default the file extension decides")
	set.IntVar(&o.Databases, "databases", 0, "number of databases; 0 means as many as the file needs, but at least 16")
	set.IntVar(&o.Top, "top", 10, "number of biggest keys to show in a summary")
	return set
}
