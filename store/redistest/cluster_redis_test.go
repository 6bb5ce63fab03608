package redistest

import (
	"cmp"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/base/splitargs"
	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/internal/test/testenv"
)

// clusterRunner runs the commands of testdata/cluster.txt on a cluster.
type clusterRunner struct {
	oracle.Mover
	t       *testing.T
	addrs   []string
	proto   int
	drop    func()
	clients map[string]*oracle.Node
	names   map[string]string // node IDs and ports, by placeholder
}

func (s *clusterRunner) client(name string) *oracle.Node {
	if s.clients[name] == nil {
		s.clients[name] = oracle.NodeAt(s.t, s.addrs[name[0]-'0'])
		s.clients[name].Must("HELLO", strconv.Itoa(s.proto))
	}
	return s.clients[name]
}

func (s *clusterRunner) prepare() {
	s.clients, s.names = map[string]*oracle.Node{}, map[string]string{}
	for i, addr := range s.addrs {
		n := strconv.Itoa(i)
		s.names["id"+n] = s.client(n).Must("CLUSTER MYID")
		_, s.names["port"+n], _ = strings.Cut(addr, ":")
	}
}

func (s *clusterRunner) play(name, line string) string {
	c := s.client(name)
	words, _ := splitargs.Words(line)
	for i, w := range words {
		words[i] = cmp.Or(s.names[w], w)
	}
	var v oracle.Value
	var err error
	switch words[0] {
	case "begin":
		s.BeginMove(Slot("b"), 1)
	case "carry":
		s.MoveKey(words[1])
	case "finish":
		s.MoveSlot(Slot("b"), 1)
	case "drop":
		s.drop()
	case "block":
		err = c.Send(words[1:]...)
		other := s.client(name[:1])
		other.Until("blocked", func() bool { n, _ := other.Blocked(); return n == 1 })
	case "receive":
		v, err = c.Receive()
	default:
		v, err = c.Do(words...)
	}
	require.NoError(s.t, err, "%s %s", name, line)
	return s.normalize(v, line == "CLUSTER SHARDS").String()
}

// incidental matches bus ports, bus statistics, epochs and timestamps.
var incidental = regexp.MustCompile(`@\d+|\b\d+ \d+ \d+ connected|cluster_stats_.*\n|epoch:\d+`)

// normalize returns v without the details that differ even between two real clusters.
func (s *clusterRunner) normalize(v oracle.Value, anyOrder bool) oracle.Value {
	v.Text = incidental.ReplaceAllString(v.Text, "")
	for name, text := range s.names {
		if strings.HasPrefix(name, "id") {
			v.Text = strings.ReplaceAll(v.Text, text, name)
		} else {
			v.Text = strings.ReplaceAll(v.Text, "127.0.0.1:"+text, name)
		}
	}
	if strings.Contains(v.Text, "myself") && strings.Contains(v.Text, "\n") {
		v.Text = "txt:" + strings.Join(slices.Sorted(strings.Lines(strings.TrimPrefix(v.Text, "txt:"))), "")
	}
	for i, k := range v.Elems {
		if i > 0 {
			switch before := v.Elems[i-1].Text; {
			case k.Kind == ':' && (before == "port" || before == "127.0.0.1"):
				k.Text = "127.0.0.1:" + k.Text
			case before == "version", before == "replication-offset", before == "id" && k.Kind == ':':
				k.Text = ""
			}
		}
		v.Elems[i] = s.normalize(k, anyOrder)
	}
	if anyOrder && len(v.Elems) > 0 && v.Elems[0].Elems != nil {
		return v.Sorted()
	}
	return v
}

func TestClusterAsRedis(t *testing.T) {
	testenv.Slow(t)
	text, err := os.ReadFile("testdata/cluster.txt")
	require.NoError(t, err)
	for proto, coverage := range map[int]string{2: "yes", 3: "no"} {
		t.Run(fmt.Sprint("RESP", proto, " full coverage ", coverage), func(t *testing.T) {
			t.Parallel()
			oracle := oracle.StartCluster(t, "", 3, 1, "--cluster-require-full-coverage", coverage)
			fake := NewCluster(t, ClusterOptions{Replicas: 1, Ports: true, PartialCoverage: coverage == "no"})
			got := &clusterRunner{Mover: fake, t: t, addrs: fake.Addrs(), proto: proto, drop: func() { fake.DropSlot(Slot("a")) }}
			want := &clusterRunner{Mover: oracle.From(0), t: t, addrs: oracle.Addrs, proto: proto}
			want.drop = func() { want.client("2").Must("CLUSTER DELSLOTS", strconv.Itoa(Slot("a"))) }
			got.prepare()
			want.prepare()
			for line := range strings.Lines(string(text)) {
				if name, commands, ok := strings.Cut(strings.TrimSpace(line), " "); ok && name != "#" {
					for command := range strings.SplitSeq(commands, " ; ") {
						reply := want.play(name, command)
						// Redis checks blocked clients on a timer, which may fire before it has marked the cluster as down.
						if coverage == "yes" && command == "receive" && reply == "-CLUSTERDOWN Hash slot not served" {
							reply = "-CLUSTERDOWN The cluster is down"
						}
						assert.Equal(t, reply, got.play(name, command), "%s %s", name, command)
					}
				}
			}
		})
	}
}
