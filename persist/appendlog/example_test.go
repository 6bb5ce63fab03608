package appendlog_test

import (
	"context"
	"fmt"
	"log"
	"os"

	"github.com/residedb/reside/persist"
	"github.com/residedb/reside/persist/appendlog"
)

// This example verifies the log in a store's directory, and then reads the records after position 1.
func Example() {
	ctx := context.Background()
	dir := os.DirFS("testdata/visits") // from a store that has incremented a counter three times

	segments, err := appendlog.Verify(ctx, dir, "", 0)
	if err != nil {
		log.Panic(err)
	}
	for _, segment := range segments {
		fmt.Println("segment with", segment.Records, "records")
	}

	_, err = appendlog.ReplayRange(ctx, appendlog.Range{After: 1}, func(r persist.Record) error {
		fmt.Println("record at position", r.Position) // persist.Describe decodes r.Effects
		return nil
	}, dir)
	if err != nil {
		log.Panic(err)
	}
	// Output:
	// segment with 3 records
	// record at position 2
	// record at position 3
}
