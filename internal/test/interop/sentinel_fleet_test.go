package interop

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/oracle"
)

// A storage is the lines of redis.conf that say how a node persists its data.
type storage string

const (
	noStorage     storage = `save ""`
	snapshotsOnly storage = "save 3600 1"
	appendOnly    storage = "save \"\"\nappendonly yes\nappendfsync always"
)

// A member is a node of a fleet.
type member struct {
	process
	name    string
	dir     string
	storage storage
	running bool
}

// A fleet is three nodes of one server program, and a sentinel. The sentinel runs only during settle, so that it does
// not race with the operator's actions.
type fleet struct {
	t            *testing.T
	nodes        []*member
	sentinel     *process
	primary      *member   // the node that sentinel monitors
	shortTimeout bool      // sentinel's down-after-milliseconds is short
	repaired     time.Time // when sentinel last finished its work
}

// startFleet starts a fleet whose first node is the primary. Distinct priorities make sentinel's choice predictable.
func startFleet(t *testing.T, program []string, storages []storage) *fleet {
	f, root := &fleet{t: t, repaired: time.Now()}, t.TempDir()
	f.sentinel = &process{addr: stableAddr(t), args: []string{oracle.LookPath(t, "redis-sentinel"), filepath.Join(root, "sentinel.conf")}}
	for i, s := range storages {
		n := &member{process: process{addr: stableAddr(t)}, name: fmt.Sprint("node", i), storage: s}
		n.dir = filepath.Join(root, n.name)
		n.args = append(slices.Clone(program), n.dir+".conf")
		conf := fmt.Sprintf("bind %s\ndir %s\n%s\nreplica-priority %d\n", strings.Replace(n.addr, ":", "\nport ", 1), n.dir, s, 10+i) +
			"repl-diskless-sync-delay 0\nrepl-ping-replica-period 1\nrepl-timeout 10\n"
		if i > 0 {
			conf += "replicaof " + spaced(f.nodes[0].addr) + "\n"
		}
		require.NoError(t, os.WriteFile(n.dir+".conf", []byte(conf), 0o600))
		f.nodes = append(f.nodes, n)
		f.start(n)
	}
	f.primary = f.nodes[0]
	return f
}

func spaced(addr string) string { return strings.Replace(addr, ":", " ", 1) }

func (f *fleet) start(n *member) {
	require.NoError(f.t, os.MkdirAll(n.dir, 0o700))
	n.start(f.t)
	n.running = true
	n.Until("the node has loaded its data", func() bool { return n.info()["loading"] == "0" })
}

// stop sends signal to n and waits for it to exit. A node without persistence also loses the RDB file of its last
// full sync.
func (f *fleet) stop(n *member, signal syscall.Signal) {
	require.NoError(f.t, n.cmd.Process.Signal(signal))
	_ = n.cmd.Wait()
	n.Close()
	n.running = false
	if n.storage == noStorage {
		f.wipe(n)
	}
}

func (f *fleet) wipe(n *member) { require.NoError(f.t, os.RemoveAll(n.dir)) }

// do sends a command. It reconnects if sentinel has disconnected the node's clients.
func (n *member) do(words ...string) oracle.Value {
	for try := 0; ; try++ {
		v, err := n.Do(words...)
		if err == nil {
			return v
		}
		require.Less(n.t, try, 10, "%s: %v", words, err)
		n.reconnect()
	}
}

func (n *member) info() map[string]string {
	fields := map[string]string{}
	for line := range strings.Lines(n.do("INFO", "replication", "persistence").Text) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), ":")
		fields[name] = value
	}
	return fields
}

func (n *member) keys() (keys []string) {
	for _, k := range n.do("KEYS", "*").Elems {
		keys = append(keys, k.Text)
	}
	slices.Sort(keys)
	return keys
}

func (n *member) healthy() bool { return n.running && n.do("PING").Text == "PONG" }

// guardActive reports whether the node's data-loss guard is active, because a replica has data that the node lacks.
func (n *member) guardActive() bool { return n.running && n.info()["master_behind_replica"] == "1" }

// follow makes n a replica of primary, as sentinel would. If primary is nil, it promotes n instead.
func (n *member) follow(primary *member) {
	target := "NO ONE"
	if primary != nil {
		target = spaced(primary.addr)
	}
	require.Contains(n.t, n.do(strings.Fields("REPLICAOF "+target)...).Text, "OK")
	require.Equal(n.t, "OK", n.do("CONFIG", "REWRITE").Text)
}

// promote makes n the primary of all running nodes and of sentinel.
func (f *fleet) promote(n *member) {
	f.primary = n
	n.follow(nil)
	for _, other := range f.running() {
		if other != n {
			other.follow(n)
		}
	}
}

func (f *fleet) running() []*member {
	return slices.DeleteFunc(slices.Clone(f.nodes), func(n *member) bool { return !n.running })
}

// upstream returns the node that n is configured to follow, or nil if n is a primary.
func (f *fleet) upstream(n *member) *member {
	info := n.info()
	if i := slices.IndexFunc(f.nodes, func(p *member) bool { return p.addr == info["master_host"]+":"+info["master_port"] }); i >= 0 {
		return f.nodes[i]
	}
	return nil
}

// serves reports whether n and all nodes upstream of it are able to serve a replica.
func (f *fleet) serves(n *member) bool {
	for range f.nodes {
		if !n.running || n.guardActive() {
			return false
		}
		if n = f.upstream(n); n == nil {
			return true
		}
	}
	return false // the nodes form a cycle
}

// inSync reports whether replica n has reached the replication offset of its primary p.
func inSync(n, p *member) bool {
	want, got := p.info(), n.info()
	return got["master_link_status"] == "up" && got["master_replid"] == want["master_replid"] && got["slave_repl_offset"] == want["master_repl_offset"]
}

// linked reports whether every replica that can sync has done so, and no AOF rewrite is pending.
func (f *fleet) linked() bool {
	return !slices.ContainsFunc(f.running(), func(n *member) bool {
		if p := f.upstream(n); p != nil && f.serves(p) && !inSync(n, p) {
			return true
		}
		info := n.info()
		return info["aof_rewrite_in_progress"] == "1" || info["aof_rewrite_scheduled"] == "1"
	})
}

// startSentinel starts sentinel with a new configuration. Unless fresh is set, the configuration lists the known
// replicas.
func (f *fleet) startSentinel(fresh bool) {
	conf := fmt.Sprintf("bind %s\nsentinel monitor %s %s 1\nsentinel down-after-milliseconds %[2]s 600000\nsentinel failover-timeout %[2]s 3000\n",
		strings.Replace(f.sentinel.addr, ":", "\nport ", 1), groupName, spaced(f.primary.addr))
	for _, n := range f.nodes {
		if n != f.primary && !fresh {
			conf += fmt.Sprintf("sentinel known-replica %s %s\n", groupName, spaced(n.addr))
		}
	}
	require.NoError(f.t, os.WriteFile(f.sentinel.args[1], []byte(conf), 0o600))
	f.sentinel.start(f.t)
	f.sentinel.Must("SENTINEL DEBUG info-period 250 publish-period 100 tilt-period 1000")
	f.shortTimeout = false
}

func (f *fleet) stopSentinel() {
	f.sentinel.kill()
	f.sentinel.Close()
	f.repaired = time.Now()
}

// settled reports whether sentinel has nothing left to do. Sentinel's timeout is short only while the primary fails,
// so that a loaded machine causes no failover.
func (f *fleet) settled() bool {
	named := f.sentinel.Ask("SENTINEL get-master-addr-by-name", groupName)
	for _, n := range f.nodes {
		if named == `["`+strings.Replace(n.addr, ":", `" "`, 1)+`"]` {
			f.primary = n
		}
	}
	failing := !f.primary.healthy() || f.upstream(f.primary) != nil
	busy := strings.Contains(f.sentinel.Ask("SENTINEL master", groupName), "failover_in_progress")
	if hurry := failing || busy && f.shortTimeout; hurry != f.shortTimeout {
		f.shortTimeout = hurry
		timeout := 10 * time.Minute
		if hurry { // sentinel skips a replica whose link was down for ten timeouts before the primary failed
			timeout = max(1500*time.Millisecond, time.Since(f.repaired)/8)
		}
		f.sentinel.Must("SENTINEL SET "+groupName+" down-after-milliseconds", fmt.Sprint(timeout.Milliseconds()))
	}
	if failing {
		return !slices.ContainsFunc(f.running(), f.promotable)
	}
	return !busy && f.linked() && !slices.ContainsFunc(f.running(), func(n *member) bool {
		return n != f.primary && (f.upstream(n) != f.primary || !n.healthy() || !inSync(n, f.primary))
	}) && f.primary.healthy()
}

// promotable reports whether sentinel could choose n as the new primary. Sentinel also considers nodes that already
// are primaries.
func (f *fleet) promotable(n *member) bool {
	return n != f.primary && n.info()["slave_priority"] != "0"
}

// await polls met until it is true for every fleet. On timeout it fails the test with a message that includes what.
func await(what string, met func(*fleet) bool, fleets ...*fleet) {
	for end := time.Now().Add(3 * time.Minute); len(fleets) > 0; <-time.After(25 * time.Millisecond) {
		if fleets = slices.DeleteFunc(fleets, met); len(fleets) > 0 && time.Now().After(end) {
			fleets[0].t.Fatalf("timeout: %s\n%s", what, fleets[0])
		}
	}
}

func (f *fleet) String() string {
	s := fmt.Sprintf("%s, whose primary is %s\n", f.nodes[0].args[0], f.primary.name)
	for _, n := range f.running() {
		s += fmt.Sprintf("%s at %s: %s %q\n", n.name, n.addr, n.keys(), n.do("INFO", "replication").Text)
	}
	return s
}
