//go:build linux

package cluster

import (
	"cmp"
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store/cluster"
)

var keys = flag.Int("keys", 5000, "number of keys in the tests of restarts and deployments, and in BenchmarkFailover")

// A layout describes a cluster.
type layout struct {
	Config         // without addresses and directory
	spares  int    // nodes beyond three
	disk    bool   // each node has a directory
	program string // the test binary that new processes run; the default is this one
}

// A fleet is a cluster of processes. A node keeps its index, address and directory when it restarts. The methods must
// be called from the test's goroutine.
type fleet struct {
	layout
	t           testing.TB
	addrs, dirs []string
	nodes       []*process // includes those that have ended
	log         oracle.LogBuffer
	idle        atomic.Bool // see throttled
}

// startFleet bootstraps a cluster and waits until it has settled.
func startFleet(t testing.TB, l layout) *fleet {
	testenv.SkipShort(t, "runs a cluster of processes")
	f := &fleet{layout: l, t: t}
	t.Cleanup(func() {
		if log := f.log.String(); t.Failed() || strings.Contains(log, "DATA RACE") {
			t.Errorf("end of the nodes' log:\n%s", log[max(0, len(log)-20000):])
		}
	})
	f.grow(3 + l.spares)
	f.settle()
	return f
}

// grow starts n more nodes.
func (f *fleet) grow(n int) {
	for range n {
		dir := ""
		if f.disk {
			dir = f.t.TempDir()
		}
		f.addrs, f.dirs, f.nodes = append(f.addrs, reserveAddr(f.t)), append(f.dirs, dir), append(f.nodes, nil)
	}
	f.start()
}

// reserveAddr returns a loopback address that no other test gets, even while its node is down. It binds a socket without
// listening, which still allows a listener that sets SO_REUSEADDR, as Go does.
func reserveAddr(t testing.TB) string {
	fd, err := syscall.Socket(syscall.AF_INET, syscall.SOCK_STREAM|syscall.SOCK_CLOEXEC, 0)
	require.NoError(t, err)
	t.Cleanup(func() { _ = syscall.Close(fd) })
	require.NoError(t, syscall.Bind(fd, &syscall.SockaddrInet4{Addr: [4]byte{127, 0, 0, 1}}))
	require.NoError(t, syscall.SetsockoptInt(fd, syscall.SOL_SOCKET, syscall.SO_REUSEADDR, 1))
	addr, err := syscall.Getsockname(fd)
	require.NoError(t, err)
	return fmt.Sprintf("127.0.0.1:%d", addr.(*syscall.SockaddrInet4).Port)
}

// start concurrently opens all nodes that are not running.
func (f *fleet) start() {
	f.publishPeers()
	var opens []func() error
	for i, old := range f.nodes {
		if old != nil && !old.ended.Load() {
			continue
		}
		p := spawn(f.t, cmp.Or(f.program, os.Args[0]), fmt.Sprintf("%s.%d", strings.ReplaceAll(f.t.Name(), "/", ","), i), &f.log)
		cfg := f.Config
		cfg.Addr, cfg.Dir, cfg.Peers = f.addrs[i], f.dirs[i], f.addrs
		f.nodes[i], opens = p, append(opens, func() error { return p.call("Open", cfg, &p.id) })
	}
	require.NoError(f.t, forEach(len(opens), func(i int) error { return opens[i]() }))
}

// publishPeers atomically replaces the contents of PeersFile, if it is set.
func (f *fleet) publishPeers() {
	if f.PeersFile != "" {
		require.NoError(f.t, os.WriteFile(f.PeersFile+".new", []byte(strings.Join(f.addrs, "\n")), 0o600))
		require.NoError(f.t, os.Rename(f.PeersFile+".new", f.PeersFile))
	}
}

func (f *fleet) running() []*process {
	return slices.DeleteFunc(slices.Clone(f.nodes), func(p *process) bool { return p.ended.Load() })
}

// index returns the index of the running node with the given ID, or -1.
func (f *fleet) index(id string) int {
	return slices.IndexFunc(f.nodes, func(p *process) bool { return p.id == id && !p.ended.Load() })
}

// await waits until the status of every running node satisfies ok.
func (f *fleet) await(ok func(cluster.Status) bool) {
	f.t.Helper()
	eventually(f.t, func() error {
		for _, p := range f.running() {
			if s := p.status(); !ok(s) {
				return fmt.Errorf("unexpected status: %+v", s)
			}
		}
		return nil
	})
}

// leader waits until a running node leads the shard, and returns its index.
func (f *fleet) leader(shard int) (i int) {
	f.await(func(s cluster.Status) bool {
		i = f.index(s.Shards[shard].Leader)
		return i >= 0
	})
	return i
}

// healthy reports whether each shard has a leader and exactly three members, which are running, caught-up voters.
func (f *fleet) healthy(s cluster.Status) bool {
	unfit := func(m cluster.MemberStatus) bool { return !m.Voter || !m.CaughtUp || f.index(m.Node) < 0 }
	return s.Ready && !slices.ContainsFunc(s.Shards, func(shard cluster.ShardStatus) bool {
		return shard.Leader == "" || len(shard.Members) != 3 || slices.ContainsFunc(shard.Members, unfit)
	})
}

// busyTime is how long settle waits under the full load. A longer wait is mostly for the probation of a new node.
const busyTime = 5 * time.Second

// throttled returns a function that calls incr, after a pause if settle has waited for longer than busyTime. That saves
// minutes of CPU time. There is no pause with RESIDE_LONG=1.
func (f *fleet) throttled(incr incrFunc) incrFunc {
	return func(key string) (int64, error) {
		if f.idle.Load() {
			time.Sleep(250 * time.Millisecond)
		}
		return incr(key)
	}
}

// settle waits until the cluster is healthy, and its copies and leaders are balanced.
func (f *fleet) settle() {
	f.t.Helper()
	defer f.idle.Store(false)
	start := time.Now()
	f.await(func(s cluster.Status) bool {
		f.idle.Store(testenv.Long(false, time.Since(start) > busyTime))

		var copies, leads []int
		for _, n := range s.Nodes {
			copies, leads = append(copies, n.Copies), append(leads, n.Leads)
		}
		even := func(counts []int) bool { return slices.Max(counts)-slices.Min(counts) <= 1 }
		return f.healthy(s) && len(s.Nodes) == len(f.running()) && even(copies) && even(leads)
	})
}

// eventually polls check until it returns nil.
func eventually(t testing.TB, check func() error) {
	t.Helper()
	poll, err := time.Tick(50*time.Millisecond), check()
	for start := time.Now(); err != nil && time.Since(start) < hangTimeout && !t.Failed(); err = check() {
		<-poll
	}
	require.NoError(t, err)
}
