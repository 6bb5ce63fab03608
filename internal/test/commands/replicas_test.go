package commands

import (
	"cmp"
	"flag"
	"fmt"
	"math/rand/v2"
	"net"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/resp"
)

var (
	replicaCuts = flag.Int("cuts", 8, "how often TestReplicasAfterCuts cuts each chain")
)

// commandsUpTo maps each server to the exclusive upper bound of the Redis versions whose commands it supports.
var commandsUpTo = map[string]string{
	"reside": "9.2", "redis-6.0": "6.1", "redis-7.0": "7.1", "redis-8.0": "8.1", "redis-8.6": "8.7", "redis-8.8": "8.9", "valkey-8.1": "7.3",
}

func isRedis8(name string) bool { return strings.HasPrefix(name, "redis-8") }

// TestReplicasAfterCuts sends random write commands to the head of a replication chain and breaks the links at
// random byte offsets. It checks that all nodes converge and that no disconnect causes a full sync.
func TestReplicasAfterCuts(t *testing.T) {
	testenv.Slow(t)
	chains := []string{"reside reside reside"}
	others := []string{"redis-6.0", "redis-7.0", "redis-8.8", "valkey-8.1"}
	for _, other := range testenv.Long(append(others, "redis-8.0", "redis-8.6"), others) {
		chains = append(chains, "reside "+other+" reside", other+" reside "+other)
	}
	for _, names := range testenv.Short(chains, chains[:5]) {
		t.Run(names, func(t *testing.T) {
			t.Parallel()
			seed := testenv.Seed(t)
			c := newChain(t, strings.Fields(names), seed)
			for i := range *replicaCuts {
				if c.breakLink(); i%4 == 3 {
					c.compare()
				}
			}
			c.compare()
			for i, link := range c.links {
				require.Equal(t, 1, c.nodes[i].Number("sync_full"), "node %d", i)
				require.LessOrEqual(t, link.Cuts(), c.nodes[i].Number("sync_partial_ok"), "node %d", i)
				if c.names[0] != "redis-6.0" { // its stream sometimes has commands that its own replicas reject
					require.Equal(t, "0", cmp.Or(c.nodes[i+1].Info("unexpected_error_replies"), "0"))
				}
			}
		})
	}
}

type chain struct {
	t     *testing.T
	names []string
	nodes []*oracle.Node
	links []*oracle.Proxy
	lines commandGen
	rows  []*command.Named
	log   []string
}

func newChain(t *testing.T, names []string, seed uint64) *chain {
	c := &chain{t: t, names: names, lines: commandGen{Rand: rand.New(rand.NewPCG(seed, 0))}}
	t.Cleanup(func() { t.Log(strings.Join(c.log, "\n")) })
	upTo := min(commandsUpTo[names[0]], commandsUpTo[names[1]])
	modules := names[0] == "reside" && names[1] == "reside"
	c.rows = weightedDefs(func(m *command.Info) bool {
		return m.Flags.Has(command.Write) && m.Since < upTo && (modules || !inModule(m))
	})
	for i, name := range names {
		n := oracle.NodeAt(t, startByName(t, name))
		n.Must("CONFIG SET repl-diskless-sync-delay 0")
		n.Must("CONFIG SET repl-backlog-size 64mb")
		n.Must("CONFIG SET repl-diskless-sync", pick(&c.lines, []string{"yes", "no"}))
		if name == "reside" && slices.ContainsFunc(names, isRedis8) {
			version := "8.0"
			if slices.Contains(names, "redis-8.8") {
				version = "8.8" // this chain runs XNACK, whose entries older replicas assign to a consumer
			}
			n.Must("CONFIG SET repl-replica-version", version)
		}
		c.nodes = append(c.nodes, n)
		t.Cleanup(func() {
			if t.Failed() {
				t.Log("node", i, n.Info("master_link_error"), n.Info("repl_last_dropped"))
			}
		})
		if i > 0 {
			c.links = append(c.links, oracle.StartProxy(t, c.nodes[i-1].Addr))
			n.Follow(c.links[i-1].Addr)
			n.CatchUp(c.nodes[0])
		}
		c.write(200)
	}
	return c
}

func startByName(t *testing.T, name string) (addr string) {
	if name == "redis-7.0" {
		return oracle.StartRedis(t)
	}
	if name != "reside" {
		return oracle.StartOther(t, name)
	}
	s := store.New(store.Options{})
	srv := resp.NewServer(s, resp.Options{})
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	go func() { _ = srv.Serve(l) }()
	t.Cleanup(func() { require.NoError(t, cmp.Or(srv.Close(), s.Close())) })
	return l.Addr().String()
}

// write sends n random commands or transactions. Blocking commands are sent inside MULTI so that they do not wait.
func (c *chain) write(n int) {
	for range n {
		row := pick(&c.lines, c.rows)
		switch {
		case c.lines.chance(3):
			c.send("SELECT", fmt.Sprint(c.lines.IntN(2)))
		case c.lines.chance(10) || row.Meta().Flags.Has(command.Blocking):
			c.send("MULTI")
			c.send(c.lines.make(row)...)
			c.send(c.lines.make(pick(&c.lines, c.rows))...)
			c.send("EXEC")
		default:
			c.send(c.lines.make(row)...)
		}
	}
}

// extreme matches numbers that overflow in some versions. For example, Redis 8.0 treats LSET index 4294967296 as 0.
var extreme = regexp.MustCompile(`^[-#]?(\d{14,}|42949672\d\d|21474836\d\d)$`)

// createsUnreplicatedKey reports whether Redis may create a key for line, fail, and not propagate the key to
// replicas.
func createsUnreplicatedKey(line []string) bool {
	infinite := func(w string) bool { return strings.Contains(strings.ToLower(w), "inf") }
	return line[0] == "bitfield" && hasArg(line, "FAIL") || line[0] == "hincrbyfloat" && slices.ContainsFunc(line, infinite)
}

// send sends a command to the primary. Unless the primary is Reside, it skips commands that are propagated verbatim
// but may have different results on different servers.
func (c *chain) send(line ...string) {
	if c.names[0] != "reside" && (skipReason(line) != "" || mixedScoreLexKey(line) != "" || storeDistKey(line) != "" || slices.ContainsFunc(line, extreme.MatchString) || createsUnreplicatedKey(line)) {
		return
	}
	if isRedis8(c.names[0]) && strings.HasPrefix(line[0], "flush") { // an 8.0 replica that is disconnected during a blocking flush loses its offset
		line = []string{line[0], "ASYNC"}
	}
	c.log = append(c.log, quoted(line))
	if c.nodes[0].Ask("", line...)[0] == '-' {
		c.log = c.log[:len(c.log)-1]
	}
}

// breakLink breaks a random link during writes and waits until all replicas have caught up.
func (c *chain) breakLink() {
	link := pick(&c.lines, c.links)
	before := link.Cuts()
	link.CutAfter(c.lines.IntN(4000))
	for link.Cuts() == before {
		c.write(100)
		c.catchUp()
	}
	c.catchUp()
}

func (c *chain) catchUp() {
	for _, n := range c.nodes[1:] {
		n.CatchUp(c.nodes[0])
	}
}

// compare checks that every replica has the primary's data. It retries because keys may expire between the two
// reads.
func (c *chain) compare() {
	contents := func(n *oracle.Node) string {
		all := strings.ReplaceAll(oracle.Contents(c.t, n.Client), `="-0"`, `="0"`) // the sign of zero depends on version and encoding
		if slices.Contains(c.names, "redis-6.0") {
			return oracle.WithoutTTLs(all)
		}
		return all
	}
	for i, n := range c.nodes[1:] {
		want, got := "", "?"
		for try := 0; try < 50 && want != got; try++ {
			want = contents(c.nodes[0])
			c.catchUp()
			got = contents(n)
		}
		require.Equal(c.t, want, got, "node %d", i+1)
	}
	c.log = nil
}

// TestConditionalWritesReachRedis7 checks that a replica receives the results of commands that it does not have.
func TestConditionalWritesReachRedis7(t *testing.T) {
	primary, replica := oracle.NodeAt(t, startByName(t, "reside")), oracle.NodeAt(t, oracle.StartRedis(t))
	primary.Must("CONFIG SET repl-diskless-sync-delay 0")
	replica.Follow(primary.Addr)
	replica.CatchUp(primary)
	for _, line := range []string{"MSETEX 4 a 1 b 1 c 1 d 1 NX EXAT 4102444800", "SET a 2 IFEQ 1 KEEPTTL",
		"SET b 2 IFEQ 0", "DELIFEQ c 1", "DELEX d IFNE 0", "HSETEX h NX FIELDS 1 f v",
		"SET b 3 IFDNE 0123456789abcdef", "INCREX a BYINT 9 UBOUND 5 SATURATE EXAT 4102444801", "BITOP ONE c a b"} {
		primary.Must(line)
	}
	replica.CatchUp(primary)
	for _, line := range []string{"MGET a b c d", "EXPIRETIME a", "HGETALL h"} {
		require.Equal(t, primary.Ask(line), replica.Ask(line), line)
	}
	require.Equal(t, 1, primary.Number("sync_full"))
}
