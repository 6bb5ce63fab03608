package bench

import (
	"path/filepath"
	"runtime/debug"

	"github.com/cockroachdb/pebble/v2"
	bolt "go.etcd.io/bbolt"
)

// This file measures the databases that keep their data on disk. They take no snapshots, and load nothing when they
// are opened.

const pebblePeer = "pebble"

// durableWriters is the number of goroutines that write to a database at once.
const durableWriters = 50

// measureOnDisk measures once how long bbolt and pebble take to open.
func (k durableData) measureOnDisk(dir string) []sample {
	filled := emptyDir(dir, pebblePeer)
	k.pebbleWriteRate(filled, pebble.NoSync)
	return []sample{
		durableSample(loadWork, k.count, boltPeer, k.boltOpenTime(emptyDir(dir, boltPeer)), "ms"),
		durableSample(loadWork, k.count, pebblePeer, k.pebbleOpenTime(filled), "ms"),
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

func openPebble(dir string) *pebble.DB {
	// With the default memtable of 4 MiB, the writers would often wait for flushes.
	return noError(pebble.Open(dir, &pebble.Options{MemTableSize: 64 << 20, Logger: quietLogger{pebble.DefaultLogger}}))
}

// quietLogger discards pebble's informational messages.
type quietLogger struct{ pebble.Logger }

func (quietLogger) Infof(string, ...any) {}

// pebbleWriteRate returns the number of writes per second in a new database. Concurrent writes share an fsync.
func (k durableData) pebbleWriteRate(dir string, options *pebble.WriteOptions) float64 {
	db := openPebble(dir)
	rate := k.writeRate(func(key, value string) { check(db.Set([]byte(key), []byte(value), options)) })
	// A flush empties the write-ahead log, as a snapshot empties Reside's log.
	check(db.Flush())
	check(db.Close())
	return rate
}

// pebbleOpenTime returns the milliseconds that it takes to open the filled database in dir and read a key.
func (k durableData) pebbleOpenTime(dir string) float64 {
	var db *pebble.DB
	debug.FreeOSMemory()
	took := ms(func() {
		db = openPebble(dir)
		value, closer, err := db.Get([]byte(k.keys.at(0)))
		check(err)
		must(string(value) == k.value(0))
		check(closer.Close())
	})
	check(db.Close())
	return took
}
