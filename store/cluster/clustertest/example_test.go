package clustertest_test

import (
	"testing"

	"github.com/residedb/reside/store/cluster/clustertest"
	"github.com/residedb/reside/types"
)

var t *testing.T // the parameter of the test function

// This test checks that a count survives the crash of its leader.
func Example() {
	c := clustertest.Start(t, 3, nil)
	leader := c.Leader("visits")
	visits := types.NewCounter(c.Node((leader+1)%3).Store(), "visits")
	if _, err := visits.Incr(t.Context()); err != nil {
		t.Fatal(err)
	}

	c.Kill(leader)
	if n, _, err := visits.Get(t.Context()); n != 1 || err != nil {
		t.Fatalf("after the failover, Get returned %d, %v; want 1", n, err)
	}

	c.Restart(leader)
	c.AwaitHealthy()
}
