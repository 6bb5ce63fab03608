package clustertest_test

import (
	"context"
	"fmt"
	"log"
	"slices"
	"testing"

	"github.com/residedb/reside/store/cluster/clustertest"
	"github.com/residedb/reside/types"
)

// This example checks that a value remains available when a deployment stops its leader.
func ExampleCluster_Stop() {
	t := new(exampleT) // in a test, use its *testing.T instead
	defer t.runCleanups()

	c := clustertest.Start(t, 3, nil)
	leader := c.Leader("name")
	name := types.NewString[string](c.Node((leader+1)%3).Store(), "name")
	if err := name.Set(t.Context(), "Ada"); err != nil {
		t.Fatal(err)
	}

	c.Stop(leader)
	fmt.Println(name.Get(t.Context()))
	// Output: Ada true <nil>
}

// An exampleT replaces the *testing.T that an example does not have. It implements only the methods that this example
// needs.
type exampleT struct {
	testing.TB
	cleanups []func()
}

func (*exampleT) Helper()                           {}
func (*exampleT) Context() context.Context          { return context.Background() }
func (*exampleT) Fatal(args ...any)                 { log.Panic(args...) }
func (*exampleT) Fatalf(format string, args ...any) { log.Panicf(format, args...) }
func (t *exampleT) Cleanup(f func())                { t.cleanups = append(t.cleanups, f) }

func (t *exampleT) runCleanups() {
	for _, f := range slices.Backward(t.cleanups) {
		f()
	}
}
