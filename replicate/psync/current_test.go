package psync_test

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/persist/rdb"
	"github.com/residedb/reside/replicate/psync"
	"github.com/residedb/reside/store/resp"
)

// TestFollowsRecordedStreamOfCurrentRedis needs no server: the commands that it has propagated are in its AOF.
func TestFollowsRecordedStreamOfCurrentRedis(t *testing.T) {
	t.Parallel()
	for sample, answers := range map[string]map[string]string{
		"redis-8.10": {"HGET h1 name": "bob", "LINDEX e 0": "1", "LLEN d": "1"},
		"redis-8.12": {"ZSCORE z1 d": "inf", "STRLEN sparse": "75001", "GET blessed": "v"},
	} {
		stream, err := os.ReadFile("../../internal/test/exchange/testdata/" + sample + "/log.aof")
		require.NoError(t, err)
		n := serve(t, newFollower(t), resp.Options{})
		require.Error(t, followRecording(t, n.store, fullSyncReply("REDIS0017", "")+string(stream), nil))
		require.EqualValues(t, 100+len(stream), psync.StatusOf(n.store).Offset)
		for question, want := range answers {
			require.Equal(t, want, n.Must(question), question)
		}
	}
}

func currentRedis(t *testing.T) *oracle.Node {
	return oracle.NodeAt(t, oracle.StartOther(t, "redis-8.12", noSyncDelay...))
}

func TestPartialCopyOfCurrentRedis(t *testing.T) {
	t.Parallel()
	p := currentRedis(t)
	mustAll(p, "RPUSH in:l 1 2 3; ZADD in:z 1 a 2 b; SADDEX out:s EX 1000 MEMBERS 1 a")
	c := startCopy(t, p, psync.Options{Patterns: []string{"in:*"}})
	mustAll(p, "LMOVEM in:l out:l LEFT LEFT COUNT 2 BULK; ZMOVE in:z out:z MAX; SADDEX out:s EX 9000 MEMBERS 1 b")
	c.CatchUp(p)
	require.Equal(t, "3", c.Must("LINDEX in:l 0"))
	require.Equal(t, "1", c.Must("ZCARD in:z"))
	require.Equal(t, "1 full, 0 partial", syncs(p))

	p.Must("SADDEX in:s EX 1000 MEMBERS 1 a")
	err := <-c.ended
	require.ErrorIs(t, err, rdb.ErrUnsupported)
	require.ErrorContains(t, err, "a set with a member that has a TTL")
	require.ErrorContains(t, err, `"in:s"`)
}

// TestResumedCopyNeverHasPartOfOmittedSet checks a new link, which does not know the omitted sets. It needs a full sync
// for a missing set only if the primary can have TTLs on members.
func TestResumedCopyNeverHasPartOfOmittedSet(t *testing.T) {
	t.Parallel()
	for server, want := range map[string]int{"redis-8.8": 1, "redis-8.12": 2} {
		t.Run(server, func(t *testing.T) {
			p := oracle.NodeAt(t, oracle.StartOther(t, server, noSyncDelay...))
			omitted := p.Ask("SADDEX timed EX 1000 MEMBERS 1 a") == ":1"
			c := startCopy(t, p, psync.Options{Skip: true})
			c.stop()
			<-c.ended
			p.Must("SADD timed b")
			c.follow(t)
			require.Equal(t, omitted, c.Must("EXISTS timed") == "0")
			require.Equal(t, want, p.Number("sync_full"))
		})
	}
}
