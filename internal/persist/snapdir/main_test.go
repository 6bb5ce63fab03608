package snapdir

import (
	"bytes"
	"io"
	"testing"

	"go.uber.org/goleak"

	"github.com/residedb/reside/persist"
)

// TestMain fails the run if a test leaks a goroutine.
func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// sample returns a small snapshot with two parts.
func sample() (persist.Snapshot, []persist.Chunk) {
	about := persist.Snapshot{History: "0123456789abcdef0123456789abcdef", Databases: 16, Keys: 5, Parts: 2}
	return about, []persist.Chunk{
		{Part: 0, Keys: 2, Effects: []byte("a short chunk")},
		{Part: 1, Keys: 3, Effects: bytes.Repeat([]byte("compressible "), 100)},
	}
}

// drain reads the remaining chunks of r.
func drain(r persist.SnapshotReader) error {
	for {
		_, err := r.Next()
		if err == io.EOF {
			return nil
		}
		if err != nil {
			return err
		}
	}
}
