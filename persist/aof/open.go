package aof

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/residedb/reside/internal/persist/vfs"
	"github.com/residedb/reside/persist"
)

// Open opens the append-only data at path, which may be a Redis 7 directory that contains a manifest, the manifest
// itself, or the single file of an older Redis. The files may have any name.
//
// It is safe to read files that Redis is appending to or rewriting. The Reader sees the data as of some moment
// after the call, and ignores an incomplete tail.
//
// If a file is missing, the error matches fs.ErrNotExist. If the manifest is malformed or lists a missing file, the
// error wraps a *persist.CorruptionError.
func Open(path string, o Options) (*Reader, error) {
	info, err := os.Stat(path)
	if err != nil {
		return nil, err
	}
	dir := path
	name := ""
	if !info.IsDir() {
		dir, name = filepath.Split(path)
	}
	from, err := vfs.OS(dir) // the directory exists, so this creates nothing
	if err != nil {
		return nil, err
	}
	return openIn(from, name, o)
}

// openIn opens the named AOF file or manifest in the given directory. If name is empty, it searches the directory
// for a manifest.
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

// file is an open AOF file. All files are opened up front, so that Redis may delete them after a rewrite without
// affecting the Reader.
type file struct {
	name string
	vfs.File
}

// openManifest opens the files listed in the named manifest. If a file is missing and the manifest has changed,
// Redis has rewritten the AOF concurrently, and openManifest retries with the new manifest.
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

// openAll opens all the listed files. On error, it closes any that it has opened.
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

// openOne opens the file that the manifest entry l names. An empty command file is valid. An empty .rdb file is
// reported as corrupt, because its writer probably ran out of disk space. Redis, by contrast, starts without that
// file's data.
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

// findManifest returns the name of the only manifest in the directory. It ignores those that Redis has not finished
// writing.
func findManifest(from vfs.FS) (found string, err error) {
	names, err := from.List()
	if err != nil {
		return "", err
	}
	for _, n := range names {
		if !strings.EqualFold(filepath.Ext(n), manifestSuffix) || isUnfinished(n, names) {
			continue
		}
		if found != "" {
			return "", fmt.Errorf("aof: the directory has two manifests, %q and %q: open one of them", found, n)
		}
		found = n
	}
	if found == "" {
		return "", fmt.Errorf("aof: directory has no manifest (pass the appenddirname directory of Redis 7, or the AOF file of an older Redis): %w", os.ErrNotExist)
	}
	return found, nil
}

// isUnfinished reports whether a manifest is the temporary copy of another, whose name Redis prefixes with "temp-".
// appendfilename may have that prefix too, but then it is also the start of the base and incremental files' names.
func isUnfinished(manifest string, names []string) bool {
	if !strings.HasPrefix(manifest, "temp-") {
		return false
	}
	stem := manifest[:len(manifest)-len(manifestSuffix)] + "."
	return !slices.ContainsFunc(names, func(name string) bool {
		rest, ok := strings.CutPrefix(name, stem)
		return ok && (strings.Contains(rest, ".base.") || strings.Contains(rest, ".incr."))
	})
}

// isManifestFile reports whether the named file is a manifest, judging by its extension or its first line.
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
