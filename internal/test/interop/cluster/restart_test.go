//go:build linux

package cluster

import (
	"fmt"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/store/cluster"
)

// calmTimeout is an election timeout that an overloaded machine does not reach, for tests that tolerate no error.
const calmTimeout = 3 * time.Second

// A loadedFleet is a cluster that holds -keys keys, and runs counters on every node.
type loadedFleet struct {
	*fleet
	counters map[*process]counters
}

func parallelIfSmall(t *testing.T) {
	if *keys < 100000 { // a small test mostly waits, but large ones would lengthen each other's pauses
		t.Parallel()
	}
}

func startLoaded(t *testing.T, l layout) *loadedFleet {
	parallelIfSmall(t)
	f := &loadedFleet{startFleet(t, l), map[*process]counters{}}
	f.nodes[0].must("Fill", *keys, nil)
	f.load()
	return f
}

// load starts counters on the nodes that have none, and waits until all make progress.
func (f *loadedFleet) load() {
	for _, p := range f.running() {
		if f.counters[p] == nil {
			f.counters[p] = startCounters(f.t, p.id, f.throttled(p.incr))
		}
		f.counters[p].awaitProgress(f.t)
	}
}

// close stops the callers of a node and then the node, as a service does.
func (f *loadedFleet) close(p *process) {
	f.counters[p].stop()
	p.close()
}

// verify checks that no write was lost or repeated, and returns the errors of the counters.
func (f *loadedFleet) verify() []error {
	var all counters
	for _, c := range f.counters {
		all = append(all, c...)
	}
	errs, repeated := all.verify(f.t, "handles", f.running()[0])
	require.Zero(f.t, repeated)
	f.verifyKeys()
	return errs
}

// verifyKeys checks that every node has the keys that Fill stored.
func (f *fleet) verifyKeys() {
	for _, p := range f.running() {
		eventually(f.t, func() error { return p.call("Verify", *keys, nil) }) // a copy may lag
	}
}

func TestRollingRestartWithoutDisks(t *testing.T) {
	parallelIfSmall(t)
	for _, shards := range []int{1, 3} {
		t.Run(fmt.Sprintf("shards=%d", shards), func(t *testing.T) {
			f := startLoaded(t, layout{Config: Config{Shards: shards, Timeout: calmTimeout}})
			for _, p := range f.running() {
				f.close(p)
				f.start()
				f.load()
				f.await(func(s cluster.Status) bool { return s.Ready })
			}
			f.load()
			require.Empty(t, f.verify())
		})
	}
}

func TestGrowAndShrink(t *testing.T) {
	f := startLoaded(t, layout{Config: Config{Shards: 3, Timeout: calmTimeout}})
	f.grow(2)
	f.load()
	f.settle()
	for _, p := range f.nodes[:2] {
		p.must("Leave", none{}, nil)
		f.close(p)
	}

	// The new nodes get no leadership during their probation of 90 seconds. TestClientsFollowFailover waits for a
	// shorter one.
	f.await(func(s cluster.Status) bool { return f.healthy(s) && len(s.Nodes) == 3 })
	if !testing.Short() {
		f.settle()
	}
	f.load()
	require.Empty(t, f.verify())
}

// TestKillAllWithDisks makes the nodes recover from a checkpoint and the log after it.
func TestKillAllWithDisks(t *testing.T) {
	f := startLoaded(t, layout{Config: Config{Shards: 3}, disk: true})
	f.checkpoint()
	f.load()
	kill(f.nodes...)
	for _, c := range f.counters {
		c.stop()
	}
	f.start()
	f.await(f.healthy)
	f.verify() // calls on the killed nodes have failed
}

// checkpoint makes the logs grow until every node has saved a new snapshot of each shard.
func (f *fleet) checkpoint() {
	snapshots := func() (all []string) {
		for _, dir := range f.dirs {
			files, err := filepath.Glob(filepath.Join(dir, "*.rsnap"))
			require.NoError(f.t, err)
			all = append(all, files...)
		}
		return all
	}
	old := snapshots()
	eventually(f.t, func() error {
		f.nodes[0].must("Pad", 4<<20, nil)
		saved := slices.DeleteFunc(snapshots(), func(file string) bool { return slices.Contains(old, file) })
		if len(saved) < len(f.nodes)*f.Shards {
			return fmt.Errorf("too few new snapshots: %q", saved)
		}
		return nil
	})
}
