package server

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/arg"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/persist/durable"
	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/persist"
)

// dataCommand is a call of a data command, taken from a test script, with its keys.
type dataCommand struct {
	words []string
	keys  []engine.Key
}

// dataCommands returns the valid calls of each data command in the test scripts, by command name, shortest first.
func dataCommands(t *testing.T, table *command.Table) map[string][]dataCommand {
	lines := map[string][]dataCommand{}
	for _, line := range scriptLines(t) {
		n, words := findCommand(table, line)
		if n == nil {
			continue
		}
		w := new(arg.Walker)
		if call, keyed := n.NewCall().(command.Keyed); keyed && call.Decode(w, words, 0) == nil {
			lines[n.Meta().Name] = append(lines[n.Meta().Name], dataCommand{line, w.Keys})
		}
	}
	size := func(l dataCommand) int { return len(strings.Join(l.words, " ")) }
	for _, n := range table.All() {
		if _, keyed := n.NewCall().(command.Keyed); keyed && n.Subs == nil {
			of := lines[n.Meta().Name]
			require.NotEmpty(t, of, n.Meta().Name)
			slices.SortStableFunc(of, func(a, b dataCommand) int { return cmp.Compare(size(a), size(b)) })
		}
	}
	return lines
}

// TestEveryCommandOnAClosedStore checks that every data command in the test scripts returns an error after the
// store is closed.
func TestEveryCommandOnAClosedStore(t *testing.T) {
	testenv.Sequential(t)
	const closed = "-ERR reside: the store is closed\r\n"
	s, addr := startDurable(t, durable.Options{})
	c := dial(t, addr)
	c.do("SET k v", "+OK\r\n")
	s.eng.Close()
	require.NoError(t, s.persist.Close())

	for _, lines := range dataCommands(t, s.table) {
		for _, l := range lines {
			c.send(wireCommand(l.words...))
			c.want(closed)
		}
	}

	for _, line := range append([]string{"SHUTDOWN SAVE"}, storeWideCommands...) {
		c.send(line + "\r\n")
		reply, err := c.r.ReadString('\n')
		require.NoError(t, err, line)
		require.True(t, strings.HasPrefix(reply, "-"), "%s: %q", line, reply)
	}
	c.do("MULTI\r\nSET k w\r\nEXEC", "+OK\r\n"+closed+"-EXECABORT Transaction discarded because of previous errors.\r\n")
	c.do("MULTI\r\nGET k\r\nEXEC", "+OK\r\n"+closed+"-EXECABORT Transaction discarded because of previous errors.\r\n")
	c.do("PING", closed)
	c.do("ECHO a", "$1\r\na\r\n")
}

const closedError = "-ERR reside: the store is closed"

// storeWideCommands are commands that apply to the whole store or wait for other clients. SHUTDOWN is omitted
// because it stops the server.
var storeWideCommands = []string{
	"SAVE", "BGSAVE", "BGREWRITEAOF", "DEBUG RELOAD", "DEBUG LOADAOF", "DEBUG POPULATE 3", "CONFIG SET appendonly yes",
	"WATCH k", "INFO persistence", "WAIT 1 0",
}

// sendUntilClosed sends lines repeatedly until the store is closed. After each command it sets the key name to a
// counter. It returns the reply that GET must give for that key after the store is reopened.
func (p *peer) sendUntilClosed(name string, lines []dataCommand) (last string) {
	last = "nil"
	for n := 0; ; n++ {
		p.send("SELECT 0\r\n" + wireCommand(lines[n%len(lines)].words...) + "SELECT 15\r\n" + wireCommand("SET", name, strconv.Itoa(n)))
		p.want("+OK\r\n")
		if did := p.read(); name == "flushall" && did == "+OK" {
			last = "nil"
		}
		p.want("+OK\r\n")
		if set := p.read(); set != "+OK" {
			assert.Equal(p.t, closedError, set, name)
			return last
		}
		last = strconv.Quote(strconv.Itoa(n))
	}
}

// TestEveryCommandWhileTheStoreCloses checks that every command gets a reply, and that the reopened store has every
// acknowledged write and no rejected write.
func TestEveryCommandWhileTheStoreCloses(t *testing.T) {
	all := dataCommands(t, newTable())
	flush := map[string][]dataCommand{"flushall": all["flushall"]} // it would delete the other clients' counters
	delete(all, "flushall")
	for _, policy := range []durable.Policy{durable.EverySecond, durable.Always} {
		closeUnderLoad(t, policy, all, storeWideCommands)
		closeUnderLoad(t, policy, flush, nil)
	}
}

// closeUnderLoad closes a store while one client for each command in onData and others sends that command. It then
// reopens the store and checks the clients' counters.
func closeUnderLoad(t *testing.T, policy durable.Policy, onData map[string][]dataCommand, others []string) {
	o := durable.Options{Snapshots: new(persist.MemorySnapshots), Log: new(persist.MemoryLog), Policy: policy}
	s, addr := startDurable(t, o)
	var closed atomic.Bool
	var mu sync.Mutex
	var calls sync.WaitGroup
	want := map[string]string{}
	for name, lines := range onData {
		p := dial(t, addr)
		calls.Go(func() {
			last := p.sendUntilClosed(name, lines[:min(len(lines), 5)])
			mu.Lock()
			defer mu.Unlock()
			want[name] = last
		})
	}
	for _, line := range others {
		p := dial(t, addr)
		calls.Go(func() {
			for late := false; !late; {
				late = closed.Load()
				if reply := p.ask(line); late {
					assert.Equal(t, "-", reply[:1], "%s: %s", line, reply)
				}
			}
		})
	}
	<-time.After(50 * time.Millisecond)
	s.eng.Close()
	require.NoError(t, s.persist.Close())
	closed.Store(true)
	calls.Wait()

	e := engine.New(engine.Options{})
	defer e.Close()
	k, err := durable.Open(t.Context(), e, o)
	require.NoError(t, err)
	_, addr = startOn(t, e, k, Options{})
	p := dial(t, addr)
	p.do("SELECT 15", "+OK\r\n")
	for name, last := range want {
		require.Equal(t, last, p.ask("GET "+name), name)
	}
	require.NoError(t, k.Close())
}
