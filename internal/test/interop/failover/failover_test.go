//go:build linux

package failover

import (
	"flag"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/internal/test/testenv"
)

var compare = flag.Bool("compare", false, "with RESIDE_LONG=1, compare the clients' results with those on a Redis Cluster")

// A deployment is a running cluster. Its methods return when the remaining nodes serve all slots, or will soon.
type deployment interface {
	// addrs returns the addresses of the running nodes.
	addrs() []string
	// double adds as many nodes as there are.
	double()
	// kill crashes a node.
	kill(addr string)
	// retire removes a node gracefully.
	retire(addr string)
}

// A scenario changes a cluster, and calls awaitClients after each step.
type scenario func(t *testing.T, d deployment, awaitClients func())

// failover crashes a primary, whose address does not return.
func failover(t *testing.T, d deployment, awaitClients func()) {
	addrs := d.addrs()
	d.kill(addrs[firstPrimary(t, addrs)])
	awaitClients()
}

// replacement replaces all nodes with nodes at new addresses. It removes primaries first, because most clients learn
// of new nodes only when a primary changes.
func replacement(t *testing.T, d deployment, awaitClients func()) {
	old := d.addrs()
	d.double()
	for len(old) > 0 {
		awaitClients()
		i := firstPrimary(t, old)
		d.retire(old[i])
		old = slices.Delete(old, i, i+1)
	}
	awaitClients()
}

// firstPrimary returns the index of the first primary, or 0 if there is none.
func firstPrimary(t *testing.T, addrs []string) int {
	return max(0, slices.IndexFunc(addrs, func(addr string) bool { return oracle.NodeAt(t, addr).Info("role") == "master" }))
}

func TestClientsSurviveFailover(t *testing.T) {
	testenv.SkipShort(t, "runs a cluster of processes")
	testReside(t, buildReside(t), 1, failover, nil)
}

// TestClientsDoNoWorseThanOnRedis requires every client that gets through a scenario on Redis to get through it on
// Reside. Failed calls and pauses depend on timing, so they are only logged.
func TestClientsDoNoWorseThanOnRedis(t *testing.T) {
	if !testenv.Long(*compare, false) {
		t.Skip("needs RESIDE_LONG=1 and -compare")
	}
	program := buildReside(t)
	for name, s := range map[string]scenario{"failover": failover, "replacement": replacement} {
		var onRedis map[string]result
		t.Run(name+"/redis", func(t *testing.T) { onRedis = run(t, startRedis(t), s) })
		for _, shards := range []int{1, 3} {
			t.Run(fmt.Sprintf("%s/shards=%d", name, shards), func(t *testing.T) { testReside(t, program, shards, s, onRedis) })
		}
	}
}

func testReside(t *testing.T, program string, shards int, s scenario, onRedis map[string]result) {
	for name, r := range run(t, startReside(t, program, shards), s) {
		require.False(t, r.stuck && !onRedis[name].stuck, "%s did not recover: %v", name, r.lastErr)
		require.Zero(t, r.lost, "%s lost acknowledged writes", name)
		require.Zero(t, r.stale, "%s read stale values", name)
	}
}

// run runs a scenario while all clients make calls, and returns their results by name.
func run(t *testing.T, d deployment, s scenario) map[string]result {
	var loads []*load
	for _, c := range startClients(t, d.addrs()) {
		loads = append(loads, startLoad(t, c))
	}
	awaitProgress(loads)
	for _, l := range loads {
		require.False(t, l.snapshot().stuck, "%s does not work on a healthy cluster: %v", l.name, l.snapshot().lastErr)
	}
	s(t, d, func() { awaitProgress(loads) })
	results := map[string]result{}
	for _, l := range loads {
		r := l.snapshot()
		results[l.name] = r
		t.Logf("%-18s stuck=%t failed=%d/%d lost=%d stale=%d longest outage=%v; last error: %.80v",
			l.name, r.stuck, r.failed, r.calls, r.lost, r.stale, r.outage.Round(100*time.Millisecond), r.lastErr)
	}
	return results
}

// poll reports whether cond becomes true before the hang timeout.
func poll(cond func() bool) bool {
	for tick, start := time.Tick(50*time.Millisecond), time.Now(); !cond(); <-tick {
		if time.Since(start) > testenv.HangTimeout {
			return false
		}
	}
	return true
}
