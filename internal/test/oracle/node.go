package oracle

import (
	"net"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"
)

// Node is a connection to a server, with helpers for replication tests. Its methods fail the test on error.
// Unlike those of its Client, they are safe for concurrent use.
type Node struct {
	*Client
	Addr string
	t    testing.TB
	mu   sync.Mutex // held from a command until its reply
}

// NodeAt connects to the server at addr. The connection is closed when the test ends.
func NodeAt(t testing.TB, addr string) *Node {
	t.Helper()
	c, err := Dial(addr, 2)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return &Node{Client: c, Addr: addr, t: t}
}

// Ask sends a command and returns the reply, formatted as in this package's test scripts. The command consists of
// the space-separated words in line, followed by extraArgs.
func (n *Node) Ask(line string, extraArgs ...string) string {
	n.t.Helper()
	return n.value(line, extraArgs).String()
}

func (n *Node) value(line string, more []string) Value {
	n.t.Helper()
	n.mu.Lock()
	defer n.mu.Unlock()
	v, err := n.Do(append(strings.Fields(line), more...)...)
	if err != nil {
		n.t.Fatalf("%s: %v", line, err)
	}
	return v
}

// Must sends the space-separated command in line, followed by extraArgs, and returns the text of the reply. An
// error reply fails the test.
func (n *Node) Must(line string, extraArgs ...string) string {
	n.t.Helper()
	v := n.value(line, extraArgs)
	if v.Kind == '-' {
		n.t.Fatalf("%s: %s", line, v)
	}
	return v.Text
}

// Info returns the named INFO field, or "" if it is missing.
func (n *Node) Info(name string) string {
	n.t.Helper()
	section := "replication"
	if strings.HasPrefix(name, "sync_") || strings.HasPrefix(name, "mem_") || strings.HasSuffix(name, "_replies") {
		section = "default"
	}
	_, rest, _ := strings.Cut(n.Must("INFO", section), "\n"+name+":")
	value, _, _ := strings.Cut(rest, "\r")
	return value
}

// Number returns the named INFO field as an integer.
func (n *Node) Number(name string) int {
	n.t.Helper()
	v, err := strconv.Atoi(n.Info(name))
	if err != nil {
		n.t.Fatalf("%s: %v", name, err)
	}
	return v
}

// Until polls cond until it returns true. On timeout it fails the test with a message that includes description.
func (n *Node) Until(description string, cond func() bool) {
	n.t.Helper()
	start := time.Now()
	for !cond() {
		elapsed := time.Since(start)
		if elapsed > replyTimeout {
			n.t.Fatalf("oracle: timed out waiting for condition: %s\n%s", description, n.Must("INFO replication"))
		}
		// Each poll sends commands, and many conditions take a second, the period of Redis's replication cron.
		time.Sleep(min(5*time.Millisecond+elapsed/4, 50*time.Millisecond))
	}
}

// Await waits until the named INFO field contains text.
func (n *Node) Await(name, text string) {
	n.t.Helper()
	n.Until(name+" has "+text, func() bool { return strings.Contains(n.Info(name), text) })
}

// Follow makes the server a replica of addr.
func (n *Node) Follow(addr string) {
	n.t.Helper()
	host, port, _ := net.SplitHostPort(addr)
	n.Must("REPLICAOF", host, port)
}

// CatchUp waits until n has the same replication ID as primary and has reached primary's current offset.
func (n *Node) CatchUp(primary *Node) {
	n.t.Helper()
	offset := primary.Number("master_repl_offset")
	n.Until("caught up", func() bool {
		return n.Info("master_replid") == primary.Info("master_replid") && n.Info("master_link_status") == "up" && n.Number("slave_repl_offset") >= offset
	})
}
