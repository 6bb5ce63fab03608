package exchange

import (
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/aoftest"
	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/persist"
	"github.com/residedb/reside/persist/aof"
	"github.com/residedb/reside/store"
)

// with returns a copy of files in which the file name contains text.
func with(files map[string]string, name, text string) map[string]string {
	all := maps.Clone(files)
	all[name] = text
	return all
}

// loaded loads files into redis-server. It returns the server's contents and the size of the file last after
// loading.
func loaded(t testing.TB, files map[string]string, last string) (shown string, left int64) {
	dir := t.TempDir()
	require.NoError(t, os.Mkdir(filepath.Join(dir, "appendonlydir"), 0o700))
	for name, text := range files {
		require.NoError(t, os.WriteFile(filepath.Join(dir, "appendonlydir", name), []byte(text), 0o600))
	}
	c := dial(t, oracle.StartRedis(t, "--appendonly", "yes", "--appendfsync", "no", "--dir", dir))
	info, err := os.Stat(filepath.Join(dir, "appendonlydir", last))
	require.NoError(t, err)
	return oracle.Contents(t, c), info.Size()
}

// TestTruncationAtEveryByte truncates the last file at every byte and checks that the loaded data and the
// truncation offset match redis-server's. There is one difference: if a command inside a transaction is incomplete,
// Redis leaves the MULTI in the file without running it, while Reside truncates before it. An earlier file may only
// end between two commands.
func TestTruncationAtEveryByte(t *testing.T) {
	testenv.Slow(t)
	const base, incr = "appendonly.aof.1.base.aof", "appendonly.aof.1.incr.aof"
	text := aoftest.Small[incr]
	multi := int64(strings.Index(text, aoftest.Command("MULTI")))
	for i := range len(text) + 1 {
		files := with(aoftest.Small, incr, text[:i])
		s := newStore(t)
		report, err := s.ImportAOF(t.Context(), writeFiles(t, files), store.AOFOptions{})
		require.NoError(t, err, "truncated to %d bytes", i)

		// Each comparison starts a server. The short form has the ends of the commands, and a sample of the other bytes.
		isBoundary := i == len(text) || text[i] == '*' || text[i] == '#'
		if testing.Short() && !isBoundary && i%5 != 0 {
			continue
		}
		shown, left := loaded(t, files, incr)
		require.Equal(t, shown, storeContents(t, s), "truncated to %d bytes", i)
		if report.Cut == nil {
			require.EqualValues(t, i, left, "truncated to %d bytes", i)
			continue
		}
		if strings.Contains(report.Cut.What, "transaction") {
			require.GreaterOrEqual(t, left, multi)
			left = multi
		}
		require.Equal(t, aof.Cut{Place: aof.Place{File: incr, Offset: left}, Bytes: int64(i) - left, What: report.Cut.What}, *report.Cut)
		_, err = newStore(t).ImportAOF(t.Context(), writeFiles(t, files), store.AOFOptions{Options: aof.Options{Strict: true}})
		requireCorruption(t, err, incr, left)
	}
	for i := range aoftest.Small[base] {
		_, err := newStore(t).ImportAOF(t.Context(), writeFiles(t, with(aoftest.Small, base, aoftest.Small[base][:i])), store.AOFOptions{})
		if i == 0 || i == len(aoftest.Command("SELECT", "0")) {
			require.NoError(t, err)
			continue
		}
		require.ErrorIs(t, err, persist.ErrCorrupt, "truncated to %d bytes", i)
	}
}

// requireCorruption requires err to report corruption in file at offset.
func requireCorruption(t testing.TB, err error, file string, offset int64) {
	t.Helper()
	var d *persist.CorruptionError
	require.ErrorAs(t, err, &d)
	require.ErrorIs(t, err, persist.ErrCorrupt)
	require.Equal(t, file, d.File, "%s", err)
	require.Equal(t, offset, d.Offset, "%s", err)
}

// TestTruncatedPreamble checks that a truncated RDB preamble is corruption, as in Redis.
func TestTruncatedPreamble(t *testing.T) {
	c, dir := startAOF(t)
	mustDo(t, c, "SET", "a", "b")
	rewrite(t, c)
	b, err := os.ReadFile(filepath.Join(dir, "appendonly.aof.2.base.rdb"))
	require.NoError(t, err)
	for i := range b {
		s := newStore(t)
		_, err := s.ImportAOF(t.Context(), filepath.Join(writeFiles(t, map[string]string{"x": string(b[:i])}), "x"), store.AOFOptions{})
		if i < 1 {
			require.NoError(t, err)
			continue
		}
		require.ErrorIs(t, err, persist.ErrCorrupt, "truncated to %d bytes", i)
		require.Empty(t, storeContents(t, s))
	}
}

// TestSingleFileAOF checks that the single-file format of Redis 4 to 6, with and without a preamble, loads as it
// does in redis-server.
func TestSingleFileAOF(t *testing.T) {
	c, dir := startAOF(t)
	run(t, c)
	rewrite(t, c)
	preamble, err := os.ReadFile(filepath.Join(dir, "appendonly.aof.2.base.rdb"))
	require.NoError(t, err)
	tail := aoftest.Command("SELECT", "1") + aoftest.Command("INCR", "n") + aoftest.Command("MULTI") + aoftest.Command("SET", "a", "b") + aoftest.Command("EXEC") + aoftest.Command("SELECT", "0") + aoftest.Command("SADD", "set", "more")
	for name, text := range map[string]string{"with": string(preamble) + tail, "without": tail, "only": string(preamble), "torn": string(preamble) + tail + "*1\r\n$5\r\nMULTI\r\n"} {
		t.Run(name, func(t *testing.T) {
			old := writeFiles(t, map[string]string{"appendonly.aof": text})
			s := newStore(t)
			report, err := s.ImportAOF(t.Context(), filepath.Join(old, "appendonly.aof"), store.AOFOptions{})
			require.NoError(t, err)
			require.EqualValues(t, len(text), report.Bytes)
			require.Equal(t, name == "torn", report.Cut != nil)
			require.Equal(t, name != "without", report.Snapshot != nil)
			requireSame(t, oracle.Contents(t, dial(t, oracle.StartRedis(t, "--appendonly", "yes", "--dir", old))), storeContents(t, s))
		})
	}
}

// TestEveryFileBeginsWithDatabase0 checks that SELECT does not carry over to the next file.
func TestEveryFileBeginsWithDatabase0(t *testing.T) {
	files := map[string]string{
		"i.1": aoftest.Command("SELECT", "2") + aoftest.Command("SET", "a", "1"), "i.2": aoftest.Command("SET", "b", "1"),
		"appendonly.aof.manifest": "file i.1 seq 1 type i\nfile i.2 seq 2 type i\n",
	}
	s := newStore(t)
	_, err := s.ImportAOF(t.Context(), writeFiles(t, files), store.AOFOptions{})
	require.NoError(t, err)
	shown, _ := loaded(t, files, "i.2")
	require.Equal(t, shown, storeContents(t, s))
}
