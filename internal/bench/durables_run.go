package bench

import (
	"os"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"time"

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

// measureTableOpen inserts n records into a table in dir. It then measures what each run of a command-line tool costs:
// opening the store and the table, and reading a record. The table is opened from the log, as after a kill, and then
// from the snapshot that Close has taken.
func measureTableOpen(dir string, n int) (all []sample) {
	open := func(d store.Durability) accountTable {
		return openAccountsIn(noError(store.Open(dir, store.Options{Durability: d})))
	}
	accounts := newAccounts(n)
	t := open(store.Durability{NoCloseSnapshot: true})
	for _, a := range accounts {
		t.put(a)
	}
	t.close()

	for _, work := range []string{recoverTableWork, openTableWork} {
		t = nil
		debug.FreeOSMemory()
		took := ms(func() {
			t = open(store.Durability{})
			must(t.byEmail(accounts[0].Email) == accounts[0])
		})
		t.close()
		all = append(all, durableSample(work, n, reside, took, "ms"))
	}
	return all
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

// measureLog measures writing, replaying and rewriting the log, and passes each result to the callback add.
func (k durableData) measureLog(p durableImpl, dir string, add func(work string, v float64, unit string)) {
	for _, synced := range []string{"everysec", "always", "no"} { // recovery uses the last log
		part := k
		if synced == "always" {
			part.count /= syncedFraction
		}
		check(os.RemoveAll(dir))
		s := p.open(emptyDir(dir, ""), true, synced)
		add("set, log "+synced, part.writeRate(s.set), "op/s")
		s.close()
		runtime.GC()
	}
	var s durableDB
	debug.FreeOSMemory()
	add(recoverWork, ms(func() { s = p.open(dir, true, "no") }), "ms")
	add("rewrite the log", ms(s.rewrite), "ms")
	s.close()
	runtime.GC()
}
