package bucket

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/base/asynclog"
	"github.com/residedb/reside/persist"
	"github.com/residedb/reside/persist/persisttest"
)

func TestDirConforms(t *testing.T) {
	root := t.TempDir()
	persisttest.TestBucket(t, func() persist.Bucket { return Dir(root) })
	require.Empty(t, filesIn(t, root, tempFolder))
}

func filesIn(t *testing.T, path ...string) (names []string) {
	entries, err := os.ReadDir(filepath.Join(path...))
	require.NoError(t, err)
	for _, entry := range entries {
		names = append(names, entry.Name())
	}
	return names
}

func createText(t *testing.T, b persist.Bucket, name string) error {
	return b.Create(t.Context(), name, strings.NewReader("text"), 4)
}

// errorsOfAllMethods calls each method of b, and returns the four errors.
func errorsOfAllMethods(t *testing.T, b persist.Bucket, name, prefix string) []error {
	_, openErr := b.Open(t.Context(), name)
	var listErr error
	for _, err := range b.List(t.Context(), prefix, "") {
		listErr = err
	}
	return []error{openErr, listErr, b.Delete(t.Context(), name), createText(t, b, name)}
}

// requireFailure checks that err says nothing about an object's existence, and that it shows text, also in the log.
func requireFailure(t *testing.T, err error, text string) {
	t.Helper()
	require.ErrorContains(t, err, text)
	require.NotErrorIs(t, err, fs.ErrExist)
	require.NotErrorIs(t, err, fs.ErrNotExist)
	logged := asynclog.Cause(err)
	require.Contains(t, logged, text)
	require.NotContains(t, logged, "withheld")
}

func TestDirRejectsBadRoot(t *testing.T) {
	t.Chdir(t.TempDir())
	require.NoError(t, os.WriteFile("file", nil, 0o600))
	for path, want := range map[string]string{
		"missing":                  `missing" does not exist; create it, or mount its volume`,
		"":                         "name is empty",
		"file":                     "is not a directory",
		"s3://user:secret@backups": "URL with the scheme s3",
	} {
		for _, err := range errorsOfAllMethods(t, Dir(path), "log/1", "log/") {
			requireFailure(t, err, want)
			require.NotContains(t, err.Error(), "secret")
		}
	}
	require.Equal(t, []string{"file"}, filesIn(t, "."))
}

func TestDirRejectsInvalidNames(t *testing.T) {
	root := t.TempDir()
	for _, name := range []string{"", "log", "/1", "log//", "log/A", "log/aAa", "log/1/2", "../1", ".tmp/1", `log/a\b`} {
		for _, err := range errorsOfAllMethods(t, Dir(root), name, name) {
			require.ErrorIs(t, err, fs.ErrInvalid, name)
		}
	}
	require.ErrorIs(t, Dir(root).Create(t.Context(), "log/1", strings.NewReader(""), -1), fs.ErrInvalid)
	require.Empty(t, filesIn(t, root))
}

func TestDirIgnoresChangeOfWorkingDirectory(t *testing.T) {
	root := t.TempDir()
	t.Chdir(root)
	b := Dir(".")
	t.Chdir(t.TempDir())
	require.NoError(t, createText(t, b, "log/1"))
	require.FileExists(t, filepath.Join(root, "log", "1"))
}

func TestDirReadersCreateNothing(t *testing.T) {
	root := t.TempDir()
	_, err := Dir(root).Open(t.Context(), "log/1")
	require.ErrorIs(t, err, fs.ErrNotExist)
	for name, err := range Dir(root).List(t.Context(), "log/", "") {
		t.Errorf("List yielded %q, %v", name, err)
	}
	require.Empty(t, filesIn(t, root))
}

func TestDirListIgnoresForeignFiles(t *testing.T) {
	root := t.TempDir()
	require.NoError(t, createText(t, Dir(root), "log/1"))
	require.NoError(t, os.WriteFile(filepath.Join(root, "log", ".DS_Store"), nil, 0o600))
	require.NoError(t, os.Mkdir(filepath.Join(root, "log", "2"), 0o700))
	var names []string
	for name, err := range Dir(root).List(t.Context(), "log/", "") {
		require.NoError(t, err)
		names = append(names, name)
	}
	require.Equal(t, []string{"log/1"}, names)
}

func TestDirRemovesAbandonedFiles(t *testing.T) {
	root := t.TempDir()
	require.NoError(t, createText(t, Dir(root), "log/1"))
	for name, age := range map[string]time.Duration{"old": 25 * time.Hour, "recent": 23 * time.Hour} {
		path := filepath.Join(root, tempFolder, name)
		require.NoError(t, os.WriteFile(path, nil, 0o600))
		require.NoError(t, os.Chtimes(path, time.Time{}, time.Now().Add(-age)))
	}
	require.NoError(t, createText(t, Dir(root), "log/2"))
	require.Equal(t, []string{"recent"}, filesIn(t, root, tempFolder))
}

func TestDirExplainsFailedLink(t *testing.T) {
	for cause, want := range map[error]string{
		syscall.EPERM:         "does not support hard links",
		errors.ErrUnsupported: "does not support hard links",
		fs.ErrNotExist:        fs.ErrNotExist.Error(),
	} {
		root := t.TempDir()
		b := Dir(root).(*dir)
		b.link = func(from, to string) error { return &os.LinkError{Op: "link", Old: from, New: to, Err: cause} }
		err := createText(t, b, "log/1")
		require.ErrorContains(t, err, want)
		require.NotErrorIs(t, err, fs.ErrNotExist)
		require.Contains(t, asynclog.Cause(err), want)
		require.Empty(t, filesIn(t, root, tempFolder))
	}
}

func TestDirDoesNotTakeFileForFolder(t *testing.T) {
	root := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(root, "log"), nil, 0o600))
	requireFailure(t, createText(t, Dir(root), "log/1"), "mkdir")
}
