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

// groupClient is one client of a company, which may wait for the others.
type groupClient struct {
	*peer
	id       string
	received []string
	waited   bool // when he was listened to before
	waits    bool // for the reply to its last line
	begins   bool // his last line is MULTI
	queuing  bool // between MULTI and EXEC
}

// clientGroup are some clients of one server, and one who looks on.
type clientGroup struct {
	t       testing.TB
	clients []*groupClient
	admin   *peer
	served  bool // somebody who waited was, when they were listened to last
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

// arrived reports whether the guest has got something, without waiting for it.
func (g *groupClient) arrived() bool {
	require.NoError(g.t, g.SetReadDeadline(time.Now().Add(200*time.Microsecond)))
	_, err := g.r.Peek(1)
	require.NoError(g.t, g.SetReadDeadline(time.Now().Add(testTimeout)))
	if err != nil {
		require.ErrorIs(g.t, err, os.ErrDeadlineExceeded)
	}
	return !errors.Is(err, os.ErrDeadlineExceeded)
}

// send has a guest send a line, in which $1 is the ID of guest 1, and returns what everybody
// hears of it. What has expired by then is looked for, so that it goes.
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

// await hears a guest until he has his reply, or waits for others.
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

// waiting reports whether somebody waits. If that is for a list that expires in a transaction,
// redis-server 7.0.15 crashes.
func (co *clientGroup) waiting() bool {
	return slices.ContainsFunc(co.clients, func(g *groupClient) bool { return g.waits })
}

// awaitAll awaits everybody, who may have waited for each other.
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

// collect returns what each guest has heard since it was asked before.
func (co *clientGroup) collect() (heard []string) {
	co.awaitAll()
	co.served = slices.ContainsFunc(co.clients, func(g *groupClient) bool { return g.waited && !g.waits })
	for i, g := range co.clients {
		if !g.waits && !g.queuing {
			g.send("PING\r\n")
			for g.receive() != "+PONG" {
			}
		}
		if g.waited { // Redis broadcasts behind the reply to who has waited, Reside at once
			slices.Sort(g.received)
		}
		if co.served { // Redis does not always tell that a list was changed by who is served
			g.received = slices.DeleteFunc(g.received, func(v string) bool { return strings.HasPrefix(v, `>["invalidate" ["l`) })
		}
		// A key may expire before its change is broadcast, or after.
		heard = append(heard, fmt.Sprint(i, " ", slices.Compact(g.received), g.waits))
		g.received, g.waited = nil, g.waits
	}
	return heard
}

// tableKeys are strings and lists.
var tableKeys = []string{"s1", "s2", "l1", "l2"}

// sendAsAdmin has the host send a line, and returns what the guests hear then.
func (co *clientGroup) sendAsAdmin(line string) []string {
	co.admin.ask(line)
	return co.collect()
}

// infoCounters are those of INFO that tell what the guests have done.
func (co *clientGroup) infoCounters() (list []string) {
	for line := range strings.SplitSeq(co.admin.ask("INFO everything"), `\r\n`) {
		name, value, _ := strings.Cut(line, ":")
		switch {
		case name == "cmdstat_client|list" || name == "cmdstat_info":
		case strings.HasPrefix(name, "cmdstat_b"): // 7.0 takes a timeout for a failure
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
