// Package backup implements the commands that take, verify and restore backups of a store's directory, recover a
// store to a point in time, and print its log.
package backup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/residedb/reside/internal/base/timetext"
	"github.com/residedb/reside/internal/cli/console"
	"github.com/residedb/reside/internal/cli/datadir"
	"github.com/residedb/reside/internal/cli/file"
	"github.com/residedb/reside/persist"
	"github.com/residedb/reside/persist/snapshot"
	"github.com/residedb/reside/store"
)

// Take writes a backup of the current state of the store in dir to outFile.
func Take(ctx context.Context, c *console.Console, dir, outFile string) error {
	return Source{Dir: dir}.save(ctx, c, datadir.Now(), nil, outFile)
}

// Source locates the files for point-in-time recovery. Each field may be empty.
type Source struct {
	Dir     string // the store's directory
	Archive string // a directory with archived log segments
	Base    string // a backup to start from, instead of a snapshot of Dir

	Bucket persist.Bucket // a continuous backup, instead of all other fields
}

// ParsePoint returns the recovery point given either as a log position or as a time in timeText. Exactly one of the
// two must be set.
func ParsePoint(position int64, timeText string) (p store.Point, err error) {
	if position < 0 || (position == 0) == (timeText == "") {
		return p, console.UsageError("specify exactly one of --position (1 or greater) and --time")
	}
	p.Position = position
	if timeText != "" {
		p.Time, err = ParseTime(timeText)
	}
	return p, err
}

// ParseTime parses a time as timetext.Parse does, or a ten-digit Unix time in seconds.
func ParseTime(s string) (time.Time, error) {
	if seconds, err := strconv.ParseUint(s, 10, 64); err == nil && len(s) == len("1700000000") { // the length rules out a date or milliseconds
		return time.Unix(int64(seconds), 0), nil
	}
	t, err := timetext.Parse(s)
	if err != nil {
		return t, console.Usagef("invalid time %q: use RFC 3339 with a time zone, such as 2026-11-29T12:00:00Z, or Unix seconds", s)
	}
	return t, nil
}

// Past performs point-in-time recovery: it loads the store in src as it was at point, and writes a backup of that
// state to outFile. For a bucket, the zero point selects the newest state.
func Past(ctx context.Context, c *console.Console, src Source, point store.Point, outFile string) error {
	if point.Time.After(time.Now()) {
		c.Notef("warning: the time is in the future, so the result has all transactions")
	}
	err := src.save(ctx, c, point, c.Logger(), outFile)
	if src.Bucket != nil {
		return err
	}

	var missing []string
	if src.Base == "" {
		missing = append(missing, "--base with an earlier backup")
	}
	if src.Archive == "" {
		missing = append(missing, "--archive if you have an archive of older log segments")
	}
	if len(missing) > 0 && (errors.Is(err, persist.ErrGap) || errors.Is(err, persist.ErrHistory)) {
		return fmt.Errorf("%w; to reach further back, pass %s", err, strings.Join(missing, ", and "))
	}
	return err
}

// save writes a backup of the source's state at point to outFile. log may be nil.
func (from Source) save(ctx context.Context, c *console.Console, point store.Point, log *slog.Logger, outFile string) error {
	s, err := from.load(ctx, c, point, log)
	if err != nil {
		return err
	}
	defer func() { _ = s.Close() }()
	result := backupResult{File: outFile}
	err = file.Save(outFile, c, func(w io.Writer) (err error) {
		result.Position, err = file.WriteBackup(ctx, c, s, w)
		return err
	})
	if err == nil && result.Position == 0 && point != datadir.Now() {
		c.Notef("warning: the store had no transaction at that point, so the result is empty")
	}
	if err != nil || outFile == "-" {
		return err
	}
	return c.Print(result)
}

type backupResult struct {
	File     string `json:"file"`
	Position int64  `json:"position"`
}

// String returns the backup's file name and position.
func (t backupResult) String() string { return fmt.Sprintf("%s has position %d", t.File, t.Position) }

// load returns an in-memory follower with the state of the source at the given point; see datadir.View.LoadAt.
func (from Source) load(ctx context.Context, con *console.Console, at store.Point, log *slog.Logger) (*store.Store, error) {
	if from.Bucket != nil {
		return store.OpenBackup(ctx, from.Bucket, at, store.Options{Follower: true, Logger: log})
	}

	var logs []fs.FS
	if from.Archive != "" {
		if _, err := os.Stat(from.Archive); err != nil {
			return nil, err
		}
		if err := datadir.RejectForeign(from.Archive); err != nil {
			return nil, err
		}
		logs = append(logs, os.DirFS(from.Archive))
	}
	if from.Dir != "" {
		v, err := datadir.Open(ctx, from.Dir, con)
		if err != nil {
			return nil, err
		}
		defer v.Close()
		if from.Base == "" {
			return v.LoadAt(ctx, at, log, logs...)
		}
		logs = append(logs, v)
		if at.Position != 0 && !from.sameHistory(con, v) {
			con.Notef("warning: %s was restored or replaced after %s was taken, so the position refers to the earlier data", from.Dir, from.Base)
		}
	}
	return file.OpenSized(ctx, func(databases int) (*store.Store, error) {
		var base io.Reader
		if from.Base != "" {
			in, err := open(con, from.Base)
			if err != nil {
				return nil, err
			}
			defer func() { _ = in.Close() }()
			base = in
		}
		return store.OpenPast(ctx, base, at, store.Options{Databases: databases, Follower: true, Logger: log}, logs...)
	})
}

// sameHistory reports whether the base has the history ID of the newest snapshot in v. It returns true if either cannot
// be read, or if the base is not a regular file, and so may be readable only once.
func (from Source) sameHistory(c *console.Console, v *datadir.View) bool {
	names := v.Names(datadir.Snapshots)
	if info, err := os.Stat(from.Base); err != nil || !info.Mode().IsRegular() || len(names) == 0 {
		return true
	}
	in, err := open(c, from.Base)
	if err != nil {
		return true
	}
	defer func() { _ = in.Close() }()
	base, baseErr := snapshot.NewReader(in, snapshot.Options{})
	newest, err := snapshot.NewReader(v.Reader(names[len(names)-1]), snapshot.Options{})
	return baseErr != nil || err != nil || base.About().History == newest.About().History
}
