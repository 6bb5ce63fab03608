package bench

import (
	"testing"

	"github.com/stretchr/testify/require"
	bolt "go.etcd.io/bbolt"

	"github.com/residedb/reside/internal/test/testenv"
)

// TestRecordOps is a smoke test of the tables, whose operations check their own results.
func TestRecordOps(t *testing.T) {
	testenv.SkipShort(t, "runs benchmarks")
	accounts := newAccounts(smokeSize)
	var all []sample
	for _, peer := range accountPeers() {
		all = append(all, measureRecords(peer.name, peer.open, accounts, wallClock())...)
	}
	require.Len(t, roundTrip(t, all).samples, len(accountPeers())*len(recordRows()))
}

// TestRecordRatios checks the table and the floors with synthetic timings.
func TestRecordRatios(t *testing.T) {
	var r results
	for peer, ns := range map[string]float64{reside: 100, memdbPeer: 900, bunt: 250, largeReside: 210} {
		r.samples = append(r.samples, sample{"Records", everydayKeys(opInsertRecord, peer), 1, []value{{ns, cpuUnit}}})
	}
	require.Contains(t, recordsTable(r), "| Insert | 100 ns | 900 ns (9.0) | 250 ns (2.5) | 210 ns (2.1) |")
	require.Equal(t, []string{
		"Insert: the ratio is 2.50, not 3.00",
		"Insert: ten times the size costs 2.10 times as much",
	}, recordsFloors(r))
}

// TestRecordsTable measures tables beside their peers, prints the results, and checks their floors.
func TestRecordsTable(t *testing.T) {
	if !*tableFlag {
		t.Skip("measures for minutes; run with -table")
	}
	var r results
	r.samples = repeat(ofRecords, *turnsFlag, func() (all []sample) {
		// The machine's speed drifts, so the closest comparisons are next to Reside's run, which comes first.
		if selectedPeer(largeReside) {
			all = measureRecords(largeReside, openResideAccounts, newAccounts(10*recordCount), processorTime)
		}
		for _, peer := range accountPeers() {
			if selectedPeer(peer.name) {
				all = append(all, measureRecords(peer.name, peer.open, newAccounts(recordCount), processorTime)...)
			}
		}
		return all
	})
	report(t, ofRecords, r, *turnsFlag)
	for _, broken := range recordsFloors(r) {
		t.Error(broken)
	}
}

// BenchmarkRecords reports the figures of each implementation. One iteration fills a table and runs all operations.
func BenchmarkRecords(b *testing.B) {
	size := recordCount
	if testing.Short() {
		size = smokeSize
	}
	accounts := newAccounts(size)
	for _, peer := range accountPeers() {
		b.Run(path(keyed("peer", peer.name)), func(b *testing.B) {
			var r results
			for b.Loop() {
				r.samples = append(r.samples, measureRecords(peer.name, peer.open, accounts, processorTime)...)
			}
			b.ReportMetric(0, "ns/op")
			for _, row := range recordRows() {
				b.ReportMetric(median(r.pick(row.unit, keyed("op", row.op))), slug(row.op)+"-"+row.unit)
			}
		})
	}
}

// BenchmarkOffset reads a page that follows 2,000 entries of an index. bbolt steps over them without reading records.
func BenchmarkOffset(b *testing.B) {
	const offset = 2000
	ours := openResideAccounts().(*resideAccounts)
	defer ours.close()
	theirs := openBoltAccounts(b.TempDir(), directoryOptions{}).(boltAccounts)
	defer theirs.close()
	for _, a := range newAccounts(testenv.Short(20_000, 2*offset)) {
		ours.put(a)
		theirs.put(a)
	}

	b.Run(path(keyed("peer", reside)), func(b *testing.B) {
		for b.Loop() {
			must(ours.read(ours.owners.Offset(offset).Limit(recordsPerPage)) == recordsPerPage)
		}
	})
	b.Run(path(keyed("peer", boltPeer)), func(b *testing.B) {
		for b.Loop() {
			check(theirs.db.View(func(tx *bolt.Tx) error {
				accounts := tx.Bucket(theirs.accounts)
				cursor := tx.Bucket(theirs.owners).Cursor()
				cursor.First()
				for i := 1; i < offset+recordsPerPage; i++ {
					if _, id := cursor.Next(); i >= offset {
						decodeAccount(accounts.Get(id))
					}
				}
				return nil
			}))
		}
	})
}
