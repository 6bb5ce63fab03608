package server

import (
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// groupClient is a client in a clientGroup. It may block until another client acts.
type groupClient struct {
	*peer
	id       string
	received []string
	waited   bool // value of waits at the previous collect
	waits    bool // the last command has no reply yet
	begins   bool // the last command is MULTI
	queuing  bool // between MULTI and EXEC
}

// clientGroup is a set of clients of one server, with an admin connection that observes them.
type clientGroup struct {
	t       testing.TB
	clients []*groupClient
	admin   *peer
	served  bool // the last collect found that a waiting client had been served
}

func newClientGroup(t testing.TB, addr string, n int) *clientGroup {
	co := &clientGroup{t: t, admin: dial(t, addr)}
	co.admin.do("FLUSHALL", "+OK\r\n")
	for i := range n {
		g := &groupClient{peer: dial3(t, addr, "")}
		g.id = strings.TrimPrefix(g.ask("CLIENT ID"), ":")
		g.do(fmt.Sprint("CLIENT SETNAME guest", i), "+OK\r\n")
		co.clients = append(co.clients, g)
	}
	co.admin.do("CONFIG RESETSTAT", "+OK\r\n")
	return co
}

func (co *clientGroup) close() {
	for _, g := range co.clients {
		_ = g.Close()
	}
	_ = co.admin.Close()
}

// arrived reports whether the client has unread input. It does not block.
func (g *groupClient) arrived() bool {
	require.NoError(g.t, g.SetReadDeadline(time.Now().Add(200*time.Microsecond)))
	_, err := g.r.Peek(1)
	require.NoError(g.t, g.SetReadDeadline(time.Now().Add(testTimeout)))
	if err != nil {
		require.ErrorIs(g.t, err, os.ErrDeadlineExceeded)
	}
	return !errors.Is(err, os.ErrDeadlineExceeded)
}

// send sends line from client i and returns what every client received as a result. In line, $1 is replaced by the
// ID of client 1, and so on. send also looks up every key, so that expired keys are deleted.
func (co *clientGroup) send(i int, line string) (heard []string) {
	g := co.clients[i]
	for j, other := range co.clients {
		line = strings.ReplaceAll(line, fmt.Sprint("$", j), other.id)
	}
	g.send(line + "\r\n")
	g.waits, g.begins = true, line == "MULTI"
	co.await(i)
	co.awaitAll()
	co.admin.ask("EXISTS " + strings.Join(tableKeys, " "))
	return co.collect()
}

// await reads from client i until it has received its reply or is blocked.
func (co *clientGroup) await(i int) {
	g, blocked := co.clients[i], regexp.MustCompile(fmt.Sprintf(` name=guest%d .* flags=\w*b`, i))
	for g.waits {
		if g.arrived() {
			if v := g.receive(); v[0] != '>' {
				g.waits, g.queuing = false, v == "+QUEUED" || g.begins && v == "+OK"
			}
		} else if blocked.MatchString(strings.ReplaceAll(co.admin.ask("CLIENT LIST"), `\n`, "\n")) {
			return
		}
	}
}

// waiting reports whether any client is blocked. redis-server 7.0.15 crashes if a client is blocked on a list that
// expires in a transaction.
func (co *clientGroup) waiting() bool {
	return slices.ContainsFunc(co.clients, func(g *groupClient) bool { return g.waits })
}

// awaitAll calls await twice for each client, because one client may unblock another.
func (co *clientGroup) awaitAll() {
	for i := range 2 * len(co.clients) {
		co.await(i % len(co.clients))
	}
}

func (g *groupClient) receive() string {
	v := g.read()
	g.received = append(g.received, v)
	return v
}

// collect returns what each client has received since the previous call.
func (co *clientGroup) collect() (heard []string) {
	co.awaitAll()
	co.served = slices.ContainsFunc(co.clients, func(g *groupClient) bool { return g.waited && !g.waits })
	for i, g := range co.clients {
		if !g.waits && !g.queuing {
			g.send("PING\r\n")
			for g.receive() != "+PONG" {
			}
		}
		if g.waited { // Redis broadcasts to a blocked client after its reply, Reside immediately
			slices.Sort(g.received)
		}
		if co.served { // Redis does not always invalidate a list that an unblocked client changed
			g.received = slices.DeleteFunc(g.received, func(v string) bool { return strings.HasPrefix(v, `>["invalidate" ["l`) })
		}
		// A key may expire before its change is broadcast, or after.
		heard = append(heard, fmt.Sprint(i, " ", slices.Compact(g.received), g.waits))
		g.received, g.waited = nil, g.waits
	}
	return heard
}

// tableKeys are the string and list keys that the clients use.
var tableKeys = []string{"s1", "s2", "l1", "l2"}

// sendAsAdmin sends line on the admin connection and returns what the clients received as a result.
func (co *clientGroup) sendAsAdmin(line string) []string {
	co.admin.ask(line)
	return co.collect()
}

// infoCounters returns the INFO fields that count the clients' activity.
func (co *clientGroup) infoCounters() (list []string) {
	for line := range strings.SplitSeq(co.admin.ask("INFO everything"), `\r\n`) {
		name, value, _ := strings.Cut(line, ":")
		switch {
		case name == "cmdstat_client|list" || name == "cmdstat_info":
		case strings.HasPrefix(name, "cmdstat_b"): // Redis 7.0 counts a timeout as a failed call
			list = append(list, name+strings.TrimRight(callsIn.ReplaceAllString(value, ""), "0123456789"))
		case strings.HasPrefix(name, "cmdstat_"):
			list = append(list, name+callsIn.ReplaceAllString(value, ""))
		case strings.HasPrefix(name, "errorstat_") || slices.Contains(countedInInfo, name):
			list = append(list, line)
		}
	}
	slices.Sort(list)
	return list
}

var (
	harmless      = regexp.MustCompile("^(GET |MGET|EXISTS|LRANGE|LLEN|STRLEN|TYPE|CLIENT [^U]|CLIENT UNPAUSE|UNWATCH)")
	callsIn       = regexp.MustCompile(`usec=.*usec_per_call=[^,]*`)
	countedInInfo = strings.Fields("connected_clients blocked_clients tracking_clients expired_keys evicted_keys keyspace_hits keyspace_misses " +
		"tracking_total_keys tracking_total_items tracking_total_prefixes total_error_replies lazyfreed_objects")
)
