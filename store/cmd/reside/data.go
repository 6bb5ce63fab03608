package main

import (
	"context"

	"github.com/urfave/cli/v3"

	"github.com/residedb/reside/internal/cli/console"
	"github.com/residedb/reside/internal/cli/dump"
)

// dataCommand returns a subcommand that reads data in any supported format. It adds the flags --skip and
// --databases.
func (a *app) dataCommand(o *dump.Options, synopsis, usage string, do func(context.Context, []string) error, flags ...cli.Flag) *cli.Command {
	o.Console = a.Console
	return a.command(synopsis, usage, func(ctx context.Context, args []string) error {
		if err := o.Check(); err != nil {
			return err
		}
		return do(ctx, args)
	}, append(flags,
		&cli.BoolFlag{Name: "skip", Usage: "leave out what Reside does not have, such as values of modules", Destination: &o.Skip},
		intFlag(&o.Databases, "databases", "the `number` of databases to read a file into; 0 is as many as it needs"))...)
}

func matchFlag(to *string) cli.Flag {
	return textFlag(to, "match", "only the keys of a `pattern`, as KEYS takes it")
}

func typeFlag(to *string) cli.Flag { return textFlag(to, "type", "only the values of a `type`") }

func dbFlag(to *int) cli.Flag { return intFlag(to, "db", "the `number` of the database") }

func asFlag(to *string) cli.Flag {
	return textFlag(to, "as", "the `form` to write, whatever the name says: rdb, backup, jsonl or json")
}

func (a *app) get() *cli.Command {
	var o dump.Options
	var db int
	return a.dataCommand(&o, "get DATA KEY", "show a value of a store or a file", func(ctx context.Context, args []string) error {
		return o.Get(ctx, args[0], db, args[1])
	}, dbFlag(&db))
}

func (a *app) keys() *cli.Command {
	var o dump.Options
	var db int
	return a.dataCommand(&o, "keys DATA [PATTERN]", "list the keys of a store or a file", func(ctx context.Context, args []string) error {
		if len(args) > 1 {
			o.Match = args[1]
		}
		return o.Keys(ctx, args[0], db)
	}, dbFlag(&db), typeFlag(&o.Type))
}

func (a *app) convert() *cli.Command {
	var o dump.Options
	return a.dataCommand(&o, "convert DATA FILE", "make a dump of Redis, a backup or JSON of any data", func(ctx context.Context, args []string) error {
		return o.Convert(ctx, args[0], args[1])
	}, matchFlag(&o.Match), typeFlag(&o.Type), asFlag(&o.As))
}

func (a *app) merge() *cli.Command {
	var o dump.Options
	to, rule := "", string(dump.Fail)
	return a.dataCommand(&o, "merge DATA...", "make one file of the data of several shards", func(ctx context.Context, args []string) error {
		if to == "" {
			return console.UsageError("--output says which file to write")
		}
		return o.Merge(ctx, args, to, dump.Rule(rule))
	},
		&cli.StringFlag{Name: "output", Aliases: []string{"o"}, Usage: "the `file` to write", Destination: &to},
		textFlag(&rule, "on-conflict", "the `rule` for a key that shards have differently: fail, first or last"),
		matchFlag(&o.Match), typeFlag(&o.Type), asFlag(&o.As))
}

func (a *app) summary() *cli.Command {
	o := dump.Options{Top: 10}
	return a.dataCommand(&o, "summary DATA", "count keys and bytes by type and lifetime, and find the biggest", func(ctx context.Context, args []string) error {
		return o.Summary(ctx, args[0])
	}, matchFlag(&o.Match), typeFlag(&o.Type), intFlag(&o.Top, "top", "the `number` of biggest keys to show"))
}

func (a *app) diff() *cli.Command {
	var o dump.Options
	return a.dataCommand(&o, "diff DATA DATA", "show the keys that two stores or files do not have alike", func(ctx context.Context, args []string) error {
		return o.Diff(ctx, args[0], args[1])
	}, matchFlag(&o.Match), typeFlag(&o.Type))
}
