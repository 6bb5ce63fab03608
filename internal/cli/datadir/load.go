package datadir

import (
	"cmp"
	"context"
	"errors"
	"io"
	"io/fs"
	"log/slog"
	"math"
	"slices"
	"time"

	"github.com/residedb/reside/internal/base/asynclog"
	"github.com/residedb/reside/internal/cli/file"
	"github.com/residedb/reside/persist"
	"github.com/residedb/reside/persist/snapshot"
	"github.com/residedb/reside/store"
)

// Now returns a recovery point that is later than every transaction of a store.
func Now() store.Point { return store.Point{Time: time.UnixMilli(math.MaxInt64)} }

// Load returns an in-memory store with the data of v's files. The store has as many databases as that data needs.
func (v *View) Load(ctx context.Context) (*store.Store, error) {
	return v.load(ctx, Now(), store.Options{}, nil)
}

// LoadAt is like Load, but returns the data at the given recovery point, as a follower. A follower does not delete
// expired keys, which would advance its position, so a backup of it can serve as the base of a later recovery.
// archives may supply older log segments. log, if not nil, receives the time of the result.
func (v *View) LoadAt(ctx context.Context, at store.Point, log *slog.Logger, archives ...fs.FS) (*store.Store, error) {
	return v.load(ctx, at, store.Options{Follower: true, Logger: log}, archives)
}

func (v *View) load(ctx context.Context, at store.Point, o store.Options, archives []fs.FS) (*store.Store, error) {
	name, about, err := v.base(at)
	if err != nil {
		return nil, err
	}
	archives = append(archives, v)
	o.Logger = cmp.Or(o.Logger, asynclog.PanicsOnly)
	s, err := file.OpenSized(ctx, func(databases int) (*store.Store, error) {
		defer v.Metered("reading")()
		var base io.Reader
		if name != "" {
			base = v.Reader(name)
		}
		o.Databases = max(databases, about.Databases)
		return store.OpenPast(ctx, base, at, o, archives...)
	})
	var corruption *persist.CorruptionError
	if errors.As(err, &corruption) && corruption.File == "backup" { // OpenPast's name for any snapshot
		corruption.File = name
		return nil, corruption
	}
	return s, err
}

// base finds the snapshot from which recovery to the point at starts: the newest one that is not after that point.
// It returns the snapshot's file name and its header, or an empty name if there is no such snapshot.
func (v *View) base(at store.Point) (name string, about persist.Snapshot, err error) {
	for _, name := range slices.Backward(v.Names(Snapshots)) {
		r, err := snapshot.NewReader(v.Reader(name), snapshot.Options{Name: name})
		if err != nil {
			return "", about, err
		}
		a := r.About()
		beforePosition := at.Position > 0 && a.Position <= at.Position
		if beforePosition || a.Clock <= at.Time.UnixMilli() {
			return name, a, nil
		}
	}
	return "", about, nil
}
