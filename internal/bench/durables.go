package bench

import (
	"context"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime/debug"
	"strconv"
	"strings"
	"sync"
	"time"
	"unsafe"

	"github.com/tidwall/buntdb"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

// valueLen is the length in bytes of the values in the persistence benchmarks. The values are random, so they
// cannot be compressed.
const valueLen = 64

// durableData is the input of the persistence benchmarks: n 16-byte keys and their values.
type durableData struct {
	count  int
	keys   texts
	values []byte
}

func newDurableData(n int) durableData {
	k := durableData{n, textsOf("key", n), make([]byte, n*valueLen)}
	random := rand.NewChaCha8([32]byte{1})
	_, _ = random.Read(k.values)
	return k
}

func (k durableData) value(i int) string { return unsafe.String(&k.values[i*valueLen], valueLen) }

// durableImpl is an embedded database that persists keys in a directory.
type durableImpl struct {
	name string
	// open opens the database in dir, which may be empty. The logged argument enables the log, and synced is the
	// fsync policy.
	open func(dir string, logged bool, synced string) durableDB
}

// durableDB is an open durableImpl.
type durableDB interface {
	set(key, value string)
	save(dir string) // writes a snapshot that open can load
	rewrite()        // compacts the log
	close()
}

func durableImpls() []durableImpl {
	return []durableImpl{{reside, openReside}, {bunt, openBuntFile}}
}

// Names of the measurements that several files refer to.
const (
	loadWork         = "load"
	recoverWork      = "recover from the log"
	recoverTableWork = "open a table after a kill"
	setEverySecond   = "set, log everysec"
	setAlways        = "set, log always"
)

// durableCount is the number of keys of the published measurements.
const durableCount = 1_000_000

// syncedFraction divides the number of keys when each write waits for an fsync.
const syncedFraction = 10

// writeRate calls set for all keys from durableWriters goroutines, and returns the number of calls per second.
func (k durableData) writeRate(set func(key, value string)) float64 {
	took := ms(func() { k.fillKeys(set, durableWriters) })
	return float64(k.count) / took * 1000
}

// fillKeys calls set for all keys, using the given number of goroutines.
func (k durableData) fillKeys(set func(key, value string), goroutines int) {
	var all sync.WaitGroup
	for g := range goroutines {
		all.Go(func() {
			for i := g; i < k.count; i += goroutines {
				set(k.keys.at(i), k.value(i))
			}
		})
	}
	all.Wait()
}

// ms calls f and returns how long it took, in milliseconds.
func ms(f func()) float64 {
	began := time.Now()
	f()
	return float64(time.Since(began).Microseconds()) / 1000
}

// resideDB is a persistent Reside store.
type resideDB struct{ *store.Store }

func syncOf(synced string) store.Sync {
	return map[string]store.Sync{"no": store.SyncNever, "everysec": store.SyncEverySecond, "always": store.SyncAlways}[synced]
}

func openReside(dir string, logged bool, synced string) durableDB {
	durability := store.Durability{NoLog: !logged, Sync: syncOf(synced), Save: []store.SaveRule{}}
	if !rewritesLog(synced) {
		durability.GrowthPercent = -1
	}
	return resideDB{noError(store.Open(dir, store.Options{Durability: durability}))}
}

// rewritesLog reports whether a database with the given fsync policy rewrites its log automatically, as it does by
// default. The log that is written without fsync is not rewritten, because the measurement of recovery replays it.
func rewritesLog(synced string) bool { return synced == "everysec" || synced == "always" }

func (r resideDB) set(key, value string) {
	check(types.NewString[string](r.Store, key).Set(context.Background(), value))
}

func (r resideDB) save(string) { check(r.Save(context.Background())) }

// timeRDB exports the store to an RDB file in dir, imports the file, and returns both durations in milliseconds.
func (r resideDB) timeRDB(dir string) (wrote, read float64) {
	path := filepath.Join(dir, "dump.rdb")
	wrote = ms(func() {
		f, err := os.Create(path)
		check(err)
		_, err = r.Export(context.Background(), f, store.ExportOptions{})
		check(err)
		check(f.Sync())
		check(f.Close())
	})
	debug.FreeOSMemory()
	read = ms(func() {
		f, err := os.Open(path)
		check(err)
		s := store.New(store.Options{})
		_, err = s.Import(context.Background(), f, store.ImportOptions{})
		check(err)
		check(f.Close())
		check(s.Close())
	})
	return wrote, read
}

func (r resideDB) rewrite() {
	check(r.RewriteLog())
	for r.PersistenceStatus().Rewriting {
		time.Sleep(time.Millisecond)
	}
}

func (r resideDB) close() { check(r.Close()) }

// buntFileDB is a file-backed buntdb database. Its log and its snapshots have the same format.
type buntFileDB struct{ *buntdb.DB }

const buntFile = "data.db"

func openBuntFile(dir string, logged bool, synced string) durableDB {
	db, err := buntdb.Open(filepath.Join(dir, buntFile))
	check(err)
	policy := map[string]buntdb.SyncPolicy{"": buntdb.Never, "no": buntdb.Never, "everysec": buntdb.EverySecond, "always": buntdb.Always}[synced]
	var config buntdb.Config
	check(db.ReadConfig(&config))
	config.SyncPolicy = policy
	config.AutoShrinkDisabled = !rewritesLog(synced)
	check(db.SetConfig(config))
	return buntFileDB{db}
}

func (b buntFileDB) set(key, value string) {
	check(b.Update(func(tx *buntdb.Tx) error {
		_, _, err := tx.Set(strings.Clone(key), strings.Clone(value), nil)
		return err
	}))
}

func (b buntFileDB) save(dir string) {
	f, err := os.Create(filepath.Join(dir, "saved"))
	check(err)
	check(b.Save(f))
	check(f.Sync())
	check(f.Close())
}

func (b buntFileDB) rewrite() { check(b.Shrink()) }
func (b buntFileDB) close()   { check(b.Close()) }

// rawWrite writes and syncs a file as large as the keys and values together, as a baseline for the disk's speed.
func (k durableData) rawWrite(dir string) {
	f, err := os.Create(filepath.Join(dir, "raw"))
	check(err)
	for i := 0; i < k.count*(textLen+valueLen); i += len(k.values) {
		_, err := io.Copy(f, strings.NewReader(unsafe.String(&k.values[0], min(len(k.values), k.count*(textLen+valueLen)-i))))
		check(err)
	}
	check(f.Sync())
	check(f.Close())
}

// sizeOf returns the total size of the files in dir whose names start with prefix.
func sizeOf(dir, prefix string) (n int64) {
	files, err := os.ReadDir(dir)
	check(err)
	for _, f := range files {
		if info, err := f.Info(); err == nil && strings.HasPrefix(f.Name(), prefix) {
			n += info.Size()
		}
	}
	return n
}

// durableSample returns a sample for one persistence measurement.
func durableSample(work string, n int, peer string, v float64, unit string) sample {
	return sample{"Durable", durableKeys(work, n, peer), n, []value{{v, unit}}}
}

func durableKeys(work string, n int, peer string) []keyValue {
	return []keyValue{keyed("work", work), keyed("keys", strconv.Itoa(n)), keyed("peer", peer)}
}

// durableWorks returns the rows of the persistence table: each operation and its unit.
func durableWorks() []struct{ work, unit string } {
	return []struct{ work, unit string }{
		{"save", "ms"}, {"save while written to", "ms"}, {"writers during it", "%"}, {"snapshot", "MB"},
		{loadWork, "ms"}, {"write an RDB file", "ms"}, {"read an RDB file", "ms"}, {recoverWork, "ms"}, {"rewrite the log", "ms"},
		{recoverTableWork, "ms"},
		{"set, log no", "op/s"}, {setEverySecond, "op/s"}, {setAlways, "op/s"},
		{"SET of 50 clients, everysec", "op/s"}, {"SET of 50 clients, always", "op/s"},
		{"SET of 50 clients, pipelines of 16, everysec", "op/s"}, {"SET of 50 clients, pipelines of 16, always", "op/s"},
	}
}

// durableTable formats the persistence results as a Markdown table.
func durableTable(r results) string {
	var rows []tableRow
	for _, keys := range r.distinct("keys") {
		n, _ := strconv.Atoi(keys)
		for _, w := range durableWorks() {
			title := label(w.work)
			if n != durableCount {
				title += ", " + keys + " keys"
			}
			c := comparison{r, w.unit, func(peer string) []keyValue { return durableKeys(w.work, n, peer) }}
			rows = append(rows, tableRow{title, c})
		}
	}
	return comparisonTable(rows, redisPeer, bunt, pebblePeer, boltPeer, "raw write")
}
