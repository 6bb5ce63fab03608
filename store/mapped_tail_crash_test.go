package store_test

import (
	"bytes"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/persist"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

// tailStore is a store whose timers never fire. The log is never flushed in the background, so recent writes exist
// only in the memory-mapped log tail.
type tailStore struct {
	*store.Store
	t       *testing.T
	dir     string
	clock   *stepClock
	digests []string // by position
}

func openTailStore(t *testing.T, dir string) *tailStore {
	m := &tailStore{t: t, dir: dir, clock: &stepClock{now: time.UnixMilli(1_800_000_000_000)}}
	s, err := store.Open(dir, store.Options{Clock: m.clock})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, s.Close()) })
	m.Store, m.digests = s, []string{digest(t, s)}
	if m.tailPath() == "" {
		t.Skip("this system does not support memory-mapped files")
	}
	return m
}

// tailPath returns the path of the mapped tail, or "" if there is none.
func (m *tailStore) tailPath() string {
	names, err := filepath.Glob(filepath.Join(m.dir, "log-*.rlog.tmp"))
	require.NoError(m.t, err)
	if len(names) == 0 {
		return ""
	}
	return names[0]
}

// write advances the clock by a second and commits n transactions.
func (m *tailStore) write(n int) {
	m.clock.advance(time.Second)
	for range n {
		_, err := types.NewList[int](m, fmt.Sprint("list", n)).PushBack(m.t.Context(), int(m.Position()))
		require.NoError(m.t, err)
		m.digests = append(m.digests, digest(m.t, m.Store))
	}
}

// copyDir returns a copy of the store's directory, as a process killed now would leave it.
func (m *tailStore) copyDir() string {
	dir := filepath.Join(m.t.TempDir(), "left")
	require.NoError(m.t, os.CopyFS(dir, os.DirFS(m.dir)))
	return dir
}

// copyDirWithTail is like copyDir but replaces the contents of the mapped tail.
func (m *tailStore) copyDirWithTail(margin []byte) string {
	dir := m.copyDir()
	require.NoError(m.t, os.WriteFile(filepath.Join(dir, filepath.Base(m.tailPath())), margin, 0o600))
	return dir
}

// opened opens the store in dir, closes it, and returns its digest.
func opened(t *testing.T, dir string) string {
	s := open(t, dir, store.Durability{})
	d := digest(t, s)
	require.NoError(t, s.Close())
	return d
}

// TestOpenPastReadsMappedTail checks that OpenPast reaches positions and times that exist only in the mapped tail
// of a killed or running store, without modifying any file.
func TestOpenPastReadsMappedTail(t *testing.T) {
	m := openTailStore(t, t.TempDir())
	m.write(10)
	require.NoError(t, m.Sync(t.Context())) // these are now in the log
	var backup bytes.Buffer
	_, err := m.Backup(t.Context(), &backup)
	require.NoError(t, err)
	m.write(10)
	left := m.copyDir()
	files := contents(t, left)
	for _, dir := range []string{left, m.dir} {
		for i := 1; i <= 20; i++ {
			require.Equal(t, m.digests[i], past(t, nil, store.Point{Position: int64(i)}, dir))
			if i >= 10 {
				require.Equal(t, m.digests[i], past(t, backup.Bytes(), store.Point{Position: int64(i)}, dir))
			}
		}
		require.Equal(t, m.digests[20], past(t, nil, store.Point{Time: m.clock.now}, dir))
		require.Equal(t, m.digests[10], past(t, nil, store.Point{Time: m.clock.now.Add(-time.Millisecond)}, dir))
		_, err := store.OpenPast(t.Context(), nil, store.Point{Position: 21}, store.Options{}, os.DirFS(dir))
		require.ErrorIs(t, err, persist.ErrGap)
	}
	require.Equal(t, files, contents(t, left))
	require.NoError(t, os.Remove(filepath.Join(left, filepath.Base(m.tailPath()))))
	require.Equal(t, m.digests[10], opened(t, left), "the last ten writes must exist only in the tail buffer")
}

// past returns the digest of the store in dir as of the point p.
func past(t *testing.T, backup []byte, p store.Point, dirs ...string) string {
	s, err := openPast(t, backup, p, dirs...)
	require.NoError(t, err)
	defer func() { require.NoError(t, s.Close()) }()
	return digest(t, s)
}

func openPast(t *testing.T, backup []byte, p store.Point, dirs ...string) (*store.Store, error) {
	o := store.Options{Clock: &stepClock{now: time.UnixMilli(1_800_000_000_000)}}
	if backup == nil {
		return store.OpenPast(t.Context(), nil, p, o, dirFSs(dirs)...)
	}
	return store.OpenPast(t.Context(), bytes.NewReader(backup), p, o, dirFSs(dirs)...)
}

// contents returns the contents of the files in dir, by name.
func contents(t *testing.T, dir string) map[string]string {
	all := map[string]string{}
	require.NoError(t, fs.WalkDir(os.DirFS(dir), ".", func(name string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() {
			return err
		}
		b, err := os.ReadFile(filepath.Join(dir, name))
		all[name] = string(b)
		return err
	}))
	return all
}

// TestRestoreDiscardsMappedTail restores a backup, including one of the store's own past, while recent writes exist
// only in the mapped tail. Those writes must not reappear, even if the old tail file does.
func TestRestoreDiscardsMappedTail(t *testing.T) {
	other := store.New(store.Options{})
	defer func() { require.NoError(t, other.Close()) }()
	fillAll(t, other, "other")
	for name, from := range map[string]func(t *testing.T, m *tailStore) *store.Store{
		"another": func(*testing.T, *tailStore) *store.Store { return other },
		"from the store's own past": func(t *testing.T, m *tailStore) *store.Store {
			s, err := openPast(t, nil, store.Point{Position: 13}, m.dir)
			require.NoError(t, err)
			t.Cleanup(func() { require.NoError(t, s.Close()) })
			return s
		},
	} {
		for _, killed := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s, killed=%t", name, killed), func(t *testing.T) {
				m := openTailStore(t, t.TempDir())
				m.write(10)
				require.NoError(t, m.Sync(t.Context()))
				m.write(10)
				var backup bytes.Buffer
				source := from(t, m)
				_, err := source.Backup(t.Context(), &backup)
				require.NoError(t, err)
				left := m.copyDir()
				if killed {
					m.write(30) // not in the copied log
				}
				margin, err := os.ReadFile(m.tailPath())
				require.NoError(t, err)
				if killed {
					m = openTailStore(t, left)
				}
				require.NoError(t, m.Restore(t.Context(), &backup))
				restored := digest(t, source)
				require.Equal(t, restored, digest(t, m.Store))
				require.Equal(t, restored, opened(t, m.copyDir()))
				require.Equal(t, restored, opened(t, m.copyDirWithTail(margin)))
				m.write(15)
				require.Equal(t, digest(t, m.Store), opened(t, m.copyDir()),
					"writes after the restore must be recovered from the tail buffer")
				require.Equal(t, restored, opened(t, m.copyDirWithTail(margin)))
			})
		}
	}
}
