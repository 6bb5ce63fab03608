package bucket_test

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log"
	"os"
	"strings"

	"github.com/residedb/reside/persist/bucket"
)

func ExampleDir() {
	path, err := os.MkdirTemp("", "backup")
	if err != nil {
		log.Fatal(err)
	}
	defer func() { _ = os.RemoveAll(path) }()

	// An object can be created only once.
	ctx := context.Background()
	b := bucket.Dir(path)
	fmt.Println(b.Create(ctx, "notes/1", strings.NewReader("first"), 5))
	err = b.Create(ctx, "notes/1", strings.NewReader("second"), 6)
	fmt.Println(errors.Is(err, fs.ErrExist))
	// Output:
	// <nil>
	// true
}
