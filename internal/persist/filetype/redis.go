package filetype

import (
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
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

// WithAlternatives returns path, followed by the paths of the other data from which Redis could have started: the AOFs
// beside a dump, or the dumps beside an AOF. Other data of the same kind is taken to be a backup.
func WithAlternatives(path string) []string {
	paths := []string{path}
	dir := filepath.Dir(filepath.Clean(path))
	if isManifest(path) {
		dir = filepath.Dir(dir)
	}
	for _, name := range RedisFiles(dir) {
		other := filepath.Join(dir, name)
		isUnfinished := strings.HasPrefix(name, "temp-") // Redis was stopped while it wrote the file
		if IsDump(other) != IsDump(path) && !isUnfinished {
			paths = append(paths, other)
		}
	}
	return paths
}

// IsDump reports whether path names an RDB file and not an AOF, which may begin like one. The file need not exist.
func IsDump(path string) bool {
	ext := strings.ToLower(filepath.Ext(path))
	return ext == ".rdb" || (ext != ".aof" && hasRDBHeader(path))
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
	return magic == "REDIS" || magic == "VALKEY" || strings.HasPrefix(magic, "VCS\x01") // the last is compressed
}
