package bench

import (
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/testenv"
)

var litestreamFlag = flag.String("litestream", "", "path of the Litestream program; enables the comparison with SQLite")

// TestDurableRecordOps is a smoke test of the peers that need no SQL driver. The operations check their own results.
func TestDurableRecordOps(t *testing.T) {
	testenv.SkipShort(t, "runs benchmarks")
	peers := []durableAccountPeer{resideDirectoryPeer(), boltDirectoryPeer()}
	r := roundTrip(t, measureDurableRecords(peers, newAccounts(smokeSize), wallClock()))
	require.Len(t, tableRows(durableRecordsTable(r)), len(durableRecordRows()))
}

// buildSQLiteProgram builds the program in the directory sqlite. It returns a function that runs it with n records.
func buildSQLiteProgram(t *testing.T) func(n int) results {
	t.Helper()
	program := filepath.Join(t.TempDir(), "sqlite")
	build := exec.Command("go", "build", "-C", "sqlite", "-o", program)
	build.Env = append(os.Environ(), "GOWORK=off", "CGO_ENABLED=1")
	output, err := build.CombinedOutput()
	require.NoError(t, err, "%s", output)

	return func(n int) results {
		run := exec.Command(program, "-records", strconv.Itoa(n), "-litestream", *litestreamFlag)
		run.Stderr = os.Stderr
		output, err := run.Output()
		require.NoError(t, err)
		r, err := parseResults(output, program)
		require.NoError(t, err)
		return r
	}
}

// TestSQLite is a smoke test of both SQLite drivers and Litestream.
func TestSQLite(t *testing.T) {
	if *litestreamFlag == "" {
		t.Skip("compiles SQLite twice; run with -litestream")
	}
	r := buildSQLiteProgram(t)(smokeSize)
	for _, row := range durableRecordRows() {
		for _, peer := range []string{reside, sqliteCgo, sqlitePureGo} {
			require.Len(t, r.pick(row.unit, everydayKeys(row.op, peer)...), 1, "%s: %s", peer, row.op)
		}
	}
}

// TestDurableRecordsTable measures tables in a directory beside SQLite and bbolt, and prints the results.
func TestDurableRecordsTable(t *testing.T) {
	if !*tableFlag {
		t.Skip("measures for minutes; run with -table")
	}
	require.NotEmpty(t, *litestreamFlag, "expected the flag -litestream")
	measure := buildSQLiteProgram(t)
	all := repeat(ofDurableRecords, *turnsFlag, func() []sample { return measure(recordCount).samples })
	report(t, ofDurableRecords, results{samples: all}, *turnsFlag)
}
