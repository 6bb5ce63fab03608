// Package datadir reads the directory of a store without locking or modifying it, even while the store is open. It
// also creates new store directories atomically.
package datadir

import (
	"context"
	"fmt"

	"github.com/residedb/reside/internal/cli/console"
	"github.com/residedb/reside/internal/persist/vfs"
	"github.com/residedb/reside/internal/persist/vfs/dirview"
)

// Glob patterns for the files of a store. The names sort by age.
const (
	Snapshots   = dirview.Snapshots
	Segments    = dirview.Segments
	TailBuffers = dirview.TailBuffers
)

// Find returns the names of the files in dir that match one of the patterns.
func Find(dir string, patterns ...string) []string { return dirview.Find(dir, patterns...) }

// Has reports whether any file in dir matches one of the patterns.
func Has(dir string, patterns ...string) bool { return len(Find(dir, patterns...)) > 0 }

// IsStore reports whether dir contains a snapshot or a log segment.
func IsStore(dir string) bool { return dirview.IsStore(dir) }

// RejectForeign returns an error if dir belongs to a cluster node or is the bucket of a continuous backup.
func RejectForeign(dir string) error {
	if err := vfs.RejectNodeDir(dir); err != nil {
		return fmt.Errorf("%s: %w", dir, err)
	}
	return RejectBucket(dir)
}

// View is a dirview.View that can show the progress of reads.
type View struct {
	*dirview.View
	console *console.Console
}

// Open opens the files of the store in dir for reading. The returned View includes everything that was written to
// them before the call.
func Open(ctx context.Context, dir string, c *console.Console) (*View, error) {
	if err := RejectForeign(dir); err != nil {
		return nil, err
	}
	v, err := dirview.Open(ctx, dir)
	if err != nil {
		return nil, err
	}
	if len(v.Names("*")) == 0 && !Has(dir, LockName) {
		return nil, fmt.Errorf("%s is not the directory of a store: it has no snapshot and no log", dir)
	}
	return &View{v, c}, nil
}

// Metered shows a progress bar for reads from v's files. The returned function removes the bar.
func (v *View) Metered(label string) (end func()) {
	meter := v.console.Meter(label, v.Size())
	v.OnRead = meter.Add
	return meter.End
}
