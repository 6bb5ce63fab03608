package commands

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/internal/test/testenv"
)

// streamGen generates random commands of Redis 8.8 for the stream s, whose replies do not depend on the clock.
type streamGen struct {
	commandGen
	added, time int
}

// futureMs is the time in all entry IDs. It is so late that generated IDs are predictable, and never leave the window.
const futureMs = "99999999999999-"

func (g *streamGen) id() string { return futureMs + strconv.Itoa(g.added-g.IntN(min(g.added, 12)+1)) }

func (g *streamGen) one(words ...string) string { return pick(&g.commandGen, words) }

func (g *streamGen) next() string {
	group, consumer, refs := g.one("g", "h"), g.one("a", "b"), g.one("", "KEEPREF", "DELREF", "ACKED", "ACKED")
	ids := fmt.Sprint("IDS 3 ", g.id(), " ", g.id(), " ", g.id())
	trim := g.one("MAXLEN 3", "MAXLEN 8", "MAXLEN ~ 2", "MAXLEN ~ 2 LIMIT 5", "MINID "+g.id(), "MINID ~ "+g.id())
	switch n := g.IntN(40); {
	case n < 14:
		g.added++
		return fmt.Sprint("XADD s ", g.one("", "", "", trim+" "+refs), " ",
			g.one("", "IDMPAUTO p", fmt.Sprint("IDMP ", g.one("p", "q"), " ", g.IntN(20))), " * f ", g.IntN(20))
	case n < 20: // only released entries, and those that XCLAIM has backdated, are idle for this long
		return fmt.Sprint("XREADGROUP GROUP ", group, " ", consumer, " COUNT 3 ", g.one("", "CLAIM 9000000"), " STREAMS s >")
	case n < 23:
		g.time++
		return fmt.Sprint("XCLAIM s ", group, " ", consumer, " 0 ", g.id(), " TIME ", g.time*7919%10007)
	case n < 28:
		return fmt.Sprint("XNACK s ", group, " ", g.one("SILENT", "FAIL", "FATAL"), " ", ids, " ", g.one("", "", "FORCE", "RETRYCOUNT 4"))
	case n < 31:
		return fmt.Sprint("XACK s ", group, " ", g.id(), " ", g.id())
	case n < 34:
		return fmt.Sprint("XACKDEL s ", group, " ", refs, " ", ids)
	case n < 36:
		return fmt.Sprint("XDELEX s ", refs, " ", ids)
	case n < 38:
		return fmt.Sprint("XTRIM s ", trim, " ", refs)
	}
	return g.one("XCFGSET s IDMP-MAXSIZE "+g.one("2", "5"), "XGROUP DELCONSUMER s "+group+" "+consumer, "COPY s t REPLACE",
		"XAUTOCLAIM s "+group+" "+consumer+" 9000000 0 COUNT 2", "XREADGROUP GROUP "+group+" "+consumer+" STREAMS s 0")
}

var (
	claimedIdle = regexp.MustCompile(`"\] :\d+ (:\d+\])`)
	pendingIdle = regexp.MustCompile(`("[ab]") :\d+ `)
	windowInfo  = regexp.MustCompile(`"idmp-duration".*"iids-tracked" :\d+`)
)

// askTimeless sends line to n, and returns the reply without idle times.
func askTimeless(n *oracle.Node, line string) string {
	return pendingIdle.ReplaceAllString(claimedIdle.ReplaceAllString(n.Ask(line), `"] $1`), "$1 ")
}

// streamState describes the stream at key. It reads the order of released entries and the idempotent IDs from a copy.
func streamState(t *testing.T, n *oracle.Node, key string, scratch *oracle.Node) string {
	dump := n.Must("DUMP", key)
	if dump == "" {
		return ""
	}
	scratch.Must("RESTORE copy 0", dump, "REPLACE")
	state := []string{windowInfo.FindString(n.Ask("XINFO STREAM", key))}
	for _, line := range []string{"XRANGE %s - +", "XPENDING %s g - + 1000", "XPENDING %s h - + 1000"} {
		state = append(state, askTimeless(n, fmt.Sprintf(line, key)))
		require.Equal(t, state[len(state)-1], askTimeless(scratch, fmt.Sprintf(line, "copy")))
	}
	for i := range 20 {
		state = append(state, scratch.Ask(fmt.Sprint("XADD copy IDMP q ", i, " * f v")), scratch.Ask(fmt.Sprint("XADD copy IDMPAUTO p * f ", i)))
	}
	return strings.Join(append(state, askTimeless(scratch, "XREADGROUP GROUP g a CLAIM 9000000 STREAMS copy >")), "\n")
}

// TestRandomStreamCommandsMatchRedis8 sends the same commands to Reside and to Redis 8.8. It compares the replies, and
// the streams on both, on their replicas, and after DUMP and RESTORE in both directions.
func TestRandomStreamCommandsMatchRedis8(t *testing.T) {
	testenv.Sequential(t)
	testenv.Slow(t)
	start := func(name string) *oracle.Node {
		n := oracle.NodeAt(t, startByName(t, name))
		n.Must("CONFIG SET stream-node-max-entries 4 repl-diskless-sync-delay 0")
		return n
	}
	g := streamGen{commandGen: commandGen{Rand: rand.New(rand.NewPCG(testenv.Seed(t), 0))}}
	redis, reside, modern, scratchRedis, scratchReside := start("redis-8.8"), start("reside"), start("reside"), start("redis-8.8"), start("reside")
	modern.Must("CONFIG SET repl-replica-version 8.8")
	primaries := []*oracle.Node{redis, reside, modern}
	// Redis does not propagate all changes correctly, so its replicas are compared with each other.
	ofRedis, ownOfRedis, ownOfReside, ofModern := start("redis-8.8"), start("reside"), start("reside"), start("redis-8.8")
	primaryOf := map[*oracle.Node]*oracle.Node{ofRedis: redis, ownOfRedis: redis, ownOfReside: reside, ofModern: modern}
	send := func(line string) {
		want := askTimeless(redis, line)
		for _, n := range primaries[1:] {
			require.Equal(t, want, askTimeless(n, line), line)
		}
	}
	// Redis cannot load its own stream if that has an empty block, and a replica exits when it receives one.
	loadable := func(key string) bool {
		dump := redis.Must("DUMP", key)
		return dump == "" || scratchRedis.Ask("RESTORE copy 0", dump, "REPLACE") == "+OK"
	}
	following := false
	for round := range testenv.Long(40, testenv.Short(16, 8)) {
		g.added = 0
		for _, line := range []string{"DEL s", "XADD s " + futureMs + "0 f v", "XCFGSET s IDMP-MAXSIZE 9", "XGROUP CREATE s g 0", "XGROUP CREATE s h 0"} {
			send(line)
		}
		for range 100 {
			send(g.next())
		}
		if !following { // the first comparison is of a full sync
			if !loadable("s") || !loadable("t") {
				continue
			}
			for replica, primary := range primaryOf {
				replica.Follow(primary.Addr)
			}
			following = true
		}
		for replica, primary := range primaryOf {
			replica.CatchUp(primary)
		}
		for _, key := range []string{"s", "t"} {
			want := streamState(t, redis, key, scratchReside)
			for i, n := range []*oracle.Node{reside, ownOfReside} {
				require.Equal(t, want, streamState(t, n, key, scratchRedis), "round %d, key %s, node %d", round, key, i)
			}
			require.Equal(t, want, streamState(t, ofModern, key, scratchReside), "round %d", round)
			require.Equal(t, streamState(t, ofRedis, key, scratchReside), streamState(t, ownOfRedis, key, scratchRedis), "round %d", round)
		}
	}
	require.Equal(t, []int{2, 1, 1}, []int{redis.Number("sync_full"), reside.Number("sync_full"), modern.Number("sync_full")})
	require.Zero(t, ofModern.Number("unexpected_error_replies"))
}

// TestAutoIIDMatchesRedis checks that a retry on Reside is recognized after the first attempt went to Redis, for all
// sizes that the hash treats differently.
func TestAutoIIDMatchesRedis(t *testing.T) {
	testenv.Sequential(t)
	redis, reside := oracle.NodeAt(t, startByName(t, "redis-8.8")), oracle.NodeAt(t, startByName(t, "reside"))
	redis.Must("XADD s " + futureMs + "0 f v")
	redis.Must("XCFGSET s IDMP-MAXSIZE 10000")
	var values, ids []string
	for rnd := testenv.Rand(t, 0); len(values) < 1200; {
		values = append(values, strings.Repeat(fmt.Sprint(rnd.Uint64()), 1200)[:len(values)])
		ids = append(ids, redis.Must("XADD s IDMPAUTO p *", "", values[len(values)-1], "second", "pair"))
	}
	reside.Must("RESTORE s 0", redis.Must("DUMP s"))
	for i, v := range values {
		require.Equal(t, ids[i], reside.Must("XADD s IDMPAUTO p * second pair", "", v), "%d bytes", i)
	}
}

// TestReleasedEntriesOnOlderReplicas checks that servers without XNACK keep following, and can claim the released
// entries at once, whether those came in the snapshot or afterwards.
func TestReleasedEntriesOnOlderReplicas(t *testing.T) {
	for _, name := range []string{"redis-6.0", "redis-7.0", "valkey-9.1", "redis-8.6"} {
		t.Run(name, func(t *testing.T) {
			primary, replica := oracle.NodeAt(t, startByName(t, "reside")), oracle.NodeAt(t, startByName(t, name))
			primary.Must("CONFIG SET repl-diskless-sync-delay 0")
			primary.Must("XGROUP CREATE s g 0 MKSTREAM")
			var ids []string
			for i := range 2 {
				ids = append(ids, primary.Must("XADD s IDMP p", strconv.Itoa(i), "*", "f", "v"))
				primary.Must("XNACK s g FAIL FORCE IDS 1", ids[i])
				if i == 0 {
					replica.Follow(primary.Addr)
				}
				replica.CatchUp(primary)
			}
			primary.Must("COPY s t")
			replica.CatchUp(primary)
			require.Equal(t, 1, primary.Number("sync_full"))
			replica.Must("REPLICAOF NO ONE")
			for _, key := range []string{"s", "t"} {
				require.Equal(t, fmt.Sprintf("[%q %q]", ids[0], ids[1]), replica.Ask("XCLAIM "+key+" g c 9000000", ids[0], ids[1], "JUSTID"))
			}
		})
	}
}

// TestEmptyBlockIsNotWrittenBack checks that a block that Redis has emptied without removing it does not reach a
// payload, which Redis 8.8 would refuse.
func TestEmptyBlockIsNotWrittenBack(t *testing.T) {
	redis, reside := oracle.NodeAt(t, startByName(t, "redis-8.8")), oracle.NodeAt(t, startByName(t, "reside"))
	for _, line := range []string{"XADD s 1-1 f v", "XADD s 3-1 f v", "XDEL s 3-1", "XTRIM s MINID 2"} {
		redis.Must(line)
	}
	require.Contains(t, redis.Ask("XINFO STREAM s"), `"length" :0 "radix-tree-keys" :1`)
	reside.Must("RESTORE s 0", redis.Must("DUMP s"))
	redis.Must("RESTORE t 0", reside.Must("DUMP s"))
}

// TestLargeStreamStateSurvivesFullSync sends a stream whose released entries and idempotent IDs span many chunks.
func TestLargeStreamStateSurvivesFullSync(t *testing.T) {
	primary, replica := oracle.NodeAt(t, startByName(t, "reside")), oracle.NodeAt(t, startByName(t, "reside"))
	primary.Must("CONFIG SET repl-diskless-sync-delay 0")
	primary.Must("XADD s " + futureMs + "0 f v")
	primary.Must("XGROUP CREATE s g 0")
	primary.Must("EVAL", `for i = 1, 20000 do
		local id = redis.call('XADD', KEYS[1], 'IDMP', i % 1000, i, '*', 'f', 'v')
		redis.call('XNACK', KEYS[1], 'g', 'FAIL', 'FORCE', 'IDS', 1, id)
	end`, "1", "s")
	replica.Follow(primary.Addr)
	replica.CatchUp(primary)
	require.Equal(t, primary.Must("DUMP s"), replica.Must("DUMP s"))
	require.Contains(t, replica.Ask("XINFO STREAM s"), `"pids-tracked" :1000 "iids-tracked" :20000`)
}
