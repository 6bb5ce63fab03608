package store

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/residedb/reside/internal/bridge"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/persist/filetype"
	"github.com/residedb/reside/internal/persist/redisdata"
	"github.com/residedb/reside/internal/persist/vfs/dirview"
	"github.com/residedb/reside/persist/aof"
	"github.com/residedb/reside/persist/rdb"
	"github.com/residedb/reside/replicate"
)

// This file imports the data files of a Redis server into a new store, and keeps a store from starting beside files
// that it has not imported.

// An ImportSource names the data that [Open] imports into a new store; see Options.ImportFrom. The zero value names
// none. Sources can be compared with ==.
type ImportSource struct {
	path string
	// The importer needs all commands. As a field, it is linked only into programs that call RedisData.
	importer interface {
		load(ctx context.Context, s *Store, path string, progress func(Progress)) error
		checkImported(ctx context.Context, imports engine.Imports, dir, path string) (engine.Imports, error)
	}
}

// RedisData returns the source for the data of a stopped Redis server: an RDB file such as "dump.rdb", or an AOF such
// as "appendonlydir". A relative path starts at the store's directory. For an empty path it returns the zero value.
func RedisData(path string) ImportSource {
	if path == "" {
		return ImportSource{}
	}
	return ImportSource{path, redisImporter{}}
}

// String returns the path of the data.
func (src ImportSource) String() string { return src.path }

func (src ImportSource) isSet() bool { return src.importer != nil }

// usesRedisFiles reports whether Open must look for Redis's files. A custom backend may use them itself.
func (o *Options) usesRedisFiles() bool {
	return o.Snapshots == nil && !bridge.OptionsOf(o).IgnoreRedisFiles
}

// checkBeforeCreate returns the error that takeOverRedisFiles would return without reading a file, so that Open can
// fail before it has created anything in dir.
func checkBeforeCreate(dir string, o *Options) error {
	if !o.usesRedisFiles() || dirview.IsStore(dir) {
		return nil
	}
	d := &o.Durability
	if !d.ImportFrom.isSet() {
		return rejectRedisFiles(dir, o)
	}
	if d.Backup.To != nil {
		return nil // the file is not needed if the backup has data
	}
	_, err := os.Stat(d.ImportFrom.pathIn(dir))
	return d.ImportFrom.explain(err)
}

// takeOverRedisFiles imports Options.ImportFrom into a store that has never been written. Without that option, it
// returns an error if dir has Redis's files.
//
// The test is not whether Open has created the store, because a crash may have interrupted an earlier import.
func (s *Store) takeOverRedisFiles(ctx context.Context, dir string, o *Options) error {
	d := &o.Durability
	switch {
	case !o.usesRedisFiles(), !d.ImportFrom.isSet() && !s.eng.IsNew():
		return nil
	case !d.ImportFrom.isSet():
		return rejectRedisFiles(dir, o)
	case !s.eng.IsNew():
		// The data may have been removed on purpose, but a mistyped path would hide newer data.
		if _, err := os.Lstat(d.ImportFrom.pathIn(dir)); err != nil {
			s.eng.Log().Emit("import", slog.LevelWarn, "Options.ImportFrom does not exist, so the store has only the "+
				"data of its earlier import", "file", d.ImportFrom.pathIn(dir), "remedy", "correct the path, or remove the option")
		}
		return nil
	}
	if err := d.ImportFrom.importer.load(ctx, s, d.ImportFrom.pathIn(dir), d.Progress); err != nil {
		return d.ImportFrom.explain(err)
	}
	if d.Backup.To == nil {
		return nil
	}

	// The backup has begun with the empty store, which is what a restore would return until the import is uploaded.
	return s.SyncBackup(ctx)
}

// pathIn returns the path of the data for a store in dir.
func (src ImportSource) pathIn(dir string) string {
	if filepath.IsAbs(src.path) {
		return src.path
	}
	return filepath.Join(dir, src.path)
}

// explain names the option in err, which may be nil.
func (src ImportSource) explain(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("cannot import Options.ImportFrom %q: %w", src.path, err)
}

type redisImporter struct{}

// load atomically replaces the data of s with that of the RDB file or the AOF at path.
func (redisImporter) load(ctx context.Context, s *Store, path string, progress func(Progress)) error {
	hasSuffix := func(suffix string) bool { return strings.HasSuffix(path, suffix) }
	if slices.ContainsFunc([]string{".incr.aof", ".base.aof", ".base.rdb"}, hasSuffix) {
		return errOptions("the file is only a part of an AOF; name its directory instead")
	}
	sources := filetype.WithAlternatives(path)
	record, err := redisdata.Record(ctx, sources)
	if err != nil {
		return err
	}

	// An RDB file is also an AOF that has a preamble and no commands.
	options := AOFOptions{Replace: true, Progress: progress}
	err = redisdata.CheckCurrent(ctx, sources, s.eng.Databases(), func(e *engine.Engine, source string) error {
		_, err := newStore(e, replicate.Backlog{}).ImportAOF(ctx, source, options)
		return withSkipRemedy(err)
	})
	if err != nil {
		return err
	}
	report, err := s.importAOF(ctx, path, options, &record)
	if err != nil {
		return withSkipRemedy(err)
	}

	// As Redis does, the import accepts an AOF that a crash has cut off in the middle of a command.
	s.eng.Log().Emit("import", slog.LevelInfo, "Redis's data imported",
		"file", path, "keys", report.Keys, "incomplete_tail", report.Cut != nil)
	if omitted := omissions(report); len(omitted) > 0 {
		s.eng.Log().Emit("import metadata", slog.LevelWarn, "Redis's data imported without some metadata",
			"omitted", strings.Join(omitted, "; "))
	}
	return nil
}

// withSkipRemedy adds the remedy to an error for data that an import can skip. err may be nil.
func withSkipRemedy(err error) error {
	if u, ok := errors.AsType[*rdb.UnsupportedError](err); errors.Is(err, aof.ErrUnknown) || (ok && u.CanSkip) {
		return fmt.Errorf(`%w; to leave it out, import the result of "reside convert --skip"`, err)
	}
	return err
}

// omissions describes what an import has left out. Without the option Skip, that is only metadata.
func omissions(report AOFReport) (all []string) {
	if report.Snapshot != nil {
		for _, item := range report.Snapshot.Skipped {
			all = append(all, item.What)
		}
	}
	for _, command := range report.Skipped {
		all = append(all, "the command "+strings.ReplaceAll(command.Name, "|", " "))
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// checkImported returns an error unless the store in dir has imported the data at path. That may have been removed.
func (redisImporter) checkImported(ctx context.Context, imports engine.Imports, dir, path string) (engine.Imports, error) {
	imports, err := redisdata.CheckImported(ctx, imports, dir, filetype.WithAlternatives(path))
	if err == nil || ctx.Err() != nil {
		return imports, err
	}
	return imports, fmt.Errorf("%w; to keep the store's data, remove the option; to import Redis's data, use a new "+
		"directory and, for a backup, a new bucket", err)
}

// rejectRedisFiles returns an error if dir has data files of Redis.
func rejectRedisFiles(dir string, o *Options) error {
	names := filetype.RedisFiles(dir)
	if len(names) == 0 {
		return nil
	}
	names = slices.Clone(names[:min(len(names), 5)])
	for i, name := range names {
		names[i] = strconv.Quote(name)
	}
	if o.Follower { // it cannot import
		return fmt.Errorf("%w: a new follower would start beside Redis's data in %s; use another directory",
			os.ErrExist, strings.Join(names, ", "))
	}
	choice := "store.RedisData(" + names[0] + ")"
	if len(names) > 1 {
		choice = `store.RedisData(name), with the one that Redis would load, which with "appendonly yes" is the AOF`
	}
	return fmt.Errorf("%w: a new store would start empty beside Redis's data in %s; to import it once, set "+
		"Options.ImportFrom to %s; to start empty, use another directory", os.ErrExist, strings.Join(names, ", "), choice)
}
