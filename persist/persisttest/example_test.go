package persisttest_test

import (
	"context"
	"fmt"
	"log"
	"testing"

	"github.com/residedb/reside/persist"
	"github.com/residedb/reside/persist/persisttest"
)

// newStorage creates empty storage, and returns a function that opens a log in it. A real one would create a bucket
// or a table. A MemoryLog is its own storage, and can be used again after Close.
func newStorage() (open func() persist.Log) {
	storage := new(persist.MemoryLog)
	return func() persist.Log { return storage }
}

// testLog runs the conformance tests. In your package, name it TestLog so that go test runs it.
func testLog(t *testing.T) {
	persisttest.TestLog(t, newStorage())
}

// In this example, testLog is the whole test of a Log. An example has no *testing.T with which to call it, so the
// remaining code shows the property that TestLog needs from its argument: each call opens the same storage, as a
// restarted process does.
func ExampleTestLog() {
	const history = "0123456789abcdef0123456789abcdef"
	open := newStorage()

	l := open()
	if err := l.Begin(history, 0); err != nil {
		log.Panic(err)
	}
	if err := l.Append([]persist.Record{{Position: 1, Effects: []byte("opaque bytes")}}); err != nil {
		log.Panic(err)
	}
	if err := l.Close(); err != nil {
		log.Panic(err)
	}

	l = open()
	defer func() { _ = l.Close() }()
	_, err := l.Replay(context.Background(), history, 0, func(r persist.Record) error {
		fmt.Printf("%d: %s\n", r.Position, r.Effects)
		return nil
	})
	if err != nil {
		log.Panic(err)
	}
	// Output: 1: opaque bytes
}
