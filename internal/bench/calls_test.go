package bench

import (
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/types"
)

// TestCalls is a smoke test of the suites, whose calls check their own results.
func TestCalls(t *testing.T) {
	testenv.SkipShort(t, "runs benchmarks")
	for _, suite := range callSuites() {
		for _, row := range suite.rows {
			t.Run(suite.name+"/"+row.title, func(t *testing.T) {
				row.calls = suite.workers
				r := roundTrip(t, suite.prepare(t, row)())
				require.Len(t, r.samples, len(row.sides))
				require.Equal(t, reside, row.sides[0].peer, "expected Reside to be the first side")
			})
		}
	}
}

func TestCallsTableShowsBestPeer(t *testing.T) {
	var r results
	for peer, ns := range map[string]float64{reside: 100, msgpackPeer: 300, cborPeer: 50, jsonPeer: 200} {
		r.samples = append(r.samples, sample{"Calls", everydayKeys(opGetStruct, peer), 1, []value{{ns, cpuUnit}}})
	}
	want := "| " + opGetStruct + " | 100 ns | " + cborPeer + ": 50 ns (0.50) |"
	require.Equal(t, []string{want}, tableRows(part(ofStructs, r)))
}

func TestVisitsHaveTheirPublishedSizes(t *testing.T) {
	s := memoryStore(t)
	for views, size := range map[int]int{fewViews: 300, manyViews: 2000} {
		require.NoError(t, types.NewString[visit](s, "key").Set(t.Context(), newVisit(hotKeys, views)))
		stored := mustFind(types.NewString[[]byte](s, "key").Get(t.Context()))
		require.InEpsilon(t, size, len(stored), 0.1)
	}
}

// TestCallsTable measures structs, go-redis in the process and the fakes, and prints their tables.
func TestCallsTable(t *testing.T) {
	if !*tableFlag {
		t.Skip("measures for minutes; run with -table")
	}
	only := regexp.MustCompile(*onlyFlag)
	for _, suite := range callSuites() {
		t.Run(suite.name, func(t *testing.T) {
			var r results
			for _, row := range suite.rows {
				if !only.MatchString(row.title) {
					continue
				}
				// The subtest stops the row's servers before the next row is timed.
				t.Run(row.title, func(t *testing.T) {
					r.samples = append(r.samples, repeat(suite.name, *turnsFlag, suite.prepare(t, row))...)
				})
			}
			if len(r.samples) == 0 {
				t.Skip("-contests selects no rows")
			}
			report(t, suite.name, r, *turnsFlag)
		})
	}
}

// BenchmarkCalls runs each side of each row of TestCallsTable, from one goroutine.
func BenchmarkCalls(b *testing.B) {
	for _, suite := range callSuites() {
		for _, row := range suite.rows {
			for _, side := range row.sides {
				b.Run(path(keyed("suite", suite.name), keyed("op", row.title), keyed("peer", side.peer)), func(b *testing.B) {
					call := side.open(b)
					b.ReportAllocs()
					for i := 0; b.Loop(); i++ {
						call(i)
					}
				})
			}
		}
	}
}
