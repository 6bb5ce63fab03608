package bench

import (
	"os"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/residedb/reside/store"
)

// measureEmbedded runs the persistence measurements once for each embedded database. The directory dir must be on
// the disk to be measured.
func (k durableData) measureEmbedded(dir string) (all []sample) {
	for _, p := range durableImpls() {
		add := func(work string, v float64, unit string) {
			all = append(all, durableSample(work, k.count, p.name, v, unit))
		}
		k.measureSnapshots(p, emptyDir(dir, p.name), add)
		k.measureLog(p, emptyDir(dir, p.name+" log"), add)
	}
	all = append(all, durableSample("save", k.count, "raw write", ms(func() { k.rawWrite(dir) }), "ms"))
	return all
}

// measureTableRecovery inserts n records into a table in dir. It then measures opening the table from the log alone,
// as after a kill, and reading a record.
func measureTableRecovery(dir string, n int) sample {
	open := func() accountTable {
		durability := store.Durability{NoCloseSnapshot: true}
		return openAccountsIn(noError(store.Open(dir, store.Options{Durability: durability})))
	}
	accounts := newAccounts(n)
	t := open()
	for _, a := range accounts {
		t.put(a)
	}
	t.close()

	t = nil
	debug.FreeOSMemory()
	took := ms(func() {
		t = open()
		must(t.byEmail(accounts[0].Email) == accounts[0])
	})
	t.close()
	return durableSample(recoverTableWork, n, reside, took, "ms")
}

// emptyDir creates or empties the subdirectory name of dir and returns its path.
func emptyDir(dir, name string) string {
	dir = filepath.Join(dir, name)
	check(os.RemoveAll(dir))
	check(os.MkdirAll(dir, 0o750))
	return dir
}

// measureSnapshots measures saving and loading a snapshot, and passes each result to the callback add.
func (k durableData) measureSnapshots(p durableImpl, dir string, add func(work string, v float64, unit string)) {
	s := p.open(dir, false, "no")
	k.fillKeys(s.set, 2)
	runtime.GC()
	add("save", ms(func() { s.save(dir) }), "ms")
	if r, ok := s.(resideDB); ok {
		add("snapshot", float64(sizeOf(dir, "snapshot"))/1e6, "MB")
		took, speed := k.saveUnderLoad(r)
		add("save while written to", took, "ms")
		add("writers during it", speed*100, "%")
		wrote, read := r.timeRDB(dir)
		add("write an RDB file", wrote, "ms")
		add("read an RDB file", read, "ms")
	} else {
		add("snapshot", float64(sizeOf(dir, "saved"))/1e6, "MB")
		check(os.Rename(filepath.Join(dir, "saved"), filepath.Join(dir, buntFile+".new")))
	}
	s.close()
	if p.name == bunt {
		check(os.Rename(filepath.Join(dir, buntFile+".new"), filepath.Join(dir, buntFile)))
	}
	s = nil
	debug.FreeOSMemory() // start without spare heap, as a new process would
	add(loadWork, ms(func() { s = p.open(dir, false, "no") }), "ms")
	s.close()
}

// saveUnderLoad takes a background snapshot while two goroutines write. It returns the duration in milliseconds,
// and the write throughput as a fraction of the throughput before the snapshot.
func (k durableData) saveUnderLoad(db resideDB) (took, speed float64) {
	var writes atomic.Int64
	var all sync.WaitGroup
	stop := make(chan struct{})
	for g := range 2 {
		all.Go(func() {
			for i := g; ; i = (i + 7919) % k.count {
				select {
				case <-stop:
					return
				default:
					db.set(k.keys.at(i), k.value((i+1)%k.count))
					writes.Add(1)
				}
			}
		})
	}
	rate := func(f func()) float64 {
		before := writes.Load()
		took := ms(f)
		return float64(writes.Load()-before) / took
	}
	alone := rate(func() { time.Sleep(500 * time.Millisecond) })
	during := rate(func() {
		took = ms(func() {
			check(db.SaveInBackground())
			for db.PersistenceStatus().Saving {
				time.Sleep(time.Millisecond)
			}
		})
	})
	close(stop)
	all.Wait()
	return took, during / alone
}

// measureWriteRates measures the writes per second of each database with the fsync policy synced. The speed of the disk
// drifts, so Reside and its closest peers run one after the other.
func (k durableData) measureWriteRates(dir, synced string) (all []sample) {
	fresh := func() string { return emptyDir(dir, "writes") }
	add := func(peer string, rate float64) {
		all = append(all, durableSample("set, log "+synced, k.count, peer, rate, "op/s"))
		runtime.GC() // so that the next database does not collect this one's garbage
	}
	resideImpl := durableImpl{reside, openReside}
	buntImpl := durableImpl{bunt, openBuntFile}

	if synced != "always" {
		// pebble has no periodic fsync, so it runs without one.
		add(pebblePeer, k.pebbleWriteRate(fresh(), pebble.NoSync))
		add(reside, k.loggedWriteRate(resideImpl, fresh(), synced))
		add(bunt, k.loggedWriteRate(buntImpl, fresh(), synced))
		return all
	}

	few := k.withFewerKeys()
	add(boltPeer, few.boltWriteRate(fresh()))
	add(pebblePeer, few.pebbleWriteRate(fresh(), pebble.Sync))
	add(reside, few.loggedWriteRate(resideImpl, fresh(), synced))

	// buntdb's writers do not share an fsync, so as many keys would take minutes.
	add(bunt, few.withFewerKeys().loggedWriteRate(buntImpl, fresh(), synced))
	return all
}

// withFewerKeys returns a part of k that is small enough for writes that each wait for an fsync.
func (k durableData) withFewerKeys() durableData {
	k.count /= syncedFraction
	return k
}

// loggedWriteRate returns the number of writes per second in a new database with a log.
func (k durableData) loggedWriteRate(p durableImpl, dir, synced string) float64 {
	s := p.open(dir, true, synced)
	defer s.close()
	return k.writeRate(s.set)
}

// measureLog measures writing, replaying and rewriting the log, and passes each result to the callback add.
func (k durableData) measureLog(p durableImpl, dir string, add func(work string, v float64, unit string)) {
	add("set, log no", k.loggedWriteRate(p, dir, "no"), "op/s")
	var s durableDB
	debug.FreeOSMemory()
	add(recoverWork, ms(func() { s = p.open(dir, true, "no") }), "ms")
	add("rewrite the log", ms(s.rewrite), "ms")
	s.close()
	runtime.GC()
}
