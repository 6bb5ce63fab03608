package bench

import (
	"path/filepath"
	"runtime/debug"

	"github.com/syndtr/goleveldb/leveldb"
	"github.com/syndtr/goleveldb/leveldb/opt"
	"github.com/syndtr/goleveldb/leveldb/util"
	bolt "go.etcd.io/bbolt"
)

// This file measures the databases that keep their data on disk. They take no snapshots, and load nothing when they
// are opened.

const levelPeer = "goleveldb"

// durableWriters is the number of goroutines that write to a database at once.
const durableWriters = 50

// measureOnDisk runs the persistence measurements once for bbolt and goleveldb.
func (k durableData) measureOnDisk(dir string) []sample {
	synced := k
	synced.count /= syncedFraction
	return []sample{
		durableSample(setAlways, k.count, boltPeer, synced.boltWriteRate(emptyDir(dir, boltPeer)), "op/s"),
		durableSample(loadWork, k.count, boltPeer, k.boltOpenTime(emptyDir(dir, boltPeer)), "ms"),
		durableSample(setAlways, k.count, levelPeer, synced.levelWriteRate(emptyDir(dir, levelPeer), true), "op/s"),
		// goleveldb has no periodic fsync, so it runs without one.
		durableSample(setEverySecond, k.count, levelPeer, k.levelWriteRate(emptyDir(dir, levelPeer), false), "op/s"),
		durableSample(loadWork, k.count, levelPeer, k.levelOpenTime(filepath.Join(dir, levelPeer)), "ms"),
	}
}

// boltBucket is the name of the bucket that holds the keys.
const boltBucket = "keys"

func openBolt(dir string) *bolt.DB {
	return noError(bolt.Open(filepath.Join(dir, "bolt"), 0o600, nil))
}

// boltPut stores a key in a write transaction.
func boltPut(tx *bolt.Tx, key, value string) error {
	return noError(tx.CreateBucketIfNotExists([]byte(boltBucket))).Put([]byte(key), []byte(value))
}

// boltWriteRate returns the number of synced writes per second in a new database.
func (k durableData) boltWriteRate(dir string) float64 {
	db := openBolt(dir)
	db.MaxBatchSize = durableWriters // a batch commits once all writers have joined it, instead of after 10 ms
	rate := k.writeRate(func(key, value string) {
		check(db.Batch(func(tx *bolt.Tx) error { return boltPut(tx, key, value) }))
	})
	check(db.Close())
	return rate
}

// boltOpenTime fills a new database, and returns the milliseconds that it takes to open it again and read a key.
func (k durableData) boltOpenTime(dir string) float64 {
	// bbolt splits pages only at a commit, so one large transaction would take quadratic time.
	const keysPerCommit = 10_000
	db := openBolt(dir)
	for first := 0; first < k.count; first += keysPerCommit {
		check(db.Update(func(tx *bolt.Tx) error {
			for i := first; i < min(first+keysPerCommit, k.count); i++ {
				check(boltPut(tx, k.keys.at(i), k.value(i)))
			}
			return nil
		}))
	}
	check(db.Close())

	debug.FreeOSMemory()
	took := ms(func() {
		db = openBolt(dir)
		check(db.View(func(tx *bolt.Tx) error {
			must(string(tx.Bucket([]byte(boltBucket)).Get([]byte(k.keys.at(0)))) == k.value(0))
			return nil
		}))
	})
	check(db.Close())
	return took
}

// levelWriteRate returns the number of writes per second in a new database. Concurrent writes share an fsync.
func (k durableData) levelWriteRate(dir string, sync bool) float64 {
	db := noError(leveldb.OpenFile(dir, nil))
	options := &opt.WriteOptions{Sync: sync}
	rate := k.writeRate(func(key, value string) { check(db.Put([]byte(key), []byte(value), options)) })
	// Compaction empties the journal, as a snapshot empties Reside's log.
	check(db.CompactRange(util.Range{}))
	check(db.Close())
	return rate
}

// levelOpenTime returns the milliseconds that it takes to open the filled database in dir and read a key.
func (k durableData) levelOpenTime(dir string) float64 {
	var db *leveldb.DB
	debug.FreeOSMemory()
	took := ms(func() {
		db = noError(leveldb.OpenFile(dir, nil))
		must(string(noError(db.Get([]byte(k.keys.at(0)), nil))) == k.value(0))
	})
	check(db.Close())
	return took
}
