// Sqlite measures tables in a directory beside SQLite and bbolt once, and prints the results in Go's benchmark format.
// TestDurableRecordsTable in the parent directory builds and runs it.
//
// It only links the SQLite drivers to package bench. They take minutes to compile and one needs cgo, so this module is
// not part of the workspace.
package main

import (
	"flag"
	"fmt"

	_ "github.com/mattn/go-sqlite3"
	_ "modernc.org/sqlite"

	"github.com/residedb/reside/internal/bench"
)

func main() {
	records := flag.Int("records", 100_000, "number of records")
	litestream := flag.String("litestream", "litestream", "path of the Litestream program")
	flag.Parse()
	fmt.Print(bench.MeasureDurableRecords(*records, *litestream))
}
