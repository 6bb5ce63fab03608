package exchange

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/aoftest"
	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/persist"
	"github.com/residedb/reside/persist/aof"
)

func itoa(n int) string { return strconv.Itoa(n) }

// TestManifests checks that Open rejects the same manifests as redis-server.
func TestManifests(t *testing.T) {
	oracle.LookPath(t, "redis-server")
	for _, m := range aoftest.Manifests {
		t.Run(m.Name, func(t *testing.T) {
			files := map[string]string{"appendonly.aof.manifest": m.Text, "x:6379": "", "x": aoftest.Command("SET", "a", "1"), "b": aoftest.Command("SET", "b", "1")}
			r, err := aof.Open(writeFiles(t, files), aof.Options{})
			dir := t.TempDir()
			require.NoError(t, os.Rename(writeFiles(t, files), filepath.Join(dir, "appendonlydir")))
			if m.Offset < 0 {
				require.NoError(t, err)
				require.NoError(t, r.Close())
				oracle.StartRedis(t, "--appendonly", "yes", "--dir", dir)
				return
			}
			requireCorruption(t, err, "appendonly.aof.manifest", m.Offset)
			require.Equal(t, strings.HasPrefix(m.Name, "missing"), errors.Is(err, fs.ErrNotExist))
			if out := redisStartupError(t, dir); !strings.Contains(out, "No such file") {
				require.Contains(t, out, "FATAL AOF MANIFEST FILE ERROR")
			}
		})
	}
}

// TestOrderOfFiles checks that the base file is read first and that history files are ignored.
func TestOrderOfFiles(t *testing.T) {
	dir := writeFiles(t, map[string]string{
		"m.manifest":      "file i1 seq 1 type i\nfile h seq 1 type h\nfile b seq 7 type b\nfile i2 seq 2 type i\n",
		"temp-m.manifest": "about to be written",
		"b":               aoftest.Command("SET", "b", "1"), "i1": "", "i2": aoftest.Command("SET", "i", "2"), "h": aoftest.Command("SET", "h", "1"),
	})
	r, err := aof.Open(dir, aof.Options{})
	require.NoError(t, err)
	var got []string
	for {
		all, err := r.Next()
		if err == io.EOF {
			break
		}
		require.NoError(t, err)
		got = append(got, all[0].File+string(all[0].Args[1]))
	}
	require.Equal(t, []string{"bb", "i2i"}, got)
	require.Equal(t, []string{"b", "i1", "i2"}, r.Report().Files)
	require.NoError(t, r.Close())
	_, err = r.Next()
	require.ErrorIs(t, err, io.EOF)
}

// TestOpen checks how Open resolves its path.
func TestOpen(t *testing.T) {
	dir := writeFiles(t, map[string]string{"a.manifest": "#\n", "b.manifest": "#\n"})
	_, err := aof.Open(dir, aof.Options{})
	require.ErrorContains(t, err, `"a.manifest" and "b.manifest"`)
	r, err := aof.Open(filepath.Join(dir, "a.manifest"), aof.Options{})
	require.NoError(t, err)
	_, err = r.Next()
	require.ErrorIs(t, err, io.EOF)
	for _, path := range []string{t.TempDir(), filepath.Join(dir, "none"), filepath.Join(dir, "none", "none")} {
		_, err := aof.Open(path, aof.Options{})
		require.ErrorIs(t, err, fs.ErrNotExist)
		require.NotErrorIs(t, err, persist.ErrCorrupt)
	}
}

// TestNamesOfFiles checks that any file name the system allows is accepted, and that an impossible name in a
// manifest is corruption.
func TestNamesOfFiles(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("Windows does not allow these file names")
	}
	for _, name := range []string{"appendonly-2026-01-02T09:30:00.aof", `a\b.aof`, "..:x", "ä b"} {
		r, err := aof.Open(filepath.Join(writeFiles(t, map[string]string{name: aoftest.Command("SET", "a", "1")}), name), aof.Options{})
		require.NoError(t, err)
		all, err := r.Next()
		require.NoError(t, err)
		require.Equal(t, name, all[0].File)
		require.NoError(t, r.Close())
	}
	for _, name := range []string{".", "..", `"a\x00"`, `a\b`} {
		_, err := aof.Open(writeFiles(t, map[string]string{"m.manifest": "#\nfile " + name + " seq 1 type i\n"}), aof.Options{})
		requireCorruption(t, err, "m.manifest", 2)
	}
}
