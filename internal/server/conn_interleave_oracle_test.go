package server

import (
	commandline "flag"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/internal/test/testenv"
)

var (
	companyRounds = commandline.Int("company.rounds", 8, "rounds of TestInterleavedClientsMatchRedis")
)

// commandGenerator generates random commands for the clients of a clientGroup.
type commandGenerator struct{ *rand.Rand }

func (r commandGenerator) pick(list ...string) string { return list[r.IntN(len(list))] }

// lines returns a client's next commands: a single command, or a transaction during which a key expires. queuing
// reports whether the client is inside MULTI.
func (r commandGenerator) lines(queuing bool) []string {
	reads := []string{"GET {s}", "MGET s1 s2", "EXISTS {s} {l}", "LRANGE {l} 0 -1", "LLEN {l}", "STRLEN {s}", "TYPE {l}"}
	writes := []string{"SET {s} v", "SET {s} 7", "INCR {s}", "APPEND {s} x", "DEL {s} {l}", "RPUSH {l} a", "LPUSH {l} b c", "LPOP {l}", "EXPIRE {s} 1000",
		"PERSIST {s}", "MSET s1 1 s2 2", "RENAME s1 s2", "LMOVE l1 l2 LEFT RIGHT", "GETDEL {s}", "SET {s} v NX", "FLUSHDB"}
	waits := []string{"BLPOP l1 l2 0", "BRPOP {l} 0", "BLMOVE l1 l2 LEFT LEFT 0", "BLMPOP 0 1 {l} LEFT COUNT 2"}
	clients := []string{"CLIENT TRACKING ON", "CLIENT TRACKING ON", "CLIENT TRACKING ON BCAST", "CLIENT TRACKING ON BCAST PREFIX s", "CLIENT TRACKING ON OPTIN",
		"CLIENT CACHING YES", "CLIENT TRACKING OFF", "CLIENT PAUSE 100000 WRITE", "CLIENT UNPAUSE", "CLIENT UNPAUSE", "CLIENT UNBLOCK $0", "CLIENT UNBLOCK $1 ERROR"}
	kinds := [][]string{reads, reads, reads, writes, writes, writes, waits, clients, {"MULTI", "WATCH {s}", "UNWATCH"}}
	if queuing {
		kinds = [][]string{reads, writes, waits, {"EXEC", "EXEC", "DISCARD"}}
	}
	text := r.pick(kinds[r.IntN(len(kinds))]...)
	if !queuing && r.IntN(25) == 0 {
		text = r.pick("MULTI\nSET {s} v PX 5\nDEBUG SLEEP 0.01\nGET {s}\nDEL {s}\nEXEC", "MULTI\nRPUSH {l} a\nPEXPIRE {l} 5\nDEBUG SLEEP 0.01\nLLEN {l}\nDEL {l}\nEXEC")
	}
	return strings.Split(strings.NewReplacer("{s}", r.pick("s1", "s2"), "{l}", r.pick("l1", "l2")).Replace(text), "\n")
}

// TestInterleavedClientsMatchRedis interleaves random commands of several clients, including blocking commands,
// pauses and tracking. It checks that each client receives the same replies and pushes as from Redis, in the same
// order.
func TestInterleavedClientsMatchRedis(t *testing.T) {
	testenv.Slow(t)
	seed := testenv.Seed(t)
	oracle, r := oracle.StartRedis(t), commandGenerator{rand.New(rand.NewPCG(seed, 0))}
	_, subject := start(t, Options{Debug: true})
	for range *companyRounds {
		compareGroups(t, r, newClientGroup(t, oracle, 3), newClientGroup(t, subject, 3))
	}
}

func compareGroups(t *testing.T, r commandGenerator, oracle, subject *clientGroup) {
	defer oracle.close()
	defer subject.close()
	var log []string
	defer func() {
		if t.Failed() {
			t.Log(strings.Join(log, "\n"))
		}
	}()
	same := func(line string, on func(*clientGroup) []string) {
		log = append(log, line)
		want := on(oracle)
		require.Equal(t, want, on(subject))
		log = append(log, want...)
	}
	paused, late := false, false // late: a write is paused; several would resume in any order
	for range 40 {
		i := r.IntN(len(oracle.clients))
		for _, line := range r.lines(oracle.clients[i].queuing) {
			if oracle.clients[i].waits || late && !harmless.MatchString(line) || strings.HasPrefix(line, "PEXPIRE") && oracle.waiting() {
				continue
			}
			same(fmt.Sprint("guest ", i, ": ", line), func(co *clientGroup) []string { return co.send(i, line) })
			paused = (paused || strings.HasPrefix(line, "CLIENT PAUSE")) && line != "CLIENT UNPAUSE"
			late = paused && (late || oracle.clients[i].waits)
			if oracle.served && !paused { // Redis's tracking state for the list is unreliable now
				same("flush", func(co *clientGroup) []string { return co.sendAsAdmin("FLUSHDB") })
			}
		}
	}
	same("unpause", func(co *clientGroup) []string { return co.sendAsAdmin("CLIENT UNPAUSE") })
	for i := range oracle.clients {
		same(fmt.Sprint("unblock ", i), func(co *clientGroup) []string { return co.sendAsAdmin("CLIENT UNBLOCK " + co.clients[i].id) })
	}
	same("numbers", (*clientGroup).infoCounters)
}
