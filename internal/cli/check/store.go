package check

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"

	"github.com/residedb/reside/internal/base/asynclog"
	"github.com/residedb/reside/internal/bridge"
	"github.com/residedb/reside/internal/cli/console"
	"github.com/residedb/reside/internal/cli/datadir"
	"github.com/residedb/reside/internal/cli/file"
	"github.com/residedb/reside/internal/persist/durable"
	"github.com/residedb/reside/persist"
	"github.com/residedb/reside/store"
)

// Store checks the snapshots and the log of the store in dir.
func Store(ctx context.Context, c *console.Console, dir string) (result Result, err error) {
	v, err := datadir.Open(ctx, dir, c)
	if err != nil {
		return result, err
	}
	defer v.Close()
	report, err := v.Verify(ctx)
	if err != nil && !datadir.IsCorruption(err) {
		return result, err
	}
	corruption := new(persist.CorruptionError)
	result.Records = report.Position
	result.Warning = report.Warning()
	if err != nil {
		result.Problem = err.Error()
		result.hasRemedy = errors.As(err, new(*durable.CloseSnapshotError))
		errors.As(err, &corruption)
	}
	for _, s := range report.Segments {
		switch {
		case s.Name == corruption.File:
			result.File = s.Name
			result.Offset = corruption.Offset
			result.Records = s.Last
		case err == nil && s.Torn > 0 && s.Name == slices.Max(v.Names(datadir.Segments)):
			result.File = s.Name
			result.Offset = s.Bytes - s.Torn
			result.Problem = fmt.Sprintf("%s ends with %d bytes that are torn", s.Name, s.Torn)
		}
	}
	result.OK = result.Problem == ""
	return result, nil
}

// fixStore repairs the store in dir by opening it with Options.Repair. It first saves copies of the data that
// Repair would discard: an incomplete write at the end of the log, and the memory-mapped file that buffers the
// newest records.
func fixStore(ctx context.Context, c *console.Console, dir string) (Result, error) {
	lock, err := datadir.Lock(dir)
	if err != nil {
		return Result{}, err
	}
	const pattern = "log-*.damaged*"
	before := datadir.Find(dir, pattern)
	r, err := Store(ctx, c, dir)
	if err == nil && r.File != "" {
		err = r.saveTornTail(dir)
	}
	if err := errors.Join(err, lock.Close()); err != nil || r.File == "" {
		return r, err
	}
	s, err := file.OpenSized(ctx, func(databases int) (*store.Store, error) {
		// Open as a follower, which neither expires keys nor starts a new history.
		o := store.Options{
			Databases:     databases,
			Follower:      true,
			Logger:        asynclog.PanicsOnly,
			Repair:        true,
			GrowthPercent: -1,
		}
		bridge.OptionsOf(&o).IgnoreRedisFiles = true
		return store.OpenContext(ctx, dir, o)
	})
	if err != nil {
		return r, err
	}
	for _, name := range datadir.Find(dir, pattern) {
		if !slices.Contains(before, name) {
			r.Kept = append(r.Kept, filepath.Join(dir, name))
		}
	}
	r.OK = true
	return r, s.Close()
}

func (r *Result) saveTornTail(dir string) error {
	offset := r.Offset
	for _, name := range append([]string{r.File}, datadir.Find(dir, datadir.TailBuffers)...) {
		kept, _, err := saveTail(filepath.Join(dir, name), offset)
		if err != nil {
			return err
		}
		r.Kept = append(r.Kept, kept)
		offset = 0
	}
	return nil
}
