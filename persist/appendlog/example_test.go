package appendlog_test

import (
	"context"
	"fmt"
	"log"
	"os"

	"github.com/residedb/reside/persist"
	"github.com/residedb/reside/persist/appendlog"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

// This example verifies the log in a store's directory, and then reads the records after position 1.
func Example() {
	ctx := context.Background()
	dir, err := os.MkdirTemp("", "example")
	if err != nil {
		log.Panic(err)
	}
	defer func() { _ = os.RemoveAll(dir) }()

	s, err := store.Open(dir, store.Options{})
	if err != nil {
		log.Panic(err)
	}
	for range 3 {
		if _, err := types.NewCounter(s, "visits").Incr(ctx); err != nil {
			log.Panic(err)
		}
	}
	if err := s.Close(); err != nil {
		log.Panic(err)
	}

	segments, err := appendlog.Verify(ctx, os.DirFS(dir), "", 0)
	if err != nil {
		log.Panic(err)
	}
	for _, segment := range segments {
		fmt.Println("segment with", segment.Records, "records")
	}

	_, err = appendlog.ReplayRange(ctx, appendlog.Range{After: 1}, func(r persist.Record) error {
		fmt.Println("record at position", r.Position) // persist.Describe decodes r.Effects
		return nil
	}, os.DirFS(dir))
	if err != nil {
		log.Panic(err)
	}
	// Output:
	// segment with 3 records
	// record at position 2
	// record at position 3
}
