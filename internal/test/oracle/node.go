package oracle

import (
	"net"
	"strconv"
	"strings"
	"testing"
	"time"
)

// Node is a server as tests of replication ask it. What goes wrong fails the test.
type Node struct {
	*Client
	Addr string
	t    testing.TB
}

// NodeAt connects to a server until the test ends.
func NodeAt(t testing.TB, addr string) *Node {
	t.Helper()
	c, err := Dial(addr, 2)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return &Node{c, addr, t}
}

// Ask is the reply to the words of a line, and more behind them, in the notation of scripts.
func (n *Node) Ask(line string, more ...string) string {
	n.t.Helper()
	return n.value(line, more).String()
}

func (n *Node) value(line string, more []string) Value {
	n.t.Helper()
	v, err := n.Do(append(strings.Fields(line), more...)...)
	if err != nil {
		n.t.Fatalf("%s: %v", line, err)
	}
	return v
}

// Must is the text of a reply that is no error.
func (n *Node) Must(line string, more ...string) string {
	n.t.Helper()
	v := n.value(line, more)
	if v.Kind == '-' {
		n.t.Fatalf("%s: %s", line, v)
	}
	return v.Text
}

// Info is a field of INFO, "" if there is none.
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

// Number is a field of INFO that is one.
func (n *Node) Number(name string) int {
	n.t.Helper()
	v, err := strconv.Atoi(n.Info(name))
	if err != nil {
		n.t.Fatalf("%s: %v", name, err)
	}
	return v
}

// Until waits until something is so.
func (n *Node) Until(what string, cond func() bool) {
	n.t.Helper()
	for end := time.Now().Add(2 * replyTimeout); !cond(); time.Sleep(5 * time.Millisecond) {
		if time.Now().After(end) {
			n.t.Fatalf("oracle: timed out waiting for condition: %s\n%s", what, n.Must("INFO replication"))
		}
	}
}

// Await waits until a field of INFO has a text in it.
func (n *Node) Await(name, text string) {
	n.t.Helper()
	n.Until(name+" has "+text, func() bool { return strings.Contains(n.Info(name), text) })
}

// Follow makes the server a replica.
func (n *Node) Follow(addr string) {
	n.t.Helper()
	host, port, _ := net.SplitHostPort(addr)
	n.Must("REPLICAOF", host, port)
}

// CatchUp waits until the server has all that another one has now, in the same history.
func (n *Node) CatchUp(with *Node) {
	n.t.Helper()
	offset := with.Number("master_repl_offset")
	n.Until("caught up", func() bool {
		return n.Info("master_replid") == with.Info("master_replid") && n.Info("master_link_status") == "up" && n.Number("slave_repl_offset") >= offset
	})
}
