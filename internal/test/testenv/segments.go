package testenv

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"
)

// LinkSegments adds the log segments of the store in dir to the directory archive, which it creates if necessary. It
// uses hard links, so the archive also receives the records that the store has yet to write to its last segment.
func LinkSegments(t testing.TB, dir, archive string) {
	t.Helper()
	if err := os.MkdirAll(archive, 0o750); err != nil {
		t.Fatal(err)
	}
	names, err := fs.Glob(os.DirFS(dir), "*.rlog")
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range names {
		err := os.Link(filepath.Join(dir, name), filepath.Join(archive, name))
		if err != nil && !errors.Is(err, fs.ErrExist) {
			t.Fatal(err)
		}
	}
}
