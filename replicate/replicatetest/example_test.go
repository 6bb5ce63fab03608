package replicatetest_test

import (
	"context"
	"fmt"
	"log"
	"testing"

	"github.com/residedb/reside/replicate"
	"github.com/residedb/reside/replicate/replicatetest"
	"github.com/residedb/reside/store"
)

// newSubject returns an empty follower and a function that closes it. This follower is a store; yours would be an
// index, or the sending end of a connection.
func newSubject() (subject replicatetest.Subject, closeFollower func()) {
	s := store.New(store.Options{Follower: true})
	return replicatetest.Subject{Follower: s.Follower(), Digest: s.Digest}, func() { _ = s.Close() }
}

// testFollower runs the conformance tests. In your package, name it TestFollower so that go test runs it.
func testFollower(t *testing.T) {
	replicatetest.TestFollower(t, func(t *testing.T) replicatetest.Subject {
		subject, closeFollower := newSubject()
		t.Cleanup(closeFollower)
		return subject
	})
}

// In this example, testFollower is the whole test of a Follower. An example has no *testing.T with which to call it,
// so the remaining code shows the property that TestFollower needs from each new Subject: it has no data.
func ExampleTestFollower() {
	subject, closeFollower := newSubject()
	defer closeFollower()
	state, err := subject.State(context.Background())
	if err != nil {
		log.Panic(err)
	}
	fmt.Println("empty:", state == replicate.State{})
	// Output: empty: true
}
