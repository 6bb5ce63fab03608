package interop

import (
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/internal/test/testenv"
)

// process is a server process that a test can kill and restart.
type process struct {
	*oracle.Node
	t    *testing.T
	addr string
	args []string
	cmd  *exec.Cmd
}

// stableAddr returns a free address below the ephemeral port range, so that it stays free while its server is down.
func stableAddr(t *testing.T) string {
	for {
		if l, err := net.Listen("tcp", fmt.Sprint("127.0.0.1:", 10000+rand.IntN(20000))); err == nil {
			require.NoError(t, l.Close())
			return l.Addr().String()
		}
	}
}

func (p *process) start(t *testing.T) {
	p.cmd = exec.Command(p.args[0], p.args[1:]...)
	require.NoError(t, p.cmd.Start())
	t.Cleanup(p.kill)
	require.Eventually(t, func() bool {
		c, err := net.Dial("tcp", p.addr)
		return err == nil && c.Close() == nil
	}, testenv.HangTimeout, 5*time.Millisecond)
	p.t, p.Node = t, oracle.NodeAt(t, p.addr)
}

// reconnect opens a new connection. Sentinel disconnects all clients of a node when it changes the node's role.
func (p *process) reconnect() {
	p.Close()
	p.Node = oracle.NodeAt(p.t, p.addr)
}

func (p *process) kill() { _, _ = p.cmd.Process.Kill(), p.cmd.Wait() }

// group is three examples/server nodes and three redis-sentinel processes that monitor them.
type group struct {
	nodes, sentinels []*process
}

const groupName = "group"

func serverProgram(t *testing.T) string {
	path := filepath.Join(t.TempDir(), "server")
	out, err := exec.Command("go", testenv.GoArgs("build", "-o", path, "../../../examples/server")...).CombinedOutput()
	require.NoError(t, err, "%s", out)
	return path
}

// startGroup starts a group whose first node is the primary. The nodes whose indexes are in persistent save their
// data.
func startGroup(t *testing.T, program string, persistent ...int) *group {
	g, sentinel, dir := new(group), oracle.LookPath(t, "redis-sentinel"), t.TempDir()
	for i := range 3 {
		p, at := &process{addr: stableAddr(t)}, filepath.Join(dir, fmt.Sprint("node", i))
		p.args = []string{program, "-addr", p.addr, "-config", at + ".conf"}
		if i > 0 {
			p.args = append(p.args, "-replicaof", g.nodes[0].addr)
		}
		if slices.Contains(persistent, i) {
			p.args = append(p.args, "-dir", at)
		}
		p.start(t)
		g.nodes = append(g.nodes, p)
	}
	g.nodes[0].Await("slave1", "online")
	for i := range 3 {
		p := &process{addr: stableAddr(t), args: []string{sentinel, filepath.Join(dir, fmt.Sprint("sentinel", i))}}
		conf := fmt.Sprintf("bind %s\nsentinel monitor %s %s 2\nsentinel down-after-milliseconds %[2]s 1000\nsentinel failover-timeout %[2]s 4000\n",
			strings.Replace(p.addr, ":", "\nport ", 1), groupName, strings.Replace(g.nodes[0].addr, ":", " ", 1))
		require.NoError(t, os.WriteFile(p.args[1], []byte(conf), 0o600))
		p.start(t)
		g.sentinels = append(g.sentinels, p)
	}
	g.settle()
	return g
}

func (g *group) sentinelAddrs() []string {
	return []string{g.sentinels[0].addr, g.sentinels[1].addr, g.sentinels[2].addr}
}

// primary returns the node that all sentinels report as the primary, or nil if they disagree.
func (g *group) primary() *process {
	for _, n := range g.nodes {
		want := `["` + strings.Replace(n.addr, ":", `" "`, 1) + `"]`
		if !slices.ContainsFunc(g.sentinels, func(s *process) bool { return s.Ask("SENTINEL get-master-addr-by-name", groupName) != want }) {
			return n
		}
	}
	return nil
}

// knowsAll matches a sentinel that knows all replicas and sentinels. It allows a third replica for the live copy,
// which sentinels list but cannot reach.
var knowsAll = regexp.MustCompile(`"num-slaves" "[23]" "num-other-sentinels" "2"`)

// settle waits until the primary has two replicas and all sentinels know the whole group and are idle. It returns
// the primary.
func (g *group) settle() (p *process) {
	busy := func(s *process) bool {
		of := s.Ask("SENTINEL master", groupName)
		return !strings.Contains(of, `"flags" "master"`) || !knowsAll.MatchString(of)
	}
	g.sentinels[0].Until("the group has settled", func() bool {
		<-time.After(100 * time.Millisecond)
		if p = g.primary(); p == nil || slices.ContainsFunc(g.sentinels, busy) {
			return false
		}
		p.reconnect()
		v, _ := p.Do("WAIT", "2", "1")
		return v.Text == "2"
	})
	for _, n := range g.nodes {
		n.reconnect()
	}
	return p
}
