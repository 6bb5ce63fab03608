package store

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"slices"
	"time"

	"github.com/residedb/reside/internal/base/ctxcall"
	"github.com/residedb/reside/internal/persist/durable"
	"github.com/residedb/reside/internal/persist/snapdir"
	"github.com/residedb/reside/internal/persist/wal"
	"github.com/residedb/reside/persist"
	"github.com/residedb/reside/persist/snapshot"
)

// A Point is a point in a store's past. At most one of its fields may be set, and OpenPast needs one.
type Point struct {
	// Position selects the state after the transaction with that position.
	Position int64
	// Time selects the state before the first transaction that is later than Time by the store's clock. If the
	// clock was set back, transactions after that one may have earlier times; they are not applied. Times are
	// whole milliseconds. Single writes that the log flushes together, within about 10 ms, have the time of the first.
	Time time.Time
}

// OpenPast performs point-in-time recovery: it returns an in-memory store with the contents that a store had at p.
// It loads backup, which must be older than p, and replays the append log after it. backup is nil for a store that
// started empty. o must not set a field of [Durability]. O(size of the backup and the log).
//
// The logs are the directories that hold the log's segments: the store's directory, an archive of older segments,
// or both. Use os.DirFS for a directory of the operating system. OpenPast does not modify them. A store's directory
// has the log only since the last rewrite, and a change causes one within a day. To reach further back, set
// Options.Backup and use [OpenBackup].
//
// OpenPast returns ErrBackupTooNew if the backup was taken after p, and persist.ErrGap if log records are missing.
// To continue from the recovered state, call Backup on the result and Restore that in a persistent store.
//
// The log does not record a restore, so recovery to a time after one needs a backup that was taken after it. With an
// older backup, OpenPast returns persist.ErrGap, or persist.ErrHistory if the store was restored into a new
// directory. A position always refers to the history of the backup.
//
// An archive may lack the newest segments, and OpenPast cannot tell a missing end of the log from an idle store. It
// therefore logs the time of the last transaction to o.Logger, with a warning if the log ends before p.
func OpenPast(ctx context.Context, backup io.Reader, p Point, o Options, logs ...fs.FS) (*Store, error) {
	if err := o.checkInMemory("OpenPast"); err != nil {
		return nil, err
	}
	var in persist.SnapshotReader
	if backup != nil {
		r, err := snapshot.NewReader(ctxcall.Reader(ctx, backup), snapshot.Options{Name: "backup"})
		if err != nil {
			return nil, err
		}
		defer func() { _ = r.Close() }()
		in = r
	}
	to := durable.Point{Position: p.Position}
	if !p.Time.IsZero() {
		to.Time = p.Time.UnixMilli()
	}
	if (to.Position == 0) == (to.Time == 0) || to.Position < 0 {
		return nil, ErrOptions
	}
	e := newEngine(o)
	var reached bool
	from, err := durable.OpenPast(ctx, e, in, to, func(history string, after int64, apply func(persist.Record) error) (found persist.Recovery, err error) {
		want := wal.Range{History: history, After: after, UpTo: to.Position, Until: to.Time}
		found, reached, err = replayPast(ctx, want, apply, logs)
		return found, err
	})
	if err != nil {
		e.Close()
		return nil, err
	}
	level := slog.LevelInfo
	message := "past state loaded"
	if !reached {
		level = slog.LevelWarn
		message = "log ends before the requested time: the store was idle, or later segments are missing"
	}
	e.Log().Emit("recovery", level, message, "position", from.Position, "as_of", time.UnixMilli(from.Clock).UTC())
	e.Log().FlushDefault()
	s := newStore(e, o.Backlog)
	s.origin = &from
	return s, nil
}

// errReached stops a replay at the first record after the requested time.
var errReached = errors.New("reside: replay has reached the requested time")

// replayPast calls apply for each log record in the range given by the parameter want, and returns how far it got.
//
// If the range ends at a time, only a later record proves that all transactions up to that time were replayed. Without
// one, reached is false. It is an error if the snapshots in logs show that the store continued without a log, or
// under another history ID.
func replayPast(ctx context.Context, want wal.Range, apply func(persist.Record) error, logs []fs.FS) (found persist.Recovery, reached bool, err error) {
	var saved, newest []persist.Snapshot
	for _, dir := range logs { // before the log, because the store may be running
		if all := snapshotsIn(dir); len(all) > 0 {
			saved = append(saved, all...)
			newest = append(newest, all[len(all)-1])
		}
	}
	until := want.Until
	want.Until = 0
	found, err = wal.ReplayRange(ctx, want, func(r persist.Record) error {
		if until != 0 && r.Clock > until {
			return errReached
		}
		return apply(r)
	}, logs...)
	history := cmp.Or(want.History, found.History)
	replaced := func(s persist.Snapshot) bool { return history != "" && s.History != history }
	later := func(s persist.Snapshot) bool { return !replaced(s) && s.Position > found.Position }
	switch {
	case errors.Is(err, errReached):
		return found, true, nil
	case err != nil || until == 0:
		return found, err == nil, err
	case slices.ContainsFunc(newest, replaced):
		err = fmt.Errorf("reside: the backup's log ends at position %d, before the requested time, and the store has since "+
			"been restored or replaced; use a later backup, or the store's previous directory: %w", found.Position, persist.ErrHistory)
	case slices.ContainsFunc(saved, later):
		err = fmt.Errorf("reside: log ends at position %d, before the requested time: %w", found.Position, persist.ErrGap)
	}
	return found, false, err
}

// snapshotsIn returns the metadata of the readable snapshots in dir, oldest first.
func snapshotsIn(dir fs.FS) (all []persist.Snapshot) {
	names, _ := fs.Glob(dir, snapdir.Pattern)
	slices.Sort(names)
	for _, name := range names {
		f, err := dir.Open(name)
		if err != nil {
			continue
		}
		if r, err := snapshot.NewReader(f, snapshot.Options{}); err == nil {
			all = append(all, r.About())
		}
		_ = f.Close()
	}
	return all
}
