// Package redisdata keeps a store that takes over from Redis from serving stale data. It decides whether a dump or an
// AOF is current before the import, and whether it is still the imported one at each later start.
//
// A source is an RDB file, or an AOF: a single file, a manifest, or the directory with the manifest. The functions take
// the source to import first, followed by the others from which Redis could have started.
package redisdata

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/persist/vfs/dirview"
)

// Record returns the record for an import of the first of sources. It covers the others too, so that a later write to
// any of them is noticed. It must be called before the import, in case a source is still changing. O(size of the files).
func Record(ctx context.Context, sources []string) (engine.Imports, error) {
	var imports engine.Imports
	for _, source := range sources {
		hash, _, err := identify(ctx, source)
		if err != nil {
			return engine.Imports{}, err
		}
		imports.Hashes = append(imports.Hashes, hash)
	}
	return imports, nil
}

// CheckImported returns an error unless the store in dir, which has the record imports, has imported each of the sources
// that exists. The error has no remedy, and matches fs.ErrExist if the data differs. The result also has the hashes of
// the sources that were accepted for their age. O(size of the files).
func CheckImported(ctx context.Context, imports engine.Imports, dir string, sources []string) (engine.Imports, error) {
	if len(imports.Hashes) == 0 && imports.Before == 0 {
		return imports, staleError("the store has been written, and has never imported Redis's data")
	}
	for _, source := range sources {
		if _, err := os.Lstat(source); errors.Is(err, fs.ErrNotExist) {
			continue
		}
		hash, modified, err := identify(ctx, source)
		switch {
		case err != nil:
			return imports, err
		case slices.Contains(imports.Hashes, hash):
		case modified <= imports.Before, isCopyOfOlderDump(source, modified, dir, imports.Before):
			imports = imports.With(engine.Imports{Hashes: []uint64{hash}})
		case len(imports.Hashes) == 0:
			return imports, staleError(fmt.Sprintf("%q was modified after the store's last snapshot", source))
		default:
			return imports, staleError(fmt.Sprintf("%q is not the data that the store has imported", source))
		}
	}
	return imports, nil
}

// isCopyOfOlderDump reports whether source is a dump that was saved before the given time, and whose modification time
// is late only because it was copied no later than the store in dir. Times are in Unix ms.
func isCopyOfOlderDump(source string, modified int64, dir string, before int64) bool {
	if !isDumpBefore(source, before) {
		return false
	}
	snapshots := dirview.Find(dir, dirview.Snapshots)
	if len(snapshots) == 0 { // the store is being restored now
		return true
	}
	info, err := os.Stat(filepath.Join(dir, snapshots[0]))
	return err == nil && modified <= info.ModTime().Add(time.Second).UnixMilli()
}

// A staleError reports data of Redis that a store lacks.
type staleError string

func (e staleError) Error() string { return string(e) }

func (staleError) Is(target error) bool { return target == fs.ErrExist }

// identify returns the hash of a source's contents, and its latest modification time in Unix ms.
func identify(ctx context.Context, source string) (hash uint64, modified int64, err error) {
	paths, err := filesOf(source)
	if err != nil {
		return 0, 0, err
	}
	h := xxhash.New()
	for _, path := range paths {
		info, err := os.Stat(path)
		if err != nil {
			return 0, 0, err
		}
		if !info.Mode().IsRegular() { // opening a FIFO would block
			return 0, 0, fmt.Errorf("%q is not a regular file", path)
		}
		modified = max(modified, info.ModTime().UnixMilli())
		if err := copyFile(ctx, h, path); err != nil {
			return 0, 0, err
		}
	}
	return h.Sum64(), modified, nil
}

// filesOf returns the sorted paths of the files of a source.
func filesOf(source string) (paths []string, err error) {
	info, err := os.Stat(source)
	if err != nil {
		return nil, err
	}
	dir := source
	if !info.IsDir() {
		if !hasExt(source, ".manifest") {
			return []string{source}, nil
		}
		dir = filepath.Dir(source)
	}
	entries, err := os.ReadDir(dir)
	for _, entry := range entries {
		if name := entry.Name(); hasExt(name, ".manifest") || hasExt(name, ".aof") || hasExt(name, ".rdb") {
			paths = append(paths, filepath.Join(dir, name))
		}
	}
	return paths, err
}

func hasExt(name, ext string) bool { return strings.EqualFold(filepath.Ext(name), ext) }

// copyFile writes the contents of the file at path to w, unless ctx is done first.
func copyFile(ctx context.Context, w io.Writer, path string) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }()
	for ctx.Err() == nil {
		if _, err := io.CopyN(w, f, 16<<20); err == io.EOF {
			return nil
		} else if err != nil {
			return err
		}
	}
	return ctx.Err()
}
