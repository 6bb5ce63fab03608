package store

import (
	"context"
	"fmt"

	"github.com/residedb/reside/internal/persist/snapdir"
	"github.com/residedb/reside/internal/persist/vfs/dirview"
	"github.com/residedb/reside/persist"
	"github.com/residedb/reside/persist/appendlog"
	"github.com/residedb/reside/persist/snapshot"
)

// A Verification describes the files in a store's directory.
type Verification struct {
	Snapshots []VerifiedSnapshot // oldest first
	Segments  []appendlog.Report // the log segments, in order
	Position  int64              // the position that the store would have after Open
}

// A VerifiedSnapshot is the result of checking one snapshot file.
type VerifiedSnapshot struct {
	Name string // file name
	Size int64  // file size in bytes
	snapshot.Report
	Err error // the problem found, or nil
}

// Verify reads and checks every file in a store's directory, without opening the store or changing anything. O(size
// of the files).
//
// It returns the error that Open would return, such as a *persist.CorruptionError with the file and offset.
// Corruption in an older snapshot does not prevent Open, so it is reported only in the Verification. If the store
// is open meanwhile, the end of its log may appear truncated.
func Verify(ctx context.Context, dir string) (Verification, error) {
	var v Verification
	if err := rejectForeignDir(dir); err != nil {
		return v, err
	}
	files, err := dirview.Open(ctx, dir)
	if err != nil {
		return v, err
	}
	defer files.Close()
	newest, err := v.verifySnapshots(ctx, snapdir.New(files.Dir(), snapdir.Options{}))
	if err != nil {
		return v, err
	}
	v.Position = newest.Position
	v.Segments, err = appendlog.Verify(ctx, files, newest.History, newest.Position)
	for _, s := range v.Segments {
		v.Position = max(v.Position, s.Last)
	}
	return v, err
}

// verifySnapshots checks the snapshots in dir and records each result in v. It returns the metadata of the newest
// snapshot. It returns an error if that snapshot cannot be read or if ctx is done. Errors
// in older snapshots are only recorded in v.
func (v *Verification) verifySnapshots(ctx context.Context, dir *snapdir.Directory) (newest persist.Snapshot, err error) {
	files, err := dir.List()
	for _, f := range files {
		s := VerifiedSnapshot{Name: f.Name, Size: f.Size}
		s.Report, s.Err = dir.Verify(ctx, f.Name)
		if ctx.Err() != nil {
			return newest, ctx.Err()
		}
		v.Snapshots = append(v.Snapshots, s)
		newest = s.About
		err = s.Err
	}
	if err != nil {
		err = fmt.Errorf("reside: cannot read the newest snapshot: %w", err)
	}
	return newest, err
}
