package app

import (
	"context"
	"time"

	"github.com/urfave/cli/v3"

	"github.com/residedb/reside/internal/cli/backup"
	"github.com/residedb/reside/internal/cli/check"
	"github.com/residedb/reside/internal/cli/console"
	"github.com/residedb/reside/internal/cli/datadir"
	"github.com/residedb/reside/internal/cli/file"
	"github.com/residedb/reside/store"
)

func (a *app) inspect() *cli.Command {
	return a.command("inspect DIR", "show the files of a store, and count its keys", func(ctx context.Context, args []string) error {
		return corruptionAsAnswer(backup.Inspect(ctx, a.Console, args[0]))
	})
}

func (a *app) backup() *cli.Command {
	return a.command("backup DIR FILE", "write a backup of a store, which may be running", func(ctx context.Context, args []string) error {
		return backup.Take(ctx, a.Console, args[0], args[1])
	})
}

func (a *app) verify() *cli.Command {
	const usage = "check that a store can be opened, or a backup be restored"
	return a.command("verify DIR|FILE|BUCKET", usage, func(ctx context.Context, args []string) error {
		if datadir.IsBucket(args[0]) {
			b, err := datadir.OpenBucket(args[0], a.openURL)
			if err != nil {
				return err
			}
			return corruptionAsAnswer(backup.VerifyBucket(ctx, a.Console, b))
		}
		if file.IsDir(args[0]) {
			return corruptionAsAnswer(backup.VerifyDir(ctx, a.Console, args[0]))
		}
		return corruptionAsAnswer(backup.VerifyFile(ctx, a.Console, args[0]))
	})
}

func (a *app) restore() *cli.Command {
	return a.command("restore FILE DIR", "restore a backup into a new or empty directory", func(ctx context.Context, args []string) error {
		return backup.Restore(ctx, a.Console, args[0], args[1])
	})
}

func (a *app) past() *cli.Command {
	var from backup.Source
	var position int64
	var when string
	positionOption := positionFlag(&position, "position", "the `number` of the last transaction to include")
	timeOption := textFlag(&when, "time", "include transactions up to this `time`, such as 2026-11-29T12:00:00Z")
	const usage = "write a backup of a store as of an earlier position or time"
	return a.command("past DIR|BUCKET FILE", usage, func(ctx context.Context, args []string) (err error) {
		isBucket := datadir.IsBucket(args[0])
		wantsNewest := isBucket && !positionOption.IsSet() && !timeOption.IsSet()
		var at store.Point
		if !wantsNewest {
			if at, err = backup.ParsePoint(position, when); err != nil {
				return err
			}
		}
		if !isBucket {
			from.Dir = args[0]
			return backup.Past(ctx, a.Console, from, at, args[1])
		}
		if from.Base != "" || from.Archive != "" {
			return console.UsageError("--base and --archive do not apply to a continuous backup")
		}
		if from.Bucket, err = datadir.OpenBucket(args[0], a.openURL); err != nil {
			return err
		}
		return backup.Past(ctx, a.Console, from, at, args[1])
	},
		positionOption, timeOption,
		textFlag(&from.Archive, "archive", "a `directory` with archived log segments"),
		textFlag(&from.Base, "base", "a `backup` to start from, instead of a snapshot in DIR"))
}

func (a *app) log() *cli.Command {
	var after int64
	const usage = "show the transactions in the log of a store"
	return a.command("log DIR|BUCKET", usage, func(ctx context.Context, args []string) error {
		if datadir.IsBucket(args[0]) {
			b, err := datadir.OpenBucket(args[0], a.openURL)
			if err != nil {
				return err
			}
			return corruptionAsAnswer(backup.LogBucket(ctx, a.Console, b, after))
		}
		return corruptionAsAnswer(backup.Log(ctx, a.Console, args[0], after))
	}, positionFlag(&after, "after", "show only transactions after this `position`"))
}

func (a *app) check() *cli.Command {
	return a.command("check PATH", "check a Redis append-only file (AOF) or the log of a store", func(ctx context.Context, args []string) error {
		return corruptionAsAnswer(check.Check(ctx, a.Console, args[0]))
	})
}

func (a *app) fix() *cli.Command {
	var until time.Time
	return a.command("fix PATH", "truncate a corrupt AOF or log, and save the removed data next to it", func(ctx context.Context, args []string) error {
		return check.Fix(ctx, a.Console, args[0], until)
	}, &cli.StringFlag{
		Name: "until", Usage: "also remove Redis commands after this `time`, such as 2026-11-29T12:00:00Z or Unix seconds",
		Validator: func(s string) (err error) {
			until, err = backup.ParseTime(s)
			return err
		},
	})
}
