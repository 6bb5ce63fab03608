//go:build unix

package store_test

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/persist/vfs"
	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/store"
)

func TestReplacedDirectoryIsNotWritten(t *testing.T) {
	ctx, dir := t.Context(), filepath.Join(t.TempDir(), "data")
	old := open(t, dir, store.Durability{})
	put(t, old, "old")
	require.NoError(t, os.Rename(dir, dir+".aside"))
	d, err := vfs.OS(dir)
	require.NoError(t, err)
	restored := openOn(t, d, store.Options{})
	put(t, restored, "restored")
	require.ErrorIs(t, old.Save(ctx), vfs.ErrReplaced)
	require.ErrorIs(t, old.Close(), vfs.ErrReplaced)
	reopenOn(t, restored, d)
}

func TestLostFilesAreReported(t *testing.T) {
	truncate := func(path string) error { return os.Truncate(path, 0) }
	replace := func(path string) error {
		b, err := os.ReadFile(path)
		return errors.Join(err, os.WriteFile(path+"~", b, 0o600), os.Rename(path+"~", path))
	}
	calls := map[string]func(*testing.T, *store.Store) error{
		"Sync":   func(t *testing.T, s *store.Store) error { return s.Sync(t.Context()) },
		"Close":  func(_ *testing.T, s *store.Store) error { return s.Close() },
		"status": func(_ *testing.T, s *store.Store) error { return s.PersistenceStatus().LogErr },
		"write": func(t *testing.T, s *store.Store) error {
			_ = setNoise(t.Context(), s, 0, 0, 1)
			for range 100 {
				time.Sleep(10 * time.Millisecond)
				if err := setNoise(t.Context(), s, 0, 0, 1); err != nil {
					return err
				}
			}
			return nil
		},
	}
	for name, c := range map[string]struct {
		pattern  string
		harm     func(string) error
		recovers bool
	}{
		"directory removed": {"", os.RemoveAll, false},
		"lock removed":      {"LOCK", os.Remove, false},
		"snapshot removed":  {"*.rsnap", os.Remove, true},
		"tail removed":      {"*.rlog.tmp", os.Remove, true},
		"segment removed":   {"*.rlog", os.Remove, true},
		"segment replaced":  {"*.rlog", replace, true},
		"segment truncated": {"*.rlog", truncate, true},
	} {
		for callName, call := range calls {
			t.Run(name+"/"+callName, func(t *testing.T) {
				withLogger(t, func(t *testing.T, log *oracle.LogBuffer) {
					dir := t.TempDir()
					d, err := vfs.OS(dir)
					require.NoError(t, err)
					s := openOn(t, d, store.Options{Logger: log.Logger()})
					put(t, s, "a")
					require.NoError(t, s.Save(t.Context()))
					synctest.Wait()
					require.NoError(t, c.harm(firstMatch(t, dir, c.pattern)))

					require.ErrorIs(t, call(t, s), vfs.ErrReplaced)
					time.Sleep(time.Minute)
					require.Contains(t, log.String(), vfs.ErrReplaced.Error())
					switch {
					case !c.recovers:
						require.Error(t, setNoise(t.Context(), s, 1, 0, 1))
					case callName == "Close":
						require.EqualValues(t, 1, openOn(t, d, store.Options{}).Recovered().Snapshot.Keys)
					default:
						put(t, s, "b")
						reopenOn(t, s, d)
					}
				})
			})
		}
	}
}

func firstMatch(t *testing.T, dir, pattern string) string {
	paths, _ := filepath.Glob(filepath.Join(dir, pattern))
	require.NotEmpty(t, paths)
	return paths[0]
}

func TestOlderSnapshotMayBeRemoved(t *testing.T) {
	ctx, dir := t.Context(), t.TempDir()
	s := open(t, dir, store.Durability{KeepSnapshots: 2})
	require.NoError(t, errors.Join(s.Save(ctx), s.Save(ctx)))
	require.NoError(t, os.Remove(firstMatch(t, dir, "*.rsnap")))
	require.NoError(t, errors.Join(s.Sync(ctx), s.Close()))
}

func TestLostSnapshotWithoutLog(t *testing.T) {
	dir := t.TempDir()
	s := open(t, dir, store.Durability{NoLog: true})
	put(t, s, "a")
	require.NoError(t, s.Save(t.Context()))
	require.NoError(t, os.Remove(firstMatch(t, dir, "*.rsnap")))
	require.ErrorIs(t, s.Close(), vfs.ErrReplaced)
	s = open(t, dir, store.Durability{NoLog: true})
	require.EqualValues(t, 1, s.Recovered().Snapshot.Keys)
	require.NoError(t, s.Close())
}
