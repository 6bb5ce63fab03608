package replicatetest_test

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"log"

	"github.com/residedb/reside/persist"
	"github.com/residedb/reside/persist/snapshot"
	"github.com/residedb/reside/replicate"
	"github.com/residedb/reside/replicate/replicatetest"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

// This example computes a store's digest from the undecoded chunks of its snapshot, as a follower that only stores
// chunks does for Subject.Digest.
func ExampleDigestOf() {
	ctx, s := context.Background(), store.New(store.Options{})
	defer func() { _ = s.Close() }()
	if err := types.NewString[string](s, "name").Set(ctx, "Ada"); err != nil {
		log.Panic(err)
	}
	var backup bytes.Buffer
	if _, err := s.Backup(ctx, &backup); err != nil {
		log.Panic(err)
	}
	r, err := snapshot.NewReader(&backup, snapshot.Options{})
	if err != nil {
		log.Panic(err)
	}
	defer func() { _ = r.Close() }()
	var chunks []persist.Chunk
	for {
		c, err := r.Next()
		if err == io.EOF {
			break
		}
		if err != nil {
			log.Panic(err)
		}
		chunks = append(chunks, c)
	}

	about := r.About()
	about.History = replicate.NewHistory() // a snapshot that a follower receives already has such an ID
	got, err := replicatetest.DigestOf(ctx, about, chunks, nil)
	if err != nil {
		log.Panic(err)
	}
	want, err := s.Digest(ctx)
	if err != nil {
		log.Panic(err)
	}
	fmt.Println(got == want)
	// Output: true
}
