package bench

import (
	"fmt"
	"math"
	"runtime"
	"strings"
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
	all := []string{memdbPeer, bunt, boltPeer}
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

// measureRecords fills a new table with accounts, and returns a sample for each operation.
func measureRecords(peer string, open func() accountTable, accounts []account, cpuTime func() time.Duration) []sample {
	var all []sample
	n := len(accounts)
	add := func(op string, v value) {
		all = append(all, sample{"Records", everydayKeys(op, peer), n, []value{v}})
	}
	measure := func(op string, calls int, call func(i int)) {
		runtime.GC()
		before := cpuTime()
		for i := range calls {
			call(i)
		}
		add(op, value{float64(cpuTime()-before) / float64(calls), cpuUnit})
	}
	// Each operation starts elsewhere, so that it does not find the records of the last one in the processor's cache.
	picks := uint32(0)
	random := func() *account {
		picks++
		return &accounts[picks*2654435761%uint32(n)]
	}

	runtime.GC() // empties the pools of the previous table
	before := heap()
	t := open()
	defer t.close()
	measure(opInsertRecord, n, func(i int) { t.put(accounts[i]) })
	runtime.GC()
	add(opRecordMemory, value{float64(heap()-before) / float64(n), recordBytesUnit})

	measure(opUpdateRecord, n/5, func(int) {
		a := *random()
		a.Name = "Bob Example"
		t.put(a)
	})
	measure(opGetRecord, n, func(int) {
		a := random()
		must(t.get(a.ID).ID == a.ID)
	})
	measure(opFindRecord, n, func(int) {
		a := random()
		must(t.byEmail(a.Email).ID == a.ID)
	})
	measure(opPageRecords, n/5, func(int) { must(t.page(random().Owner) == recordsPerPage) })

	const scans = 3
	runtime.GC()
	began := cpuTime()
	for range scans {
		must(t.scan() == n)
	}
	add(opScanRecords, value{float64(cpuTime()-began) / float64(scans*n), cpuUnit})
	return all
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

// recordsTable formats the measurements of tables as a Markdown table.
func recordsTable(r results) string {
	var b strings.Builder
	b.WriteString("| Operation | Reside | go-memdb | buntdb | bbolt | At 10 times the size |\n")
	b.WriteString("|---|---|---|---|---|---|\n")
	for _, row := range recordRows() {
		b.WriteString("| " + row.op)
		for _, peer := range []string{reside, memdbPeer, bunt, boltPeer} {
			b.WriteString(" | " + row.cell(r, peer))
		}
		_, growth := row.ratios(r)
		fmt.Fprintf(&b, " | %.2f |\n", growth)
	}
	return b.String()
}

// cell formats the figure of Reside or a peer. A peer's is followed by its ratio to Reside's.
func (row recordRow) cell(r results, peer string) string {
	c := page{ofRecords: r}.operation(ofRecords, row.op, row.unit)
	ratio := c.advantage(peer)
	switch {
	case math.IsNaN(ratio), c.isSize() && peer == boltPeer: // its data is in a mapped file
		return ""
	case peer == reside:
		return c.figure(peer)
	}
	return c.figure(peer) + formatRatio(ratio)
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
