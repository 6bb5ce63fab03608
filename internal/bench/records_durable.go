package bench

import (
	"io/fs"
	"os"
	"path/filepath"
	"runtime/debug"
	"slices"
	"sync"
	"time"

	"github.com/residedb/reside/persist/bucket"
	"github.com/residedb/reside/store"
)

// This file measures tables that persist their records in a directory.

// A durableAccountTable is a table of accounts in a directory.
type durableAccountTable interface {
	accountTable
	insertAll([]account)   // inserts new accounts in one transaction
	count(name string) int // returns the number of accounts that have a name, which is not indexed
}

// directoryOptions configures a durableAccountTable.
type directoryOptions struct {
	synced     bool   // each write waits for an fsync
	concurrent bool   // durableWriters goroutines write at once
	backup     string // the directory of a continuous backup; "" for none
}

// A durableAccountPeer is a way to open a durableAccountTable.
type durableAccountPeer struct {
	name string
	open func(dir string, o directoryOptions) durableAccountTable
	// restore fills the empty directory dir from a continuous backup, and opens it. It is nil if the peer has none.
	restore func(backup, dir string) durableAccountTable
}

// The operations that only tables in a directory are measured with.
const (
	opInsertBatch     = "Insert, 1,000 per transaction"
	opCountRecords    = "Count by an unindexed field, per record"
	opInsertSynced    = "Insert with fsync"
	opInsertsSynced   = "Insert with fsync, 50 goroutines"
	opCloseRecords    = "Close"
	opOpenRecords     = "Open and read one record"
	opRecordFiles     = "Files per record"
	opInsertBackedUp  = "Insert with a continuous backup"
	opRestoreRecords  = "Restore that backup"
	recordsPerBatch   = 1000
	syncedRecordShare = 50 // divides the number of records when each write waits for an fsync
)

func durableRecordRows() []recordRow {
	return []recordRow{
		{op: opInsertRecord, unit: cpuUnit},
		{op: opInsertBatch, unit: cpuUnit},
		{op: opUpdateRecord, unit: cpuUnit},
		{op: opGetRecord, unit: cpuUnit},
		{op: opFindRecord, unit: cpuUnit},
		{op: opPageRecords, unit: cpuUnit},
		{op: opScanRecords, unit: cpuUnit},
		{op: opCountRecords, unit: cpuUnit},
		{op: opInsertSynced, unit: "op/s"},
		{op: opInsertsSynced, unit: "op/s"},
		{op: opInsertBackedUp, unit: "op/s"},
		{op: opRestoreRecords, unit: "ms"},
		{op: opCloseRecords, unit: "ms"},
		{op: opOpenRecords, unit: "ms"},
		{op: opRecordFiles, unit: recordBytesUnit},
	}
}

// MeasureDurableRecords measures Reside, SQLite and bbolt once with n records, and returns the results in Go's
// benchmark format. The caller must have registered the SQL drivers "sqlite3" and "sqlite". It panics if an operation
// fails or returns a wrong result.
func MeasureDurableRecords(n int, litestreamPath string) string {
	peers := []durableAccountPeer{
		sqlitePeer(sqliteCgo, "sqlite3", litestream(litestreamPath)),
		resideDirectoryPeer(),
		sqlitePeer(sqlitePureGo, "sqlite", litestream(litestreamPath)),
		boltDirectoryPeer(),
	}
	return results{samples: measureDurableRecords(peers, newAccounts(n), processorTime)}.String()
}

func resideDirectoryPeer() durableAccountPeer {
	open := func(dir string, o directoryOptions) durableAccountTable {
		var d store.Durability
		if o.synced {
			d.Sync = store.SyncAlways
		}
		if o.backup != "" {
			d.Backup.To = bucket.Dir(o.backup)
		}
		return openAccountsIn(noError(store.Open(dir, store.Options{Durability: d})))
	}
	restore := func(backup, dir string) durableAccountTable { return open(dir, directoryOptions{backup: backup}) }
	return durableAccountPeer{reside, open, restore}
}

func sqlitePeer(name, driver string, l litestream) durableAccountPeer {
	open := func(dir string, o directoryOptions) durableAccountTable {
		t := openSQLiteAccounts(driver, dir, o)
		if o.backup != "" {
			return l.replicate(t, dir, o.backup)
		}
		return t
	}
	restore := func(backup, dir string) durableAccountTable {
		l.restore(backup, dir)
		return open(dir, directoryOptions{})
	}
	return durableAccountPeer{name, open, restore}
}

func boltDirectoryPeer() durableAccountPeer {
	return durableAccountPeer{name: boltPeer, open: openBoltAccounts}
}

// measureDurableRecords returns a sample for each row of durableRecordRows and each peer that supports it.
func measureDurableRecords(peers []durableAccountPeer, accounts []account, cpuTime func() time.Duration) (all []sample) {
	root := noError(os.MkdirTemp("", "bench"))
	defer func() { check(os.RemoveAll(root)) }()

	// The speed of the disk drifts, so all peers take their turn at one kind of work before the next begins.
	for _, measure := range []func(*recordRun, durableAccountPeer, string){
		measureDirectoryCalls, measureBatches, measureSyncedInserts, measureBackup,
	} {
		for _, peer := range peers {
			run := &recordRun{peer: peer.name, accounts: accounts, cpuTime: cpuTime}
			measure(run, peer, emptyDir(root, "data"))
			all = append(all, run.samples...)
		}
	}
	return all
}

// measureDirectoryCalls measures single calls, and then closing the table, its files, and opening it again.
func measureDirectoryCalls(r *recordRun, peer durableAccountPeer, dir string) {
	n := len(r.accounts)
	t := peer.open(dir, directoryOptions{})
	r.measureInserts(t)
	r.measureScans(opCountRecords, func() int { return t.count(r.accounts[0].Name) })
	r.measureUpdatesAndReads(t)
	r.add(opCloseRecords, ms(t.close), "ms")
	r.add(opRecordFiles, float64(treeSize(dir))/float64(n), recordBytesUnit)

	r.measureOpening(opOpenRecords, func() durableAccountTable { return peer.open(dir, directoryOptions{}) })
}

// measureOpening measures open and the first read, and checks that the table has all records.
func (r *recordRun) measureOpening(op string, open func() durableAccountTable) {
	var t durableAccountTable
	debug.FreeOSMemory() // start without spare heap, as a new process would
	took := ms(func() {
		t = open()
		must(t.byEmail(r.accounts[0].Email).ID == r.accounts[0].ID)
	})
	must(t.scan() == len(r.accounts))
	t.close()
	r.add(op, took, "ms")
}

func measureBatches(r *recordRun, peer durableAccountPeer, dir string) {
	t := peer.open(dir, directoryOptions{})
	defer t.close()
	r.measure(opInsertBatch, len(r.accounts), func() {
		for batch := range slices.Chunk(r.accounts, recordsPerBatch) {
			t.insertAll(batch)
		}
	})
	must(t.scan() == len(r.accounts))
}

func measureSyncedInserts(r *recordRun, peer durableAccountPeer, dir string) {
	accounts := r.accounts[:len(r.accounts)/syncedRecordShare]
	measure := func(op string, goroutines int) {
		t := peer.open(emptyDir(dir, "synced"), directoryOptions{synced: true, concurrent: goroutines > 1})
		defer t.close()
		r.measureRate(op, len(accounts), func() { putAll(t, accounts, goroutines) })
	}
	measure(opInsertSynced, 1)
	measure(opInsertsSynced, durableWriters)
}

func measureBackup(r *recordRun, peer durableAccountPeer, dir string) {
	if peer.restore == nil {
		return
	}
	backup := emptyDir(dir, "backup")
	t := peer.open(emptyDir(dir, "lost"), directoryOptions{backup: backup})
	r.measureRate(opInsertBackedUp, len(r.accounts), func() {
		putAll(t, r.accounts, 1)
		t.close() // otherwise, the writes of the last second would not have cost an upload
	})

	restored := emptyDir(dir, "restored")
	r.measureOpening(opRestoreRecords, func() durableAccountTable { return peer.restore(backup, restored) })
}

// measureRate adds a sample with the number of calls that work makes per second of elapsed time.
func (r *recordRun) measureRate(op string, calls int, work func()) {
	r.add(op, float64(calls)/ms(work)*1000, "op/s")
}

// putAll stores each account with a call of its own, from the given number of goroutines.
func putAll(t accountTable, accounts []account, goroutines int) {
	var all sync.WaitGroup
	for g := range goroutines {
		all.Go(func() {
			for i := g; i < len(accounts); i += goroutines {
				t.put(accounts[i])
			}
		})
	}
	all.Wait()
}

// treeSize returns the total size of the files below dir.
func treeSize(dir string) (size int64) {
	check(filepath.WalkDir(dir, func(_ string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() {
			size += noError(entry.Info()).Size()
		}
		return err
	}))
	return size
}

// durableRecordsTable formats the measurements of tables in a directory as a Markdown table.
func durableRecordsTable(r results) string {
	var rows []tableRow
	for _, row := range durableRecordRows() {
		rows = append(rows, tableRow{row.op, operationOf(r, row.op, row.unit)})
	}
	return comparisonTable(rows, sqliteCgo, sqlitePureGo, boltPeer)
}
