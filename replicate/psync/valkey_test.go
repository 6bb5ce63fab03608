package psync_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/hashslot"
	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store/resp"
)

func startOther(t *testing.T, name string) *oracle.Node {
	return oracle.NodeAt(t, oracle.StartOther(t, name, noSyncDelay...))
}

// TestCommandsOfNewerServers checks that a replica and a partial replica apply the commands of Redis 8 and Valkey
// without another sync.
func TestCommandsOfNewerServers(t *testing.T) {
	t.Parallel()
	const (
		conditional = "SET in:a 1; SET in:a 2 IFEQ 1; SET in:a 3 IFEQ 2 GET EX 1000; SET in:a 4 KEEPTTL IFEQ 3 GET;"
		several     = "DELIFEQ in:a 4; MSETEX 2 in:a 1 out:b 2; MSETEX 2 out:b 3 in:a 4 XX EX 1000; MSETEX 1 in:a 5 KEEPTTL; MSETEX 1 out:c 1 NX;"
		fields      = "HSETEX in:h FNX EX 1000 FIELDS 2 f 1 g 2; HSETEX in:h FXX KEEPTTL FIELDS 1 f 3; HEXPIRE in:h 2000 GT FIELDS 1 f;" +
			"HGETEX in:h PERSIST FIELDS 1 g; HGETEX in:h EX 3000 FIELDS 1 g; HINCRBY in:h f 1; HINCRBYFLOAT in:h n 1.5; HGETDEL in:h FIELDS 1 n;"
		valkeyFields = "HSETEX in:h XX FIELDS 1 x 1; HSETEX in:late NX PXAT 999999999999999999 FIELDS 1 f 1; DEL in:late;"
	)
	for name, lines := range map[string]string{
		"redis-8.0": fields, "redis-8.6": conditional + fields, "redis-8.8": conditional + fields,
		"valkey-8.1": conditional, "valkey-9.1": conditional + several + fields + valkeyFields,
	} {
		t.Run(name, func(t *testing.T) {
			if name != "valkey-9.1" && testenv.Race(true, false) {
				testenv.SkipShort(t, "has only commands that Valkey 9.1 also gets")
			}
			t.Parallel()
			p := startOther(t, name)
			r := replicaOf(t, p)
			part, _ := partOf(t.Context(), t, newFollower(t), p)
			for line := range strings.SplitSeq(lines+"PING", ";") {
				p.Must(line)
				requireSame(t, p, r.Node)
				requirePart(t, p, part, line)
			}
			if name != "valkey-8.1" {
				const times = "HPEXPIRETIME in:h FIELDS 2 f g"
				require.Equal(t, p.Ask(times), r.Ask(times))
			}
			require.Equal(t, "2 full, 0 partial", syncs(p))
		})
	}
}

func TestFirstSyncFromValkeyWithFieldTTL(t *testing.T) {
	t.Parallel()
	const time = "HPEXPIRETIME in:h FIELDS 1 f"
	p := startOther(t, "valkey-9.1")
	p.Must("HSETEX in:h EX 1000 FIELDS 1 f v")
	require.Equal(t, p.Ask(time), replicaOf(t, p).Ask(time))
	require.Equal(t, 1, p.Number("sync_full"))

	part, _ := partOf(t.Context(), t, newFollower(t), p)
	require.Equal(t, p.Ask(time), part.Ask(time))
	p.Must("SET in:k 1")
	p.Await("sync_partial_ok", "1") // it has reconnected without announcing a version
	requirePart(t, p, part, "")
	require.Equal(t, 3, p.Number("sync_full"))
}

func TestSnapshotDuringSlotImport(t *testing.T) {
	t.Parallel()
	n := serve(t, newFollower(t), resp.Options{})
	require.Error(t, followRecording(t, n.store, fullSyncReply("VALKEY080", "\xf3\x03job\x01\x05\x09"+"\x00\x01k\x011"), nil))
	require.Equal(t, "1", n.Must("GET k"))
}

func TestFollowsAClusterThatIsResharded(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for _, name := range []string{"redis-8.6", "redis-8.8", "valkey-8.1", "valkey-9.1"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := oracle.StartCluster(t, name, 2, 1, noSyncDelay...)
			from, to := oracle.NodeAt(t, c.Addrs[0]), oracle.NodeAt(t, c.Addrs[1])
			source, target := replicaOf(t, from), replicaOf(t, to)
			part, _ := partOf(t.Context(), t, newFollower(t), from) // CLUSTER SETSLOT must not wait for this replica
			before := syncs(from) + syncs(to)
			check := func(sourceKeys, targetKeys string) {
				t.Helper()
				from.Until("the keys have left", func() bool { return from.Must("DBSIZE") == sourceKeys })
				source.CatchUp(from)
				part.CatchUp(from)
				target.CatchUp(to)
				require.Equal(t, []string{sourceKeys, sourceKeys, targetKeys}, []string{source.Must("DBSIZE"), part.Must("DBSIZE"), target.Must("DBSIZE")})
				require.Equal(t, before, syncs(from)+syncs(to))
			}
			slot := func(tag string) int { return hashslot.KeySlot([]byte(tag)) }
			mustAll(from, "SET in:{b} 1; RPUSH in:{c} 1 2; HSET in:{c}h f v; SET in:{f} 1 EX 1000; SET in:{g} 1")

			mover := c.From(0)
			mover.BeginMove(slot("b"), 1)
			mover.MoveKey("in:{b}")
			mover.MoveSlot(slot("b"), 1)
			check("4", "1")
			if name == "valkey-8.1" {
				return
			}
			if strings.HasPrefix(name, "redis") { // the source sends TRIMSLOTS
				to.Must(fmt.Sprintf("CLUSTER MIGRATION IMPORT %d %[1]d", slot("c")))
				check("2", "3")
				return
			}
			from.Must(fmt.Sprintf("CLUSTER MIGRATESLOTS SLOTSRANGE %d %[1]d NODE %s", slot("c"), to.Must("CLUSTER MYID")))
			check("2", "3")
			require.Equal(t, to.Ask("LRANGE in:{c} 0 -1"), target.Ask("LRANGE in:{c} 0 -1"))
			from.Must(fmt.Sprint("CLUSTER FLUSHSLOT ", slot("f")))
			check("1", "3")
		})
	}
}
