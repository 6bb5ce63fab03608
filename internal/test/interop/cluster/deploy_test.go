//go:build linux

package cluster

import (
	"flag"
	"os/exec"
	"path/filepath"
	"regexp"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/testenv"
)

var deployments = flag.String("deployments", "", "run only the scenarios of TestDeployments that match this `regexp`")

// scenarios begin and end with three nodes. Each calls mayCrash once, where a majority can survive a crash.
var scenarios = []struct {
	name   string
	deploy func(o *orchestrator, mayCrash func())
}{
	{"failing release", failingRelease},
	{"rolling update", rollingUpdate},
	{"blue-green", blueGreen},
	{"scaling", scaling},
}

// TestDeployments runs the scenarios in turn on one cluster, each with and without the crash of a random node.
func TestDeployments(t *testing.T) {
	skipWithoutKeys(t)
	selected, err := regexp.Compile(*deployments)
	require.NoError(t, err)
	// With directories, the default would make a scenario wait ten minutes for the last copy of a removed node.
	l := layout{Config: Config{Shards: 3, ReplaceAfter: 10 * time.Second}}
	orchestrate(t, l, func(o *orchestrator) {
		rng := testenv.Rand(o.t, 0)
		crash := func() {
			holdUpTo(rng, 500*time.Millisecond)
			o.crash(o.nodes[rng.IntN(len(o.nodes))])
			o.restart()
		}
		for _, s := range scenarios {
			if selected.MatchString(s.name) {
				o.run(s.name, func() { s.deploy(o, func() {}) })
			}
			if name := s.name + " with a crash"; selected.MatchString(name) {
				o.run(name, func() { s.deploy(o, crash) })
			}
		}
	})
}

// rollingUpdate replaces the nodes with a surge of one. Like a Deployment, it does not wait for terminating nodes.
func rollingUpdate(o *orchestrator, mayCrash func()) {
	for step := range 3 {
		o.add(1)
		o.awaitReady()
		o.remove(0, 1)
		if step == 1 {
			mayCrash()
		}
	}
}

// blueGreen terminates all old nodes at once, as soon as their replacements are ready.
func blueGreen(o *orchestrator, mayCrash func()) {
	o.add(3)
	o.awaitReady()
	o.remove(0, 3)
	mayCrash()
}

// scaling grows to eight nodes, and then terminates five at once, including two of the original three.
func scaling(o *orchestrator, mayCrash func()) {
	o.add(5)
	o.awaitReady()
	o.remove(1, 6)
	mayCrash()
}

// failingRelease starts three nodes beside the old ones, and rolls back when they crash after six seconds. The other
// crash comes first: later, the new nodes and its victim could rightly hold a majority.
func failingRelease(o *orchestrator, mayCrash func()) {
	mayCrash()
	start := time.Now()
	o.add(3)
	for poll := time.Tick(100 * time.Millisecond); time.Since(start) < 6*time.Second; <-poll {
		_ = o.probe() // the new nodes need not become ready
	}
	o.crash(o.nodes[3:]...)
	o.remove(3, 6)
}

var release = flag.String("release", "", "the `commit` from which TestUpgradeAndRollback upgrades")

// TestUpgradeAndRollback restarts one node at a time, as a StatefulSet does. Each version opens the other's directories.
// It then replaces the nodes as a Deployment does, so that each version joins the other and takes over its copies.
func TestUpgradeAndRollback(t *testing.T) {
	skipWithoutKeys(t)
	require.NotEmpty(t, *release, "the test needs the flag -release")
	released := buildRelease(t, *release)
	orchestrate(t, layout{Config: Config{Shards: 3, ReplaceAfter: 10 * time.Second}, program: released}, func(o *orchestrator) {
		roll := func() {
			for i := range o.nodes {
				o.terminate(i)
				o.awaitTerminated()
				o.restart()
				o.awaitWrites()
			}
		}
		o.program = ""
		o.run("upgrade", roll)
		o.program = released
		o.run("rollback", roll)

		surge := func() { rollingUpdate(o, func() {}) }
		o.program = ""
		o.run("upgrade with a surge", surge)
		o.program = released
		o.run("rollback with a surge", surge)
	})
}

// buildRelease returns the release's test binary of this package. It is optimized, because it must hold -keys keys.
func buildRelease(t *testing.T, release string) string {
	dir := t.TempDir()
	archive, program := filepath.Join(dir, "release.tar"), filepath.Join(dir, "node")
	for _, args := range [][]string{
		{"git", "-C", "../../../..", "archive", "-o", archive, release},
		{"tar", "-C", dir, "-xf", archive},
		{"go", "-C", dir, "test", "-c", "-trimpath", "-vet=off", "-o", program, "./internal/test/interop/cluster"},
	} {
		cmd := exec.CommandContext(t.Context(), args[0], args[1:]...)
		cmd.Env = append(cmd.Environ(), "GOWORK=")
		out, err := cmd.CombinedOutput()
		require.NoError(t, err, "%s: %s", cmd, out)
	}
	return program
}
