package aof

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/residedb/reside/internal/vfs"
	"github.com/residedb/reside/persist"
)

// Open opens append-only data: a directory of Redis 7 with its manifest, the manifest
// itself, or the one file of an older Redis, whatever their names are. A Redis that writes
// to it meanwhile, or rewrites it, does no harm: what is read is what there was at some
// time since the call, and may end in the middle of something, which is left out. It
// returns an error that is fs.ErrNotExist for what is missing, and *persist.CorruptionError
// for a manifest that is none, or that names a file which is missing.
func Open(path string, o Options) (*Reader, error) {
	info, err := os.Stat(path)
	if err != nil {
		return nil, err
	}
	dir, name := path, ""
	if !info.IsDir() {
		dir, name = filepath.Split(path)
	}
	from, err := vfs.OS(dir) // which is there
	if err != nil {
		return nil, err
	}
	return openIn(from, name, o)
}

// openIn opens a file of a directory, or its manifest for "".
func openIn(from vfs.FS, name string, o Options) (*Reader, error) {
	isManifest := name == ""
	var err error
	if isManifest {
		name, err = findManifest(from)
	} else {
		isManifest, err = isManifestFile(from, name)
	}
	if err != nil {
		return nil, err
	}
	var files []file
	if isManifest {
		files, err = openManifest(from, name)
	} else {
		files, err = openAll(from, []manifestEntry{{name: name}})
	}
	if err != nil {
		return nil, err
	}
	return begin(files, o)
}

// file is one of those that are read. All are open from the beginning, so that a Redis that
// has rewritten them may remove them.
type file struct {
	name string
	vfs.File
}

// openManifest opens the files that a manifest names. If one has gone because Redis has
// rewritten the data meanwhile there is another manifest, and it begins anew.
func openManifest(from vfs.FS, name string) ([]file, error) {
	text, err := readFile(from, name)
	if err != nil {
		return nil, err
	}
	for {
		m, err := parseManifest(name, text)
		if err != nil {
			return nil, err
		}
		files, missing := openAll(from, m.files())
		if !errors.Is(missing, fs.ErrNotExist) {
			return files, missing
		}
		was := text
		if text, err = readFile(from, name); err != nil {
			return nil, err
		}
		if text == was {
			return nil, m.missing(missing)
		}
	}
}

// openAll opens files, or none on an error.
func openAll(from vfs.FS, links []manifestEntry) (files []file, err error) {
	for _, l := range links {
		f, err := openOne(from, l)
		if err != nil {
			return nil, errors.Join(err, closeAll(files))
		}
		files = append(files, f)
	}
	return files, nil
}

// openOne opens a file. One that is empty has no commands yet, but a dump never is: whoever
// wrote it had no more room. (Redis goes on without the data there)
func openOne(from vfs.FS, l manifestEntry) (file, error) {
	f, err := from.Open(l.name)
	if errors.Is(err, fs.ErrNotExist) {
		return file{}, &missingError{l, err}
	}
	if err != nil {
		return file{}, err
	}
	size, err := f.Size()
	if err == nil && size == 0 && strings.EqualFold(filepath.Ext(l.name), ".rdb") {
		err = &persist.CorruptionError{File: l.name, Reason: "file is empty (the disk may have been full)"}
	}
	if err != nil {
		return file{}, errors.Join(err, f.Close())
	}
	return file{l.name, f}, nil
}

func closeAll(files []file) (err error) {
	for _, f := range files {
		err = errors.Join(err, f.Close())
	}
	return err
}

// findManifest finds the manifest of a directory. What Redis calls temp-*.manifest is one
// that it was about to write.
func findManifest(from vfs.FS) (found string, err error) {
	names, err := from.List()
	if err != nil {
		return "", err
	}
	for _, n := range names {
		switch {
		case !strings.EqualFold(filepath.Ext(n), manifestSuffix) || strings.HasPrefix(n, "temp"):
		case found != "":
			return "", fmt.Errorf("aof: the directory has two manifests, %q and %q: open one of them", found, n)
		default:
			found = n
		}
	}
	if found == "" {
		return "", fmt.Errorf("aof: directory has no manifest (pass the appenddirname directory of Redis 7, or the AOF file of an older Redis): %w", os.ErrNotExist)
	}
	return found, nil
}

// isManifestFile reports whether a file is a manifest, by its name or by its first words.
func isManifestFile(from vfs.FS, name string) (bool, error) {
	if strings.EqualFold(filepath.Ext(name), manifestSuffix) {
		return true, nil
	}
	f, err := from.Open(name)
	if err != nil {
		return false, err
	}
	head, err := io.ReadAll(io.LimitReader(f, maxManifestLine))
	if err = errors.Join(err, f.Close()); err != nil {
		return false, err
	}
	return isManifest(string(head)), nil
}
