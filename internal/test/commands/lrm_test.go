package commands

import (
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/oracle"
)

// TestLRMRefreshesKeysAsRedis checks which commands reset the idle time of a key under allkeys-lrm. Each runs alone,
// where it may take a fast path, and in a transaction.
func TestLRMRefreshesKeysAsRedis(t *testing.T) {
	redis, ours := oracle.NodeAt(t, oracle.StartOther(t, "redis-8.8")), oracle.NodeAt(t, newSubject(t).addr)
	refreshed := func(n *oracle.Node, lines string) (keys []string) {
		for _, line := range []string{"CONFIG SET maxmemory-policy allkeys-lru", "FLUSHALL", "SET s 12345", "HSET h f v", "SADD set a", "RPUSH l a b"} {
			n.Must(line)
		}
		all := []string{"s", "h", "set", "l"}
		for _, k := range all {
			n.Must("RESTORE "+k+" 0", n.Must("DUMP "+k), "REPLACE", "IDLETIME", "100000")
		}
		n.Must("CONFIG SET maxmemory-policy allkeys-lrm")
		for line := range strings.SplitSeq(lines, ";") {
			n.Must(line)
		}
		for _, k := range all {
			if idle, err := strconv.Atoi(n.Must("OBJECT IDLETIME " + k)); err == nil && idle < 50000 {
				keys = append(keys, k)
			}
		}
		return keys
	}
	for _, line := range []string{
		"GET s", "MGET s h", "STRLEN s", "TOUCH s h", "HGET h f", "HGETALL h", "SISMEMBER set a", "LRANGE l 0 -1", "GETEX s",
		"SET s v NX", "SET s v IFEQ x", "SADD set a", "SREM set b", "HDEL h g", "HSETNX h f w", "INCREX s UBOUND 0",
		"SET s v", "SET s v XX", "MSET s v", "INCR s", "APPEND s x", "HSET h f v", "SADD set b", "LPOP l", "EXPIRE h 1000",
		"GETEX s EX 1000", "RENAME h s", "SUNIONSTORE l set", "COPY s h REPLACE",
	} {
		for _, lines := range []string{line, "MULTI;" + line + ";EXEC"} {
			require.Equal(t, refreshed(redis, lines), refreshed(ours, lines), lines)
		}
	}
}
