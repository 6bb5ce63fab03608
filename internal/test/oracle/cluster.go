package oracle

import (
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/residedb/reside/internal/hashslot"
)

// Cluster is a Redis Cluster of real servers on the loopback interface. Its methods must be called from the test's
// goroutine.
type Cluster struct {
	// Addrs lists the node addresses, primaries first. Slots are assigned by hashslot.EvenRange, and node i starts
	// in shard i % primaries.
	Addrs []string

	t            testing.TB
	commandLines [][]string // of each node
	running      []*process // nil for a node that is down
}

// process is the operating system process of a node.
type process struct {
	*os.Process
	log    string // path of the file that receives its output
	exited chan struct{}
}

// busOffset is the distance from a node's client port to its cluster bus port.
const busOffset = 10000

// StartCluster starts a cluster, waits until it is stable, and stops it when the test ends. The name is one of
// OtherVersions, or "" for the installed redis-server. Persistence is off unless args enables it.
func StartCluster(t testing.TB, name string, primaries, replicasEach int, args ...string) *Cluster {
	t.Helper()
	var bin string
	if name == "" {
		bin = LookPath(t, "redis-server")
	} else {
		bin = OtherPath(t, name)
		if bin == "" {
			t.Skip(name + " is not installed: run .ci/servers to fetch it")
		}
	}
	if name != "redis-6.0" {
		args = append([]string{"--enable-debug-command", "yes"}, args...)
	}
	c := &Cluster{t: t, running: make([]*process, primaries*(1+replicasEach))}
	var dirs []string
	for i := range c.running {
		port := strconv.Itoa(reserveClusterPort(t))
		dir := t.TempDir()
		dirs = append(dirs, dir)
		c.Addrs = append(c.Addrs, "127.0.0.1:"+port)
		c.commandLines = append(c.commandLines, append([]string{bin, "--port", port, "--bind", "127.0.0.1", "--save", "", "--appendonly", "no", "--dir", dir,
			"--cluster-enabled", "yes", "--repl-diskless-sync-delay", "0", "--repl-ping-replica-period", "1"}, args...))
		t.Cleanup(func() {
			c.Kill(i)
			c.waitFor("the node's directory can be removed", func() bool { return os.RemoveAll(dir) == nil })
		})
		c.Start(i)
	}
	c.join(primaries)
	c.AwaitStable()
	// Valkey 8.1.1 cannot restart from a nodes.conf in which a replica's shard ID differs from its primary's.
	c.waitFor("all nodes.conf files agree on the shard IDs", func() bool { return countShardIDs(dirs) <= primaries })
	return c
}

// countShardIDs returns the number of distinct shard IDs in the nodes.conf files in dirs. Servers before 7.2 have
// none.
func countShardIDs(dirs []string) int {
	ids := map[string]bool{}
	for _, dir := range dirs {
		text, _ := os.ReadFile(filepath.Join(dir, "nodes.conf"))
		for _, id := range regexp.MustCompile(`shard-id=\w+`).FindAll(text, -1) {
			ids[string(id)] = true
		}
	}
	return len(ids)
}

// reserveClusterPort returns a free port whose cluster bus port is also free. No other cluster gets it until the test
// ends. Both ports are below the ephemeral port range, so they stay free while the node is down.
func reserveClusterPort(t testing.TB) int {
	for range 100 {
		port := 12000 + rand.IntN(busOffset)

		// A TCP port looks free to other tests until the node listens on it, and they would then configure the wrong
		// server. The UDP port with the same number, which Redis does not use, serves as a lock between processes.
		lock, err := net.ListenPacket("udp", "127.0.0.1:"+strconv.Itoa(port))
		if err != nil {
			continue
		}
		if isFree(port) && isFree(port+busOffset) {
			t.Cleanup(func() { _ = lock.Close() })
			return port
		}
		_ = lock.Close()
	}
	t.Fatal("oracle: no free port for a cluster node")
	return 0
}

// isFree reports whether a server can listen on the given TCP port of the loopback interface.
func isFree(port int) bool {
	l, err := net.Listen("tcp", "127.0.0.1:"+strconv.Itoa(port))
	if err != nil {
		return false
	}
	closeListener(l)
	return true
}

// join assigns slots and roles to the nodes. It introduces every pair with CLUSTER MEET, because gossip takes
// seconds.
func (c *Cluster) join(primaries int) {
	for i := range primaries {
		add := []string{"CLUSTER", "ADDSLOTS"}
		slots := hashslot.EvenRange(i, primaries)
		for slot := slots.First; slot <= slots.Last; slot++ {
			add = append(add, strconv.Itoa(slot))
		}
		c.doUntilOK(i, add...)
	}
	for i := range c.Addrs {
		c.doUntilOK(i, "CLUSTER", "SET-CONFIG-EPOCH", strconv.Itoa(i+1))
		c.meet(i, c.Addrs[:i])
	}
	for i := primaries; i < len(c.Addrs); i++ {
		c.doUntilOK(i, "CLUSTER", "REPLICATE", c.do(i%primaries, "CLUSTER", "MYID").Text)
	}
}

func (c *Cluster) meet(i int, addrs []string) {
	for _, addr := range addrs {
		host, port, _ := net.SplitHostPort(addr)
		c.doUntilOK(i, "CLUSTER", "MEET", host, port)
	}
}

// Kill stops node i with SIGKILL if it is running.
func (c *Cluster) Kill(i int) {
	if p := c.running[i]; p != nil {
		_ = p.Kill()
		<-p.exited
		c.running[i] = nil
	}
}

// Start restarts node i with its previous directory and port, and waits until it has loaded its data.
func (c *Cluster) Start(i int) {
	c.t.Helper()
	if c.running[i] != nil {
		return
	}
	c.launch(i)
	c.waitFor(c.Addrs[i]+" answers", func() bool {
		select {
		case <-c.running[i].exited:
			said, _ := os.ReadFile(c.running[i].log)
			c.t.Fatalf("oracle: node %s exited during startup:\n%.4000s", c.Addrs[i], said)
		default:
		}
		return c.do(i, "PING").Text == "PONG"
	})
}

func (c *Cluster) launch(i int) {
	log, err := os.CreateTemp(c.t.TempDir(), "log")
	if err != nil {
		c.t.Fatal(err)
	}
	defer func() { _ = log.Close() }()
	cmd := exec.Command(c.commandLines[i][0], c.commandLines[i][1:]...)
	cmd.Stdout = log
	cmd.Stderr = log
	if err := cmd.Start(); err != nil {
		c.t.Fatal(err)
	}
	p := &process{cmd.Process, log.Name(), make(chan struct{})}
	c.running[i] = p
	go func() {
		_ = cmd.Wait()
		close(p.exited)
	}()
}

// AwaitStable waits until all running nodes report cluster_state:ok and agree on a slot map that lists exactly the
// running nodes, and until the replicas have caught up. After Kill, this requires a failover.
func (c *Cluster) AwaitStable() {
	c.t.Helper()
	var up []int
	for i, p := range c.running {
		if p != nil {
			up = append(up, i)
		}
	}
	c.waitFor("the nodes agree on the slot map", func() bool {
		first := c.slotMap(up[0])
		return first != nil && !slices.ContainsFunc(up[1:], func(i int) bool { return !slices.Equal(first, c.slotMap(i)) })
	})
	for _, i := range up {
		want := -1
		c.waitFor(c.Addrs[i]+" is in sync", func() bool {
			role := c.do(i, "ROLE").Elems
			if len(role) != 5 {
				return len(role) > 0 // a primary
			}
			if want < 0 {
				if of := c.do(slices.Index(c.Addrs, "127.0.0.1:"+role[2].Text), "ROLE").Elems; len(of) == 3 {
					want, _ = strconv.Atoi(of[1].Text)
				}
			}
			has, _ := strconv.Atoi(role[4].Text)
			return role[3].Text == "connected" && want >= 0 && has >= want
		})
	}
}

// slotMap returns node i's view of the slot assignment. It returns nil unless the cluster state is ok and the map
// lists exactly the running nodes.
func (c *Cluster) slotMap(i int) (parts []string) {
	if !strings.Contains(c.do(i, "CLUSTER", "INFO").Text, "cluster_state:ok") {
		return nil
	}
	named := map[string]bool{}
	for _, r := range c.do(i, "CLUSTER", "SLOTS").Elems {
		for _, node := range r.Elems[2:] {
			named["127.0.0.1:"+node.Elems[1].Text] = true
			parts = append(parts, r.Elems[0].Text+" "+r.Elems[2].Elems[1].Text+" "+node.Elems[1].Text)
		}
	}
	for j, addr := range c.Addrs {
		if named[addr] != (c.running[j] != nil) {
			return nil
		}
	}
	slices.Sort(parts)
	return parts
}

// do sends a command to node i and returns the reply, or the zero Value if the node is unreachable.
func (c *Cluster) do(i int, args ...string) (v Value) {
	if client, err := Dial(c.Addrs[i], 2); err == nil {
		defer client.Close()
		v, _ = client.Do(args...)
	}
	return v
}

// doUntilOK retries a command until node i returns a status reply.
func (c *Cluster) doUntilOK(i int, args ...string) {
	c.waitFor(c.Addrs[i]+" accepts "+args[1], func() bool { return c.do(i, args...).Kind == '+' })
}

func (c *Cluster) waitFor(what string, cond func() bool) {
	c.t.Helper()
	end := time.Now().Add(replyTimeout)
	for !cond() {
		if time.Now().After(end) {
			c.t.Fatalf("oracle: timed out waiting until %s\n%s", what, c.do(0, "CLUSTER", "NODES").Text)
		}
		time.Sleep(25 * time.Millisecond)
	}
}
