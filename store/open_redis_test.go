package store_test

import (
	"bytes"
	"io/fs"
	"os"
	"path/filepath"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/persist"
	"github.com/residedb/reside/persist/bucket"
	"github.com/residedb/reside/store"
)

// redisDirs returns the directories of Redis servers that have the key "k", by the name of their data.
func redisDirs(t *testing.T) map[string]fstest.MapFS {
	source := newStore(t)
	put(t, source, "k")
	var dump bytes.Buffer
	_, err := source.Export(t.Context(), &dump, store.ExportOptions{})
	require.NoError(t, err)
	commands := []byte("*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$1\r\nk\r\n")
	manifest := []byte("file a.aof.1.incr.aof seq 1 type i\n")
	return map[string]fstest.MapFS{
		"dump.rdb":       {"dump.rdb": {Data: dump.Bytes()}},
		"state":          {"state": {Data: dump.Bytes()}, "notes": {Data: []byte("REDIS is stopped")}},
		"appendonly.aof": {"appendonly.aof": {Data: commands}},
		"aofs":           {"aofs/a.aof.manifest": {Data: manifest}, "aofs/a.aof.1.incr.aof": {Data: commands}},
		"a.aof.manifest": {"a.aof.manifest": {Data: manifest}, "a.aof.1.incr.aof": {Data: commands}},
	}
}

func dirWith(t *testing.T, files fstest.MapFS) string {
	dir := t.TempDir()
	require.NoError(t, os.CopyFS(dir, files))
	return dir
}

// keysIn opens and closes the store in dir, and returns its keys.
func keysIn(t *testing.T, dir string, d store.Durability) []string {
	s := open(t, dir, d)
	keys, err := s.Keys(t.Context(), "*")
	require.NoError(t, err)
	require.NoError(t, s.Close())
	return keys
}

func TestOpenImportsRedisFilesOnce(t *testing.T) {
	for name, files := range redisDirs(t) {
		dir := dirWith(t, files)
		_, err := store.Open(dir, store.Options{})
		require.ErrorIs(t, err, fs.ErrExist, name)
		require.ErrorContains(t, err, `set Options.ImportFrom to store.RedisData("`+name+`")`)
		require.NoFileExists(t, filepath.Join(dir, "LOCK"))

		d := store.Durability{ImportFrom: store.RedisData(name)}
		require.Equal(t, []string{"k"}, keysIn(t, dir, d), name)
		s := open(t, dir, store.Durability{})
		deleted, err := s.Delete(t.Context(), "k")
		require.NoError(t, err)
		require.EqualValues(t, 1, deleted, name)
		require.NoError(t, s.Close())
		require.Empty(t, keysIn(t, dir, d), name)

		for path, file := range files {
			data, err := os.ReadFile(filepath.Join(dir, path))
			require.NoError(t, err)
			require.Equal(t, file.Data, data)
		}
	}
}

func TestImportSourceIsAPlainValue(t *testing.T) {
	var o store.Options
	o.ImportFrom = store.RedisData("") // as for a flag that is not set
	s := store.New(o)
	_, err := s.Len(t.Context())
	require.NoError(t, err)
	require.NoError(t, s.Close())

	paths := map[store.ImportSource]bool{store.RedisData("dump.rdb"): true}
	require.True(t, paths[store.RedisData("dump.rdb")])
	require.Equal(t, "dump.rdb", store.RedisData("dump.rdb").String())
}

func TestFollowerBesideRedisFilesIsNotToldToImport(t *testing.T) {
	_, err := store.Open(dirWith(t, redisDirs(t)["dump.rdb"]), store.Options{Follower: true})
	require.ErrorIs(t, err, fs.ErrExist)
	require.NotContains(t, err.Error(), "ImportFrom")
}

func TestFailedImportDoesNotStartEmpty(t *testing.T) {
	dump := redisDirs(t)["dump.rdb"]["dump.rdb"].Data
	dir := dirWith(t, fstest.MapFS{"dump.rdb": {Data: dump[:len(dump)-3]}})
	_, err := store.Open(dir, store.Options{Durability: store.Durability{ImportFrom: store.RedisData("dump.rbd")}})
	require.ErrorIs(t, err, fs.ErrNotExist)
	d := store.Durability{ImportFrom: store.RedisData("dump.rdb")}
	_, err = store.Open(dir, store.Options{Durability: d})
	require.ErrorIs(t, err, persist.ErrCorrupt)
	_, err = store.Open(dir, store.Options{})
	require.ErrorIs(t, err, fs.ErrExist)
	_, err = store.OpenReadOnly(t.Context(), dir, store.Options{})
	require.ErrorIs(t, err, fs.ErrNotExist)

	require.NoError(t, os.WriteFile(filepath.Join(dir, "dump.rdb"), dump, 0o600))
	require.Equal(t, []string{"k"}, keysIn(t, dir, d))
}

func TestImportRejectsPartOfAOF(t *testing.T) {
	dirs := redisDirs(t)
	files := dirs["aofs"]
	files["aofs/a.aof.1.base.rdb"] = dirs["dump.rdb"]["dump.rdb"]
	for _, part := range []string{"aofs/a.aof.1.incr.aof", "aofs/a.aof.1.base.rdb"} {
		_, err := store.Open(dirWith(t, files), store.Options{Durability: store.Durability{ImportFrom: store.RedisData(part)}})
		require.ErrorContains(t, err, "only a part of an AOF")
	}
}

func TestBackupTakesPrecedenceOverImport(t *testing.T) {
	files := redisDirs(t)["dump.rdb"]
	d := store.Durability{ImportFrom: store.RedisData("dump.rdb"), Backup: store.Backup{To: bucket.Dir(t.TempDir())}}
	s := open(t, dirWith(t, files), d)
	uploaded, err := store.OpenBackup(t.Context(), d.Backup.To, store.Point{}, store.Options{})
	require.NoError(t, err)
	require.Equal(t, digest(t, s), digest(t, uploaded))
	require.NoError(t, uploaded.Close())
	put(t, s, "later")
	require.NoError(t, s.Close())
	require.ElementsMatch(t, []string{"k", "later"}, keysIn(t, dirWith(t, files), d))
	require.ElementsMatch(t, []string{"k", "later"}, keysIn(t, t.TempDir(), d))
}
