package exchange

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/repl/propagate"
	"github.com/residedb/reside/internal/test/aoftest"
	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/persist/aof"
	"github.com/residedb/reside/persist/rdb"
	"github.com/residedb/reside/store"
)

// TestImportOmitsUnsupportedKeys checks that keys of unsupported types, in the base file and in commands, are ignored
// if they are skipped or not selected, and that they replace the keys onto which they are renamed or copied.
func TestImportOmitsUnsupportedKeys(t *testing.T) {
	dir := t.TempDir()
	redis := oracle.NodeAt(t, oracle.StartOther(t, "redis-8.8", "--appendonly", "yes", "--appendfsync", "no", "--dir", dir))
	run := func(lines string) {
		for line := range strings.SplitSeq(lines, ";") {
			redis.Must(line)
		}
	}
	load := func(o store.AOFOptions) (*store.Store, store.AOFReport, error) {
		s := newStore(t)
		report, err := s.ImportAOF(t.Context(), filepath.Join(dir, "appendonlydir"), o)
		return s, report, err
	}
	skip := store.AOFOptions{Options: aof.Options{Skip: true}}
	byName := store.AOFOptions{Selection: store.Selection{Match: "in:*"}}
	byType := store.AOFOptions{Selection: store.Selection{Types: []store.Type{store.StringType}}}
	requireKeys := func(want int64, all ...store.AOFOptions) {
		t.Helper()
		for _, o := range all {
			s, report, err := load(o)
			require.NoError(t, err)
			require.Equal(t, want, report.Keys, storeContents(t, s))
		}
	}

	run("ARSET out:a 0 x; VADD out:v VALUES 2 1 2 x; MSET in:1 1 in:2 2 in:3 3 out:1 1 out:2 2")
	rewrite(t, redis.Client)
	run("VADD out:w VALUES 2 1 2 x; RENAME out:w out:1; MULTI; ARSET out:a 1 y; SET in:4 4; EXEC")
	redis.Must("RESTORE out:2 0", redis.Must("DUMP out:v"), "REPLACE")
	requireKeys(4, skip, byName, byType)
	_, _, err := load(store.AOFOptions{})
	require.ErrorIs(t, err, rdb.ErrUnsupported)

	// The error of a payload has the public type too.
	_, err = importText(t, newStore(t), aoftest.Command("RESTORE", "k", "0", redis.Must("DUMP out:v")), store.AOFOptions{})
	require.ErrorAs(t, err, new(*rdb.UnsupportedError))

	run("COPY out:a in:1 REPLACE; RENAME out:1 in:2; SET in:2 x XX")
	requireKeys(3, skip, byType)
	_, _, err = load(byName)
	require.ErrorIs(t, err, rdb.ErrUnsupported)
	require.ErrorContains(t, err, "COPY")
}

// importLines imports an AOF with the given commands into a new store.
func importLines(t *testing.T, lines string, o store.AOFOptions) (store.AOFReport, error) {
	var text []byte
	for line := range strings.SplitSeq(lines, ";") {
		text = propagate.AppendCommand(text, strings.Fields(line)...)
	}
	dir := writeFiles(t, map[string]string{"appendonly.aof": string(text)})
	return newStore(t).ImportAOF(t.Context(), filepath.Join(dir, "appendonly.aof"), o)
}

func TestSelectionIgnoresOnlyCommandsOnOtherKeys(t *testing.T) {
	for lines, ignored := range map[string]bool{
		"CF.ADD out:j $ 1": true, "TS.MADD out:a 1 1 out:b 1 1": true, "FT.CREATE index SCHEMA f TEXT": true,
		"CF.ADD in:j $ 1": false, "TS.MADD out:j $ 1 in:j $ 1": false, "FT.DROPINDEX index DD": false,
		"SET out:k 1; CF.ADD out:k x": false, "OTHER.SET out:k 1": false, "VADD": false,
	} {
		_, err := importLines(t, lines, store.AOFOptions{Selection: store.Selection{Match: "in:*"}})
		if ignored {
			require.NoError(t, err, lines)
		} else {
			require.ErrorIs(t, err, aof.ErrUnknown, lines)
		}
	}
}

func TestTrimSlots(t *testing.T) {
	const keys = "MSET a 1 b 2 c 3;" // in the slots 15495, 3300 and 7365
	report, err := importLines(t, keys+"TRIMSLOTS RANGES 2 0 3300 15495 16383", store.AOFOptions{})
	require.NoError(t, err)
	require.EqualValues(t, 1, report.Keys)
	for _, invalid := range []string{"RANGES 1 0", "RANGES 2 0 1", "SLOTS 1 0 1", "RANGES 1 -1 1", "RANGES 1 0 16384", "RANGES 1 0 x"} {
		_, err := importLines(t, keys+"TRIMSLOTS "+invalid, store.AOFOptions{})
		require.ErrorContains(t, err, "TRIMSLOTS", invalid)
	}
}
