package bucket_test

import (
	"context"
	"fmt"
	"log"
	"os"
	"path/filepath"

	"github.com/residedb/reside/persist/bucket"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

// This example loses a store's directory, and then reads a value that was deleted by mistake.
func Example() {
	ctx := context.Background()
	temp, err := os.MkdirTemp("", "example")
	check(err)
	defer func() { _ = os.RemoveAll(temp) }()
	check(os.Mkdir(filepath.Join(temp, "backup"), 0o750))

	b := bucket.Dir(filepath.Join(temp, "backup"))
	var o store.Options
	o.Backup = store.Backup{To: b}
	s, err := store.Open(filepath.Join(temp, "data"), o)
	check(err)
	check(types.NewString[string](s, "order:1").Set(ctx, "paid"))
	check(types.NewString[string](s, "order:2").Set(ctx, "open"))
	check(s.SyncBackup(ctx)) // both orders now survive the loss of the machine
	beforeMistake := s.Position()
	_, err = s.Delete(ctx, "order:1")
	check(err)
	check(s.Close())

	restored, err := store.Open(filepath.Join(temp, "new disk"), o)
	check(err)
	fmt.Println(restored.Keys(ctx, "*"))
	check(restored.Close())

	past, err := store.OpenBackup(ctx, b, store.Point{Position: beforeMistake}, store.Options{})
	check(err)
	fmt.Println(types.NewString[string](past, "order:1").Get(ctx))
	check(past.Close())

	report, err := bucket.Verify(ctx, b)
	fmt.Println(report.Position, report.Closed, err)
	// Output:
	// [order:2] <nil>
	// paid true <nil>
	// 3 true <nil>
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
