//go:build linux

package failover

import (
	"maps"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/internal/test/testenv"
)

// resideCluster is a deployment of reside-cluster in memory, with the default election timeout of one second.
type resideCluster struct {
	t       *testing.T
	program string
	shards  int
	nodes   map[string]*exec.Cmd // by address
	log     oracle.LogBuffer
}

func buildReside(t *testing.T) (program string) {
	program = filepath.Join(t.TempDir(), "reside-cluster")
	build := exec.Command("go", testenv.GoArgs("build", "-o", program, "./cmd/reside-cluster")...)
	build.Dir = "../../../../store/cluster"
	out, err := build.CombinedOutput()
	require.NoError(t, err, "%s", out)
	return program
}

func startReside(t *testing.T, program string, shards int) *resideCluster {
	c := &resideCluster{t: t, program: program, shards: shards, nodes: map[string]*exec.Cmd{}}
	t.Cleanup(func() {
		for addr := range c.nodes {
			c.kill(addr)
		}
		if t.Failed() {
			t.Logf("the nodes' log:\n%s", c.log.String())
		}
	})
	c.add(3)
	return c
}

func (c *resideCluster) command(args ...string) *exec.Cmd {
	cmd := exec.Command(c.program, args...)
	cmd.Env = append(os.Environ(), "RESIDE_SECRET=for this test")
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	return cmd
}

// add starts n nodes, and waits until they are ready.
func (c *resideCluster) add(n int) {
	added := make([]string, n)
	for i := range added {
		added[i] = "127.0.0.1:" + strconv.Itoa(oracle.FreePort(c.t))
	}
	peers := strings.Join(append(c.addrs(), added...), ",")
	for _, addr := range added {
		cmd := c.command("serve", "--addr", addr, "--peers", peers, "--shards", strconv.Itoa(c.shards))
		cmd.Stderr = &c.log
		require.NoError(c.t, cmd.Start())
		c.nodes[addr] = cmd
	}
	for _, addr := range added {
		require.True(c.t, poll(func() bool { return c.command("status", "--ready", "--addr", addr).Run() == nil }), "%s is not ready", addr)
	}
}

func (c *resideCluster) addrs() []string    { return slices.Sorted(maps.Keys(c.nodes)) }
func (c *resideCluster) double()            { c.add(len(c.nodes)) }
func (c *resideCluster) kill(addr string)   { _ = c.stop(addr, syscall.SIGKILL) }
func (c *resideCluster) retire(addr string) { require.NoError(c.t, c.stop(addr, syscall.SIGTERM)) }

func (c *resideCluster) stop(addr string, s syscall.Signal) error {
	cmd := c.nodes[addr]
	delete(c.nodes, addr)
	_ = cmd.Process.Signal(s) // Wait reports an earlier exit
	return cmd.Wait()
}

// redisCluster is a deployment of the smallest Redis Cluster that can fail over: three primaries with a replica each.
type redisCluster struct {
	t        *testing.T
	original *oracle.Cluster
	nodes    map[string]*oracle.Node // by address
	added    []*oracle.Node
}

// redisOptions match the election timeout of resideCluster, and let a replica take over even on a slow machine.
var redisOptions = []string{"--cluster-node-timeout", "1000", "--cluster-replica-validity-factor", "0"}

func startRedis(t *testing.T) *redisCluster {
	c := &redisCluster{t: t, original: oracle.StartCluster(t, "", 3, 1, redisOptions...), nodes: map[string]*oracle.Node{}}
	for _, addr := range c.original.Addrs {
		c.nodes[addr] = oracle.NodeAt(t, addr)
	}
	return c
}

func (c *redisCluster) addrs() []string { return slices.Sorted(maps.Keys(c.nodes)) }

func (c *redisCluster) double() {
	for _, addr := range c.addrs() {
		c.addReplica(c.primaryOf(c.nodes[addr]))
	}
	for _, n := range c.nodes {
		n.Until("the slot map lists all nodes", func() bool { return strings.Count(n.Ask("CLUSTER SLOTS"), "127.0.0.1") == len(c.nodes) })
	}
}

// primaryOf returns the primary of n's shard, which may be n.
func (c *redisCluster) primaryOf(n *oracle.Node) *oracle.Node {
	if port := n.Info("master_port"); port != "" {
		return c.nodes["127.0.0.1:"+port]
	}
	return n
}

func (c *redisCluster) addReplica(primary *oracle.Node) {
	bus := strconv.Itoa(oracle.FreePort(c.t))
	args := append([]string{"--cluster-enabled", "yes", "--cluster-port", bus, "--repl-diskless-sync-delay", "0"}, redisOptions...)
	n := oracle.NodeAt(c.t, oracle.StartRedis(c.t, args...))
	host, port, _ := net.SplitHostPort(n.Addr)
	id := primary.Must("CLUSTER MYID")
	require.True(c.t, poll(func() bool {
		primary.Must("CLUSTER MEET", host, port, bus)
		return n.Ask("CLUSTER REPLICATE", id) == "+OK"
	}))
	n.Await("master_link_status", "up")
	c.nodes[n.Addr], c.added = n, append(c.added, n)
}

func (c *redisCluster) kill(addr string) {
	c.original.Kill(slices.Index(c.original.Addrs, addr))
	delete(c.nodes, addr)
}

func (c *redisCluster) retire(addr string) {
	old := c.nodes[addr]
	id := old.Must("CLUSTER MYID")
	if i := slices.IndexFunc(c.added, func(n *oracle.Node) bool { return c.primaryOf(n) == old }); i >= 0 {
		polls := 0
		require.True(c.t, poll(func() bool {
			if polls++; polls%120 == 1 { // an attempt expires after five seconds
				c.added[i].Ask("CLUSTER FAILOVER")
			}
			return old.Info("role") == "slave"
		}))
	}
	c.kill(addr)
	for _, n := range c.nodes {
		n.Until("the node is forgotten", func() bool { return n.Ask("CLUSTER FORGET", id) == "+OK" })
	}
}
