package app

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/urfave/cli/v3"

	"github.com/residedb/reside/internal/cli/records"
	"github.com/residedb/reside/internal/cli/serve"
)

func (a *app) table() *cli.Command {
	return &cli.Command{
		Name: "table", Usage: "show, export and change the records of tables, without their Go types",
		Description: `DATA is a store's directory, a backup or a server. STORE is a server, or a directory that is not in use.
A server is host:port, unix:path or redis[s]://[user:password@]host[:port][/db]; RESIDE_AUTH may hold its password.
A key is plain text, such as 7 or ada, or a JSON array if it has several fields.

reside table find data users --index email ada@example.com
reside table set localhost:6379 users 7 '{"Name":"Ada"}'
reside table get monday.backup users 7 | reside table import localhost:6379 users -`,
		Commands: []*cli.Command{
			a.tableList(), a.tableGet(), a.tableFind(), a.tableExport(), a.tableImport(), a.tableSet(), a.tableRemove(),
			a.tableVerify(),
		},
		Action: func(_ context.Context, c *cli.Command) error {
			if c.NArg() == 0 {
				return cmp.Or(cli.ShowSubcommandHelp(c), errors.New("no command given"))
			}
			suggestion := cli.SuggestCommand(c.Commands, c.Args().First())
			return fmt.Errorf("unknown command; did you mean %q? See %s --help", suggestion, c.FullName())
		},
		OnUsageError: onUsageError,
	}
}

// A tableAction is the function of a subcommand of table.
type tableAction func(ctx context.Context, o *records.Options, args []string) error

// tableCommand returns a subcommand of table. It adds the flags that select a table and configure a connection.
func (a *app) tableCommand(synopsis, usage string, do tableAction, flags ...cli.Flag) *cli.Command {
	o := records.Options{Server: records.ServerOptions{Timeout: 30 * time.Second}}
	var files serve.TLSFiles
	flags = append(flags, dbFlag(&o.DB), textFlag(&o.Prefix, "prefix", "the table's Options.Prefix, as `text`"))
	flags = append(flags, serverFlags(&o.Server.Timeout, &files)...)
	return a.dataCommand(&o.Options, synopsis, usage, func(ctx context.Context, args []string) (err error) {
		o.Server.Password = os.Getenv("RESIDE_AUTH")
		if files != (serve.TLSFiles{}) {
			if o.Server.TLS, err = files.Client(); err != nil {
				return err
			}
		}
		return do(ctx, &o, args)
	}, flags...)
}

func allowFlags(to *records.Allow) []cli.Flag {
	return []cli.Flag{
		boolFlag(&to.Duplicates, "allow-duplicates", "write although a unique index cannot be checked"),
		boolFlag(&to.Pending, "allow-pending", "leave more than 256 records for the program to index"),
		boolFlag(&to.Mismatch, "allow-mismatch", "write records that do not fit the table's stored types"),
		boolFlag(&to.Replace, "replace", "replace or create a whole record, even if that clears fields or reverts a later change"),
	}
}

func (a *app) tableList() *cli.Command {
	return a.tableCommand("list DATA", "list the tables with their sizes and indexes",
		func(ctx context.Context, o *records.Options, args []string) error { return o.List(ctx, args[0]) })
}

func (a *app) tableGet() *cli.Command {
	return a.tableCommand("get DATA TABLE KEY", "show the record with a key",
		func(ctx context.Context, o *records.Options, args []string) error {
			return o.Get(ctx, args[0], args[1], args[2])
		})
}

func (a *app) tableFind() *cli.Command {
	var search records.Search
	condition := func(to **string, name, usage string) cli.Flag {
		text := new(string)
		return &cli.StringFlag{Name: name, Usage: usage, Destination: text, Validator: func(string) error {
			*to = text
			return nil
		}}
	}
	return a.tableCommand("find DATA TABLE [VALUE]", "show the records with a value, or in a range, of an index or the keys",
		func(ctx context.Context, o *records.Options, args []string) error {
			if len(args) > 2 {
				search.Equal = &args[2]
			}
			return o.Find(ctx, args[0], args[1], search)
		},
		textFlag(&search.Index, "index", "search the index with this `name` instead of the keys"),
		condition(&search.From, "from", "the first `value` of the range"),
		condition(&search.To, "to", "the last `value` of the range"),
		condition(&search.StartsWith, "starts-with", "select the strings that start with this `text`"),
		boolFlag(&search.Reverse, "reverse", "show the records in descending order"),
		intFlag(&search.Limit, "limit", "the greatest `number` of records to show; 0 means all"))
}

func (a *app) tableExport() *cli.Command {
	return a.tableCommand("export DATA TABLE [FILE]", "write a table as JSON Lines, by default to standard output",
		func(ctx context.Context, o *records.Options, args []string) error {
			outFile := "-"
			if len(args) > 2 {
				outFile = args[2]
			}
			return o.Export(ctx, args[0], args[1], outFile)
		})
}

func (a *app) tableImport() *cli.Command {
	var allow records.Allow
	return a.tableCommand("import STORE TABLE FILE", "store the records of an export, or lines of get or find",
		func(ctx context.Context, o *records.Options, args []string) error {
			return o.Import(ctx, args[0], args[1], args[2], allow)
		}, allowFlags(&allow)...)
}

func (a *app) tableSet() *cli.Command {
	var allow records.Allow
	return a.tableCommand("set STORE TABLE KEY JSON", "change the given fields of a record",
		func(ctx context.Context, o *records.Options, args []string) error {
			return o.Set(ctx, args[0], args[1], args[2], args[3], allow)
		}, allowFlags(&allow)...)
}

func (a *app) tableRemove() *cli.Command {
	return a.tableCommand("remove STORE TABLE KEY", "remove a record, and show it",
		func(ctx context.Context, o *records.Options, args []string) error {
			return o.Remove(ctx, args[0], args[1], args[2])
		})
}

func (a *app) tableVerify() *cli.Command {
	return a.tableCommand("verify DATA", "check that the records and the indexes of each table agree",
		func(ctx context.Context, o *records.Options, args []string) error { return o.Verify(ctx, args[0]) })
}
