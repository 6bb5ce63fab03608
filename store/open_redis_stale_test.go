package store_test

import (
	"bytes"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/persist"
	"github.com/residedb/reside/persist/bucket"
	"github.com/residedb/reside/persist/snapshot"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/redistest"
)

// dumpAt returns an RDB file that was saved at the given time. Each key is its own value.
func dumpAt(t *testing.T, saved time.Time, keys ...string) *fstest.MapFile {
	s := store.New(store.Options{Clock: redistest.NewClock(saved)})
	for _, key := range keys {
		put(t, s, key)
	}
	var dump bytes.Buffer
	_, err := s.Export(t.Context(), &dump, store.ExportOptions{})
	require.NoError(t, err)
	require.NoError(t, s.Close())
	return &fstest.MapFile{Data: dump.Bytes()}
}

// commandsFor returns the part of an AOF that has the given commands.
func commandsFor(commands ...string) *fstest.MapFile {
	var b []byte
	for _, command := range commands {
		words := strings.Fields(command)
		b = fmt.Appendf(b, "*%d\r\n", len(words))
		for _, word := range words {
			b = fmt.Appendf(b, "$%d\r\n%s\r\n", len(word), word)
		}
	}
	return &fstest.MapFile{Data: b}
}

// withAOF returns a directory with a dump, and an AOF in "aofs".
func withAOF(dump, base, commands *fstest.MapFile) fstest.MapFS {
	const manifest = "file a.aof.1.base.rdb seq 1 type b\nfile a.aof.1.incr.aof seq 1 type i\n"
	return fstest.MapFS{
		"dump.rdb":              dump,
		"aofs/a.aof.manifest":   {Data: []byte(manifest)},
		"aofs/a.aof.1.base.rdb": base,
		"aofs/a.aof.1.incr.aof": commands,
	}
}

func writeIn(t *testing.T, dir, name string, file *fstest.MapFile) {
	require.NoError(t, os.WriteFile(filepath.Join(dir, name), file.Data, 0o600))
}

// requireStale checks that Open fails for the given cause, and does so again.
func requireStale(t *testing.T, dir string, d store.Durability, cause string) {
	t.Helper()
	for range 2 {
		_, err := store.Open(dir, store.Options{Durability: d})
		require.ErrorIs(t, err, fs.ErrExist)
		require.ErrorContains(t, err, cause)
		require.ErrorContains(t, err, "remove the option")
		require.ErrorContains(t, err, "use a new directory and, for a backup, a new bucket")
	}
}

var (
	monday     = time.Date(2024, 1, 1, 0, 0, 0, 0, time.UTC)
	friday     = monday.AddDate(0, 0, 4)
	importDump = store.Durability{ImportFrom: store.RedisData("dump.rdb")}
)

func TestImportFromRejectsAnotherDump(t *testing.T) {
	rehearsal := dumpAt(t, friday, "rehearsal")
	dir := dirWith(t, fstest.MapFS{"dump.rdb": rehearsal})
	s := open(t, dir, importDump)
	put(t, s, "later")
	require.NoError(t, s.Save(t.Context()))
	_, err := s.Import(t.Context(), bytes.NewReader(dumpAt(t, monday, "rehearsal").Data), store.ImportOptions{Replace: true})
	require.NoError(t, err)
	require.NoError(t, s.Close())

	writeIn(t, dir, "dump.rdb", dumpAt(t, friday, "final"))
	requireStale(t, dir, importDump, "is not the data that the store has imported")
	require.Equal(t, []string{"rehearsal"}, keysIn(t, dir, store.Durability{}))
	writeIn(t, dir, "dump.rdb", rehearsal)
	require.Equal(t, []string{"rehearsal"}, keysIn(t, dir, importDump))
	require.NoError(t, os.Remove(filepath.Join(dir, "dump.rdb")))
	require.Equal(t, []string{"rehearsal"}, keysIn(t, dir, importDump))
}

func TestImportFromRejectsAnOlderDump(t *testing.T) {
	dir := dirWith(t, fstest.MapFS{"dump.rdb": dumpAt(t, friday, "a")})
	keysIn(t, dir, importDump)
	writeIn(t, dir, "dump.rdb", dumpAt(t, monday, "b"))
	require.NoError(t, os.Chtimes(filepath.Join(dir, "dump.rdb"), monday, monday))
	requireStale(t, dir, importDump, "is not the data")
}

func TestImportFromNoticesWritesDuringRollback(t *testing.T) {
	for _, name := range []string{"dump.rdb", "aofs", "aofs/a.aof.manifest"} {
		for changed, file := range map[string]*fstest.MapFile{
			"dump.rdb":              dumpAt(t, friday, "a", "b"),
			"aofs/a.aof.1.incr.aof": commandsFor("SET a a", "SET b b"),
		} {
			dir := dirWith(t, withAOF(dumpAt(t, friday, "a"), dumpAt(t, monday), commandsFor("SET a a")))
			d := store.Durability{ImportFrom: store.RedisData(name)}
			require.Equal(t, []string{"a"}, keysIn(t, dir, d))
			require.Equal(t, []string{"a"}, keysIn(t, dir, d))
			writeIn(t, dir, changed, file)
			requireStale(t, dir, d, "is not the data")
		}
	}
}

func TestImportFromRejectsStoreThatHasNeverImported(t *testing.T) {
	for _, saves := range []bool{false, true} {
		dir := t.TempDir()
		s := open(t, dir, store.Durability{})
		put(t, s, "k")
		if saves {
			require.NoError(t, s.Save(t.Context()))
		}
		require.NoError(t, s.Close())
		requireStale(t, dir, importDump, "has never imported")
		writeIn(t, dir, "dump.rdb", dumpAt(t, monday, "a"))
		require.NoError(t, os.Chtimes(filepath.Join(dir, "dump.rdb"), monday, monday))
		requireStale(t, dir, importDump, "has never imported")
	}
}

func TestRecordOfImportSurvivesBackups(t *testing.T) {
	rehearsal := fstest.MapFS{"dump.rdb": dumpAt(t, monday, "rehearsal")}
	continuous := importDump
	continuous.Backup.To = bucket.Dir(t.TempDir())
	s := open(t, dirWith(t, rehearsal), continuous)
	var file bytes.Buffer
	_, err := s.Backup(t.Context(), &file)
	require.NoError(t, err)
	require.NoError(t, s.Close())

	// The old time would pass if the record had been lost.
	writeFinal := func(dir string) {
		writeIn(t, dir, "dump.rdb", dumpAt(t, friday, "final"))
		require.NoError(t, os.Chtimes(filepath.Join(dir, "dump.rdb"), friday, friday))
	}
	dir := t.TempDir()
	writeFinal(dir)
	requireStale(t, dir, continuous, "is not the data")
	require.Equal(t, []string{"rehearsal"}, keysIn(t, dirWith(t, rehearsal), continuous))

	dir = t.TempDir()
	s = open(t, dir, store.Durability{})
	require.NoError(t, s.Restore(t.Context(), &file))
	require.NoError(t, s.Close())
	writeIn(t, dir, "dump.rdb", rehearsal["dump.rdb"])
	require.Equal(t, []string{"rehearsal"}, keysIn(t, dir, importDump))
	writeFinal(dir)
	requireStale(t, dir, importDump, "is not the data")
}

func TestRefusedOpenChangesNeitherDirectoryNorBucket(t *testing.T) {
	final := fstest.MapFS{"dump.rdb": dumpAt(t, friday, "final")}
	withBucket := func() store.Durability {
		d := importDump
		d.Backup.To = bucket.Dir(t.TempDir())
		return d
	}
	rehearsed := dirWith(t, fstest.MapFS{"dump.rdb": dumpAt(t, monday, "rehearsal")})
	oldBucket := withBucket()
	keysIn(t, rehearsed, oldBucket)
	writeIn(t, rehearsed, "dump.rdb", final["dump.rdb"])

	newDir := dirWith(t, final)
	newBucket := withBucket()
	requireStale(t, rehearsed, newBucket, "is not the data")
	requireStale(t, newDir, oldBucket, "cannot be restored from the backup")
	require.Equal(t, []string{"final"}, keysIn(t, newDir, newBucket))
}

func TestImportFromWarnsOfMissingPath(t *testing.T) {
	dir := dirWith(t, fstest.MapFS{"dump.rdb": dumpAt(t, monday, "a")})
	keysIn(t, dir, importDump)
	var log bytes.Buffer
	o := store.Options{Logger: slog.New(slog.NewTextHandler(&log, nil))}
	o.ImportFrom = store.RedisData("dupm.rdb")
	s, err := store.Open(dir, o)
	require.NoError(t, err)
	require.NoError(t, s.Close())
	require.Regexp(t, "WARN.*ImportFrom does not exist.*dupm.rdb", log.String())
}

func TestStoreWithoutRecordStartsUnlessFilesAreNewer(t *testing.T) {
	var backup bytes.Buffer
	about := persist.Snapshot{History: strings.Repeat("0", 32), Clock: friday.UnixMilli(), Databases: 1}
	w, err := snapshot.NewWriter(&backup, about, snapshot.Options{})
	require.NoError(t, err)
	require.NoError(t, w.Close())
	dir := t.TempDir()
	s := open(t, dir, store.Durability{})
	require.NoError(t, s.Restore(t.Context(), &backup))
	put(t, s, "k")
	require.NoError(t, s.Close())
	require.Equal(t, []string{"k"}, keysIn(t, dir, importDump))

	dump := filepath.Join(dir, "dump.rdb")
	writeIn(t, dir, "dump.rdb", dumpAt(t, friday.Add(time.Minute), "a"))
	requireStale(t, dir, importDump, "was modified after")
	writeIn(t, dir, "dump.rdb", dumpAt(t, monday, "a")) // as after a copy of the directory
	require.Equal(t, []string{"k"}, keysIn(t, dir, importDump))
	later := time.Now().Add(time.Hour)
	require.NoError(t, os.Chtimes(dump, later, later))
	requireStale(t, dir, importDump, "was modified after")

	// The next snapshot has the hash of an accepted file.
	require.NoError(t, os.Chtimes(dump, monday, monday))
	s = open(t, dir, importDump)
	require.NoError(t, s.Save(t.Context()))
	require.NoError(t, s.Close())
	require.NoError(t, os.Chtimes(dump, later, later))
	require.Equal(t, []string{"k"}, keysIn(t, dir, importDump))
}

func TestImportNeedsContentsToShowWhichFileIsCurrent(t *testing.T) {
	const fails = ""
	for name, c := range map[string]struct {
		files             fstest.MapFS
		fromDump, fromAOF string
	}{
		"after SHUTDOWN SAVE": {withAOF(dumpAt(t, friday, "a"), dumpAt(t, monday), commandsFor("SET a a")), "a", "a"},
		"after a crash":       {withAOF(dumpAt(t, friday, "a"), dumpAt(t, monday), commandsFor("SET a b")), fails, fails},
		"an abandoned AOF":    {withAOF(dumpAt(t, friday, "b"), dumpAt(t, monday, "a"), commandsFor()), fails, fails},
		"an abandoned dump":   {withAOF(dumpAt(t, monday, "a"), dumpAt(t, friday, "b"), commandsFor()), fails, "b"},
	} {
		for source, want := range map[string]string{"dump.rdb": c.fromDump, "aofs": c.fromAOF} {
			dir := dirWith(t, c.files)
			d := store.Durability{ImportFrom: store.RedisData(source)}
			if want != fails {
				require.Equal(t, []string{want}, keysIn(t, dir, d), name)
				continue
			}
			_, err := store.Open(dir, store.Options{Durability: d})
			require.ErrorContains(t, err, "hold different data", name)
			other := map[string]string{"dump.rdb": "aofs", "aofs": "dump.rdb"}[source]
			require.NoError(t, os.RemoveAll(filepath.Join(dir, other)))
			require.Len(t, keysIn(t, dir, d), 1, name)
		}
	}
}

func TestImportComparesFilesAtOneMoment(t *testing.T) {
	// One key expires in each millisecond.
	var commands []string
	for i := range int64(5000) {
		commands = append(commands, fmt.Sprintf("SET k%d v PXAT %d", i, time.Now().UnixMilli()+i))
	}
	files := withAOF(dumpAt(t, friday), dumpAt(t, monday), commandsFor(commands...))
	dir := dirWith(t, files)
	s := newStore(t)
	_, err := s.ImportAOF(t.Context(), filepath.Join(dir, "aofs"), store.AOFOptions{})
	require.NoError(t, err)
	var dump bytes.Buffer
	_, err = s.Export(t.Context(), &dump, store.ExportOptions{})
	require.NoError(t, err)
	writeIn(t, dir, "dump.rdb", &fstest.MapFile{Data: dump.Bytes()})
	require.NoError(t, open(t, dir, importDump).Close())
}

func TestImportFailsBesideUnreadableAlternative(t *testing.T) {
	dir := dirWith(t, withAOF(&fstest.MapFile{Data: []byte("REDIS0009")}, dumpAt(t, monday), commandsFor("SET a a")))
	_, err := store.Open(dir, store.Options{Durability: store.Durability{ImportFrom: store.RedisData("aofs")}})
	require.ErrorContains(t, err, "move the other out of the directory")
}
