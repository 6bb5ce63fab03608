package datadir

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"math"
	"slices"
	"time"

	"github.com/residedb/reside/internal/cli/file"
	"github.com/residedb/reside/persist"
	"github.com/residedb/reside/persist/snapshot"
	"github.com/residedb/reside/store"
)

// Now is the point behind all that a store has.
func Now() store.Point { return store.Point{Time: time.UnixMilli(math.MaxInt64)} }

// Load makes a store in memory of what the files had at a point, with as many databases as
// that needs. Older parts of the log may be in archives.
func (v *View) Load(ctx context.Context, at store.Point, archives ...fs.FS) (*store.Store, error) {
	name, about, later, err := v.base(at)
	if err != nil {
		return nil, err
	}
	archives = append(archives, v)
	s, err := file.OpenSized(ctx, func(databases int) (*store.Store, error) {
		defer v.Metered("reading")()
		var base io.Reader
		if name != "" {
			base = v.Reader(name)
		}
		// No expiry moves the position of a follower.
		return store.OpenPast(ctx, base, at, store.Options{Databases: max(databases, about.Databases), Follower: later > 0}, archives...)
	})
	var corruption *persist.CorruptionError
	if errors.As(err, &corruption) && corruption.File == "backup" { // as OpenPast calls any snapshot
		corruption.File = name
		return nil, corruption
	}
	return s, err
}

// base finds the newest snapshot that is not later than a point, "" if there is none, and the
// position of the one behind it, 0 if there is none.
func (v *View) base(at store.Point) (name string, about persist.Snapshot, later int64, err error) {
	for _, name := range slices.Backward(v.Names(Snapshots)) {
		r, err := snapshot.NewReader(v.Reader(name), snapshot.Options{Name: name})
		if err != nil {
			return "", about, 0, err
		}
		a := r.About()
		if at.Position > 0 && a.Position <= at.Position || a.Clock <= at.Time.UnixMilli() {
			return name, a, later, nil
		}
		later = a.Position
	}
	return "", about, later, nil
}
