package store_test

import (
	"errors"
	"io/fs"
	"os"
	"runtime"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/persist/vfs/vfstest"
	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

func TestOpenRejectsWrongPaths(t *testing.T) {
	t.Chdir(t.TempDir())
	require.NoError(t, os.WriteFile("file", nil, 0o600))
	for path, want := range map[string]string{
		"":                           "name is empty",
		" ":                          "name is blank",
		":memory:":                   "store.New",
		"./:memory:":                 "store.New",
		":memory:?cache=shared":      "store.New",
		"file::memory:":              "store.New",
		"file:test.db?mode=memory":   "store.New",
		"file:///var/data":           "is a file: URL",
		"file:data":                  "is a file: URL",
		"redis://:secret@localhost":  "store/remote",
		"rediss://:secret@localhost": "store/remote",
		"localhost:6379":             "store/remote",
		"s3://id:secret@bucket/data": "is a URL with the scheme s3",
		"~":                          "os.UserHomeDir",
		"~/data":                     "os.UserHomeDir",
		"$HOME/data":                 "environment variable",
		"${STATE}":                   "environment variable",
		"%APPDATA%/data":             "environment variable",
		"file":                       `"file" is not a directory`,
		"file/a/data":                `"file" is not a directory`,
	} {
		_, err := store.Open(path, store.Options{})
		require.ErrorIs(t, err, fs.ErrInvalid, path)
		require.ErrorContains(t, err, "reside: cannot open the store", path)
		require.ErrorContains(t, err, want, path)
		require.NotContains(t, err.Error(), "secret")
		files, err := os.ReadDir(".")
		require.NoError(t, err)
		require.Len(t, files, 1, "%q must create nothing", path)
	}
}

func TestOpenAcceptsUnusualPaths(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("Windows does not allow a colon in a name")
	}
	t.Chdir(t.TempDir())
	for _, dir := range []string{":memory:", "redis:/localhost", "~", "$HOME"} {
		require.NoError(t, os.MkdirAll(dir, 0o700))
	}
	for _, path := range []string{
		":memory:", "redis://localhost", "~", "~/new", "$HOME/new",
		"~tmp", "a/~", "node:1", "10.0.0.1:7379", "$1", "100%", "memory", "files",
	} {
		s, err := store.Open(path, store.Options{})
		require.NoError(t, err, path)
		require.NoError(t, s.Close())
	}
}

func TestShortRunsLeaveFewFiles(t *testing.T) {
	d := vfstest.NewMem()
	for run := range int64(100) {
		s := openOn(t, d, store.Options{})
		n, err := types.NewCounter(s, "runs").Incr(t.Context())
		require.NoError(t, errors.Join(err, s.Close()))
		require.Equal(t, run+1, n)
		names, err := d.List()
		require.NoError(t, err)
		require.Less(t, len(names), 40)
	}
}

func TestVerifyDuringSnapshots(t *testing.T) {
	ctx, dir := t.Context(), t.TempDir()
	s := open(t, dir, store.Durability{})
	saved := make(chan error, 1)
	go func() {
		var err error
		for i := range testenv.Short(200, 20) {
			err = errors.Join(err, setNoise(ctx, s, i%10, i, 100_000), s.Save(ctx))
		}
		saved <- err
	}()
	for len(saved) == 0 {
		_, err := store.Verify(ctx, dir)
		require.NoError(t, err)
	}
	require.NoError(t, errors.Join(<-saved, s.Close()))
}
