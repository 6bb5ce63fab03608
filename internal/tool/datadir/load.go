package datadir

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"slices"
	"time"

	"github.com/residedb/reside/internal/tool/file"
	"github.com/residedb/reside/persist"
	"github.com/residedb/reside/persist/snapshot"
	"github.com/residedb/reside/store"
)

// Now is the point behind all that a store has.
func Now() store.Point { return store.Point{Time: time.UnixMilli(math.MaxInt64)} }

// Load makes a store in memory of what the files had at a point, with as many databases as
// that needs. Older parts of the log may be in archives.
func (v *View) Load(ctx context.Context, at store.Point, archives ...fs.FS) (*store.Store, error) {
	name, about, err := v.Base(at)
	if err != nil {
		return nil, err
	}
	if name == "" && len(archives) == 0 && len(v.Names(Snapshots)) > 0 && len(v.Names(Segments)) == 0 {
		return nil, fmt.Errorf("%w: the snapshots are of a later point, and there is no log", persist.ErrGap)
	}
	s, err := file.Fitting(ctx, func(databases int) (*store.Store, error) {
		defer v.Metered("reading")()
		var base io.Reader
		if name != "" {
			base = v.Reader(name)
		}
		return store.OpenPast(ctx, base, at, store.Options{Databases: max(databases, about.Databases)}, append(archives, v)...)
	})
	var damage *persist.DamageError
	if errors.As(err, &damage) && damage.File == "backup" { // as OpenPast calls any snapshot
		damage.File = name
		return nil, damage
	}
	return s, err
}

// Base finds the newest snapshot that is not later than a point, "" if there is none.
func (v *View) Base(at store.Point) (name string, about persist.Snapshot, err error) {
	for _, name := range slices.Backward(v.Names(Snapshots)) {
		r, err := snapshot.NewReader(v.Reader(name), snapshot.Options{Name: name})
		if err != nil {
			return "", about, err
		}
		if a := r.About(); at.Position > 0 && a.Position <= at.Position || a.Clock <= at.Time.UnixMilli() {
			return name, a, nil
		}
	}
	return "", about, nil
}
