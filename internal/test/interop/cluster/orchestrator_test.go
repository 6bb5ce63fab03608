//go:build linux

package cluster

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// An orchestrator deploys a service that embeds a node, as Kubernetes does. It acts only on readiness, and stops a
// process by making it call Close, as SIGTERM would. The grace period is hangTimeout. Ready processes get writes.
//
// The fleet lists only the nodes that are meant to run, oldest first.
type orchestrator struct {
	*fleet
	starting    map[*process]time.Time // the start of each process that has not been ready yet
	terminating []<-chan termination
	unusedDirs  []string
	load        map[*process]counters
	all         counters         // includes the stopped ones
	pace        <-chan time.Time // shared, so that the load does not grow with the fleet

	longestClose, longestStart time.Duration
}

// A termination is the outcome of stopping a process.
type termination struct {
	took time.Duration
	err  error
}

// skipWithoutKeys skips a test unless the flag -keys is given.
func skipWithoutKeys(t *testing.T) {
	given := false
	flag.Visit(func(f *flag.Flag) { given = given || f.Name == "keys" })
	if !given {
		t.Skip("needs the flag -keys, which .ci/run -full chaos sets")
	}
}

// orchestrate runs test with and without directories, on three nodes that hold -keys keys.
func orchestrate(t *testing.T, l layout, test func(*orchestrator)) {
	for _, storage := range []string{"memory", "disk"} {
		t.Run(storage, func(t *testing.T) {
			parallelIfSmall(t)
			l := l
			l.disk, l.PeersFile = storage == "disk", filepath.Join(t.TempDir(), "peers")
			o := &orchestrator{
				fleet: startFleet(t, l), starting: map[*process]time.Time{}, load: map[*process]counters{},
				pace: time.Tick(5 * time.Millisecond),
			}
			o.nodes[0].must("Fill", *keys, nil)
			test(o)
		})
	}
}

// note adds a line to the nodes' log.
func (o *orchestrator) note(event string, subject any) {
	fmt.Fprintf(&o.log, "time=%s orchestrator: %s %v\n", time.Now().Format(time.RFC3339Nano), event, subject)
}

// add starts n nodes with new addresses and directories, and restarts those that have ended.
func (o *orchestrator) add(n int) {
	before, start := o.running(), time.Now()
	o.grow(n)
	for i, p := range o.nodes {
		if !slices.Contains(before, p) {
			o.note("started", o.addrs[i]+" "+p.id)
			o.starting[p] = start
		}
	}
}

// restart starts the nodes that have ended, with their addresses and directories.
func (o *orchestrator) restart() { o.add(0) }

// awaitReady waits until all nodes are ready.
func (o *orchestrator) awaitReady() { eventually(o.t, o.probe) }

// probe directs writes to the ready nodes, and returns an error if there are others.
func (o *orchestrator) probe() (err error) {
	for _, p := range o.nodes {
		if s := p.status(); !s.Ready {
			err = fmt.Errorf("node is not ready: %+v", s)
			continue
		}
		if start, ok := o.starting[p]; ok {
			o.note("ready", p.id)
			o.longestStart = max(o.longestStart, time.Since(start))
			delete(o.starting, p)
		}
		if o.load[p] == nil {
			o.load[p] = startCounters(o.t, fmt.Sprint("counter", len(o.all)), func(key string) (int64, error) {
				<-o.pace
				return p.incr(key)
			})
			o.all = append(o.all, o.load[p]...)
		}
	}
	return err
}

// terminate begins to stop a node gracefully.
func (o *orchestrator) terminate(i int) {
	p, load, done := o.nodes[i], o.load[o.nodes[i]], make(chan termination, 1)
	o.note("terminating", o.addrs[i])
	o.terminating = append(o.terminating, done)
	p.ended.Store(true)
	exited := make(chan struct{})
	o.t.Cleanup(func() { _ = p.cmd.Process.Kill(); <-exited })
	go func() {
		defer close(exited)
		load.stop()
		start := time.Now()
		err := p.call("Close", none{}, nil)
		took := time.Since(start)
		o.note("Close of "+p.id+" returned", err)
		kill(p)
		done <- termination{took, err}
	}()
}

// awaitTerminated waits for the terminating processes, whose Close must succeed within the grace period.
func (o *orchestrator) awaitTerminated() {
	for _, done := range o.terminating {
		result := <-done
		require.NoError(o.t, result.err, "Close must succeed within the grace period")
		o.longestClose = max(o.longestClose, result.took)
	}
	o.terminating = nil
}

// remove removes the nodes from index i up to j for good. It begins to terminate those that are running.
func (o *orchestrator) remove(i, j int) {
	for k := i; k < j; k++ {
		if !o.nodes[k].ended.Load() {
			o.terminate(k)
		}
	}
	o.unusedDirs = append(o.unusedDirs, o.dirs[i:j]...)
	o.nodes, o.addrs, o.dirs = slices.Delete(o.nodes, i, j), slices.Delete(o.addrs, i, j), slices.Delete(o.dirs, i, j)
	o.publishPeers()
}

// crash kills processes at once.
func (o *orchestrator) crash(processes ...*process) {
	kill(processes...)
	for _, p := range processes {
		o.note("crashed", p.id)
		o.load[p].stop()
	}
}

// run runs a deployment under load. The cluster must then regain all its copies without help, and have all data.
func (o *orchestrator) run(name string, deploy func()) {
	o.t.Log(name)
	o.note("beginning", name)
	start, first := time.Now(), len(o.all)
	o.longestClose, o.longestStart = 0, 0
	o.awaitWrites()
	deploy()
	o.awaitReady()
	o.awaitTerminated()
	for _, dir := range o.unusedDirs {
		require.NoError(o.t, os.RemoveAll(dir))
	}
	o.awaitWrites()
	o.await(o.healthy)
	_, repeated := o.all[first:].verify(o.t, name, o.nodes[0])
	require.Zero(o.t, repeated)
	clear(o.load)
	o.verifyKeys()
	o.t.Logf("%s: took %.1fs, longest Close %.1fs, longest time to ready %.1fs",
		name, time.Since(start).Seconds(), o.longestClose.Seconds(), o.longestStart.Seconds())
}

// awaitWrites waits until all nodes are ready and have written to every shard.
func (o *orchestrator) awaitWrites() {
	o.awaitReady()
	for _, p := range o.nodes {
		o.load[p].awaitProgress(o.t)
	}
}
