package bench

import (
	"fmt"
	"math"
	"runtime"
	"time"
)

// recordCount is the size of the tables that are compared.
const recordCount = 100_000

// recordsPerPage is the number of records of a page.
const recordsPerPage = 10

// An account is a record with a unique index on Email, and an index on Owner and Created.
type account struct {
	ID, Email, Owner, Name string
	Created                int64
}

// use reads all fields of a, as a caller would. Otherwise a peer that returns pointers would not even load the record.
func (a *account) use() {
	must(a.ID[0] != 0 && a.Email[0] != 0 && a.Owner[0] != 0 && a.Name[0] != 0 && a.Created != 0)
}

// newAccounts returns n accounts in random order of all three indexes. Each owner has about 100.
func newAccounts(n int) []account {
	all := make([]account, n)
	for i := range all {
		all[i] = newAccount(i, n)
	}
	return all
}

// newAccount returns element i of newAccounts(n).
func newAccount(i, n int) account {
	h := uint32(i) * 2654435761
	return account{
		ID:      fmt.Sprintf("%08x%08x", h, i),
		Email:   fmt.Sprintf("u%08x@example.com", h),
		Owner:   fmt.Sprintf("team%04d", h%uint32(n/100)),
		Name:    "Ada Example",
		Created: 1.8e18 + int64(i)*1000,
	}
}

// An accountTable is an implementation of a table of accounts. Its methods panic if they fail.
type accountTable interface {
	put(account)
	get(id string) account
	byEmail(email string) account
	page(owner string) int // reads the first recordsPerPage accounts of an owner, and returns their number
	scan() int             // reads all accounts in the order of their keys, and returns their number
	close()
}

// The operations on records. The last is not timed.
const (
	opInsertRecord = "Insert"
	opUpdateRecord = "Update"
	opGetRecord    = "Get by key"
	opFindRecord   = "Get by a unique index"
	opPageRecords  = "A page of ten"
	opScanRecords  = "Scan, per record"
	opRecordMemory = "Heap per record"
)

// A recordRow is a row of the table of results.
type recordRow struct {
	op, unit string
	peers    []string // the floor applies to the best of these
	floor    float64  // the minimum ratio of that peer's figure to Reside's
}

const recordBytesUnit = "B/record"

func recordRows() []recordRow {
	all := []string{memdbPeer, bunt}
	return []recordRow{
		{opInsertRecord, cpuUnit, all, 3},
		{opUpdateRecord, cpuUnit, all, 8},
		{opGetRecord, cpuUnit, []string{memdbPeer}, 1.3},
		{opFindRecord, cpuUnit, []string{memdbPeer}, 0.7},
		{opPageRecords, cpuUnit, all, 1 / 2.0},
		{opScanRecords, cpuUnit, all, 1 / 1.3},
		{opRecordMemory, recordBytesUnit, []string{memdbPeer}, 4.6},
	}
}

// largeReside names the run of Reside with ten times as many records. No row may exceed maxGrowth times its figure for
// the normal size.
const (
	largeReside = "Reside, 10 times the size"
	maxGrowth   = 2
)

// A recordRun collects the samples of one implementation.
type recordRun struct {
	peer     string
	accounts []account
	cpuTime  func() time.Duration
	samples  []sample
	picks    uint32 // the number of calls of random
}

func (r *recordRun) add(op string, v float64, unit string) {
	r.samples = append(r.samples, sample{"Records", everydayKeys(op, r.peer), len(r.accounts), []value{{v, unit}}})
}

// measure adds a sample with the CPU time of work, divided by its number of calls or records.
func (r *recordRun) measure(op string, count int, work func()) {
	runtime.GC()
	before := r.cpuTime()
	work()
	r.add(op, float64(r.cpuTime()-before)/float64(count), cpuUnit)
}

// measureCalls measures the given number of calls, each for a random account.
func (r *recordRun) measureCalls(op string, calls int, call func(*account)) {
	r.measure(op, calls, func() {
		for range calls {
			call(r.random())
		}
	})
}

// random returns the next account of a sequence that all operations share. Each operation therefore starts elsewhere,
// and does not find the records of the last one in the processor's cache.
func (r *recordRun) random() *account {
	r.picks++
	return &r.accounts[r.picks*2654435761%uint32(len(r.accounts))]
}

// measureScans measures scan, which must visit all accounts and return their number.
func (r *recordRun) measureScans(op string, scan func() int) {
	const scans = 3
	r.measure(op, scans*len(r.accounts), func() {
		for range scans {
			must(scan() == len(r.accounts))
		}
	})
}

// measureInserts fills the empty table t.
func (r *recordRun) measureInserts(t accountTable) {
	r.measure(opInsertRecord, len(r.accounts), func() {
		for _, a := range r.accounts {
			t.put(a)
		}
	})
}

// measureUpdatesAndReads measures the operations on the filled table t.
func (r *recordRun) measureUpdatesAndReads(t accountTable) {
	n := len(r.accounts)
	r.measureCalls(opUpdateRecord, n/5, func(a *account) {
		renamed := *a
		renamed.Name = "Bob Example"
		t.put(renamed)
	})
	r.measureCalls(opGetRecord, n, func(a *account) { must(t.get(a.ID).ID == a.ID) })
	r.measureCalls(opFindRecord, n, func(a *account) { must(t.byEmail(a.Email).ID == a.ID) })
	r.measureCalls(opPageRecords, n/5, func(a *account) { must(t.page(a.Owner) == recordsPerPage) })
	r.measureScans(opScanRecords, t.scan)
}

// measureRecords fills a new table in memory with accounts, and returns a sample for each operation.
func measureRecords(peer string, open func() accountTable, accounts []account, cpuTime func() time.Duration) []sample {
	r := &recordRun{peer: peer, accounts: accounts, cpuTime: cpuTime}
	runtime.GC() // empties the pools of the previous table
	before := heap()
	t := open()
	defer t.close()
	r.measureInserts(t)
	runtime.GC()
	r.add(opRecordMemory, float64(heap()-before)/float64(len(accounts)), recordBytesUnit)
	r.measureUpdatesAndReads(t)
	return r.samples
}

// ratios returns the ratio of the best peer's figure to Reside's, and that of the large table's. They are NaN if the
// figures were not measured.
func (row recordRow) ratios(r results) (best, growth float64) {
	own := everydayKeys(row.op, reside)
	best = math.Inf(1)
	for _, peer := range row.peers {
		best = min(best, r.ratio(row.unit, everydayKeys(row.op, peer), own))
	}
	return best, r.ratio(row.unit, everydayKeys(row.op, largeReside), own)
}

// recordsTable formats the measurements of tables in memory as a Markdown table.
func recordsTable(r results) string {
	var rows []tableRow
	for _, row := range recordRows() {
		rows = append(rows, tableRow{row.op, operationOf(r, row.op, row.unit)})
	}
	return comparisonTable(rows, memdbPeer, bunt, largeReside)
}

// recordsFloors returns a message for each measured row that is below its floor, or grows too much.
func recordsFloors(r results) (broken []string) {
	for _, row := range recordRows() {
		best, growth := row.ratios(r)
		if best < row.floor {
			broken = append(broken, fmt.Sprintf("%s: the ratio is %.2f, not %.2f", row.op, best, row.floor))
		}
		if growth > maxGrowth {
			broken = append(broken, fmt.Sprintf("%s: ten times the size costs %.2f times as much", row.op, growth))
		}
	}
	return broken
}
