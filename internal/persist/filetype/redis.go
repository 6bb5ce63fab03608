package filetype

import (
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// RedisFiles returns the sorted names of the RDB files and the AOFs in dir. An AOF is a single file, or the directory or
// the manifest of one that has several parts. RedisFiles omits whatever it cannot read.
func RedisFiles(dir string) []string {
	names := namesIn(dir)
	if i := slices.IndexFunc(names, isManifest); i >= 0 {
		return names[i : i+1] // the other files are its parts
	}
	return slices.DeleteFunc(names, func(name string) bool { return !isRedisData(filepath.Join(dir, name)) })
}

// NewerAOF returns the name of an AOF that is beside the RDB file at path and is newer, or "" if there is none.
func NewerAOF(path string) string {
	if !hasRDBHeader(path) || strings.HasSuffix(path, ".aof") { // an AOF may begin with an RDB preamble
		return ""
	}
	dir := filepath.Dir(path)
	for _, name := range RedisFiles(dir) {
		other := filepath.Join(dir, name)
		isAOF := strings.HasSuffix(name, ".aof") || isManifest(name) || slices.ContainsFunc(namesIn(other), isAOFPart)
		if isAOF && IsNewer(other, path) {
			return name
		}
	}
	return ""
}

// IsNewer reports whether the RDB file or the AOF at path was modified more than a second after the one at other.
func IsNewer(path, other string) bool { return lastChange(path).Sub(lastChange(other)) > time.Second }

// lastChange returns the latest modification time of the file at path, or of the files in that directory.
func lastChange(path string) (latest time.Time) {
	if filepath.Ext(path) == ".manifest" {
		path = filepath.Dir(path)
	}
	path, _ = filepath.EvalSymlinks(path) // the import reports a broken link
	_ = filepath.Walk(path, func(_ string, info fs.FileInfo, err error) error {
		if err == nil && !info.IsDir() && info.ModTime().After(latest) {
			latest = info.ModTime()
		}
		return nil
	})
	return latest
}

func namesIn(dir string) (names []string) {
	entries, _ := os.ReadDir(dir)
	for _, entry := range entries {
		names = append(names, entry.Name())
	}
	return names
}

func isManifest(name string) bool { return strings.HasSuffix(name, ".aof.manifest") }

func isAOFPart(name string) bool { return isManifest(name) || strings.HasSuffix(name, ".incr.aof") }

func isRedisData(path string) bool {
	info, err := os.Stat(path)
	if err != nil {
		return false
	}
	if info.IsDir() {
		return slices.ContainsFunc(namesIn(path), isAOFPart)
	}
	if !info.Mode().IsRegular() || info.Size() == 0 {
		return false
	}

	// The extension also covers a file that is corrupt or that only Redis's user may read.
	ext := strings.ToLower(filepath.Ext(path))
	return ext == ".rdb" || ext == ".aof" || hasRDBHeader(path)
}

func hasRDBHeader(path string) bool {
	f, err := os.Open(path)
	if err != nil {
		return false
	}
	defer func() { _ = f.Close() }()
	var head [9]byte
	if _, err := io.ReadFull(f, head[:]); err != nil {
		return false
	}
	magic := strings.TrimRight(string(head[:]), "0123456789")
	return magic == "REDIS" || magic == "VALKEY"
}
