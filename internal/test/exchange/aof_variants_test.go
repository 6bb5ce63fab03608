package exchange

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/aoftest"
	"github.com/residedb/reside/persist"
	"github.com/residedb/reside/persist/aof"
	"github.com/residedb/reside/store"
)

// importPath imports path into a new store and returns its contents and the report.
func importPath(t testing.TB, path string, o store.AOFOptions) (string, store.AOFReport) {
	s := newStore(t)
	report, err := s.ImportAOF(t.Context(), path, o)
	require.NoError(t, err)
	return storeContents(t, s), report
}

// TestEditedManifests checks that manifests altered by a text editor are accepted. Redis rejects them, but it only
// reads its own directory, while users import copies.
func TestEditedManifests(t *testing.T) {
	want, _ := importPath(t, writeFiles(t, aoftest.Small), store.AOFOptions{})
	require.NotEmpty(t, want)
	const name = "appendonly.aof.manifest"
	text := aoftest.Small[name]
	for what, edited := range map[string]string{
		"CR and LF":          strings.ReplaceAll(text, "\n", "\r\n"),
		"a byte-order mark":  "\ufeff" + text,
		"blank lines":        "\n" + strings.ReplaceAll(text, "\n", "\n \t\n"),
		"no end of the last": strings.TrimSpace(text),
		"quotes":             strings.NewReplacer("file ", `file "`, " seq", `" seq`).Replace(text),
		"CR alone":           strings.ReplaceAll(text, "\n", "\r"),
		"capitals":           strings.NewReplacer("file", "FILE", "seq", "SEQ", "type i", "TYPE I", "type b", "TYPE B").Replace(text),
		"all of that":        "\ufeff\r\n# a comment\r\n\r\n" + strings.ReplaceAll(strings.TrimSpace(text), "\n", "\r\n\r\n"),
	} {
		files := with(aoftest.Small, name, edited)
		got, _ := importPath(t, writeFiles(t, files), store.AOFOptions{})
		require.Equal(t, want, got, what)
		files["MANIFEST of monday.txt"] = edited
		delete(files, name)
		got, _ = importPath(t, filepath.Join(writeFiles(t, files), "MANIFEST of monday.txt"), store.AOFOptions{})
		require.Equal(t, want, got, "%s, with a renamed manifest", what)
	}
	_, err := aof.Open(writeFiles(t, with(aoftest.Small, name, "\xff\xfef\x00i\x00l\x00e\x00")), aof.Options{})
	requireCorruption(t, err, name, 0)
	require.ErrorContains(t, err, "save it as UTF-8")
}

// TestFormatDetectedByContent checks that the file name does not determine the format.
func TestFormatDetectedByContent(t *testing.T) {
	commands := aoftest.Command("SET", "k", "v") + aoftest.Command("INCR", "n")
	dump := "VALKEY080\xfe\x00\x00\x01k\x01v\xff" + strings.Repeat("\x00", 8)
	want, _ := importPath(t, filepath.Join(writeFiles(t, map[string]string{"appendonly.aof": commands}), "appendonly.aof"), store.AOFOptions{})
	for name, text := range map[string]string{
		"appendonly.aof.bak": commands, "a.rdb": commands, "monday": "\ufeff" + commands + "\r\n\n", "b.manifest.old": "#TS:17\r\n" + commands,
		"c.aof": dump + aoftest.Command("INCR", "n"),
	} {
		got, _ := importPath(t, filepath.Join(writeFiles(t, map[string]string{name: text}), name), store.AOFOptions{})
		require.Equal(t, want, got, name)
	}
}

// TestTrailingZeros checks that trailing zeros are skipped and reported. Redis rejects them, but they occur as page
// padding in copies and after a power cut.
func TestTrailingZeros(t *testing.T) {
	commands := aoftest.Command("SET", "k", "v")
	for begin, cut := range map[string]string{
		commands: "zeros", commands + aoftest.Command("MULTI") + aoftest.Command("INCR", "n"): "a transaction without its end, and zeros",
		"REDIS0010\xfe\x00\x00\x01k\x01v\xff" + strings.Repeat("\x00", 8): "zeros",
	} {
		text := begin + strings.Repeat("\x00", 100_000)
		dir := writeFiles(t, map[string]string{"x": text})
		_, report := importPath(t, filepath.Join(dir, "x"), store.AOFOptions{})
		require.EqualValues(t, 1, report.Keys)
		require.Equal(t, cut, report.Cut.What)
		require.EqualValues(t, len(text), report.Cut.Offset+report.Cut.Bytes)
		require.EqualValues(t, len(text), report.Bytes)
		_, err := newStore(t).ImportAOF(t.Context(), filepath.Join(dir, "x"), store.AOFOptions{Options: aof.Options{Strict: true}})
		require.ErrorIs(t, err, persist.ErrCorrupt)
	}
}

// TestEmptyFiles checks that an empty AOF is valid, as in Redis, and that an empty RDB file is corruption. Redis
// would start without the lost data.
func TestEmptyFiles(t *testing.T) {
	dir := writeFiles(t, map[string]string{"appendonly.aof": "", "dump.rdb": "", "base.RDB": "", "m.manifest": "file base.RDB seq 1 type b\n"})
	shown, _ := importPath(t, filepath.Join(dir, "appendonly.aof"), store.AOFOptions{})
	require.Empty(t, shown)
	_, err := aof.Open(filepath.Join(dir, "dump.rdb"), aof.Options{})
	requireCorruption(t, err, "dump.rdb", 0)
	require.ErrorContains(t, err, "empty")
	_, err = aof.Open(dir, aof.Options{})
	requireCorruption(t, err, "base.RDB", 0)
}

// TestImportDiagnosesNonAOFFile checks that the error identifies files that are commonly mistaken for an AOF.
func TestImportDiagnosesNonAOFFile(t *testing.T) {
	for says, text := range map[string]string{"compressed with gzip": "\x1f\x8b\x08\x00\x00", "zero-filled": strings.Repeat("\x00", 4096), "text mode": "*1\n$4\nPING\n"} {
		_, err := newStore(t).ImportAOF(t.Context(), filepath.Join(writeFiles(t, map[string]string{"x": text}), "x"), store.AOFOptions{})
		requireCorruption(t, err, "x", 0)
		require.ErrorContains(t, err, says)
	}
}

// TestOversizedArgumentIsRejected checks that the declared length alone causes ErrTooLong, and that the error names
// the limit.
func TestOversizedArgumentIsRejected(t *testing.T) {
	text := aoftest.Command("SET", "a", "1") + "*3\r\n$3\r\nSET\r\n$3\r\nbig\r\n"
	dir := writeFiles(t, map[string]string{"x": text + "$629145600\r\nxxxx"})
	s := newStore(t)
	_, err := s.ImportAOF(t.Context(), filepath.Join(dir, "x"), store.AOFOptions{})
	require.ErrorIs(t, err, store.ErrTooLong)
	require.NotErrorIs(t, err, persist.ErrCorrupt)
	require.ErrorContains(t, err, "629145600 bytes")
	require.ErrorContains(t, err, "512 MiB")
	require.ErrorContains(t, err, "offset "+itoa(len(text)))
	require.Empty(t, storeContents(t, s))
}
