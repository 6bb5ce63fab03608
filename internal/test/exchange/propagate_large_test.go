package exchange

import (
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/repl/propagate"
	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/internal/test/testenv"
)

// maxArgs is the number of arguments at which package propagate splits a command.
const maxArgs = 64 << 10

// TestLargeKeys checks that keys that need several commands are replicated correctly, both when they are created
// and when they are copied.
func TestLargeKeys(t *testing.T) {
	testenv.SkipShort(t, "has very large inputs")
	s := newSource(t, startReplicas(t, testenv.Long(allTargets, allTargets[:1])))
	c, err := oracle.Dial(s.addr, 2)
	require.NoError(t, err)
	defer c.Close()
	do := func(words ...string) {
		v, err := c.Do(words...)
		require.NoError(t, err)
		require.NotEqual(t, byte('-'), v.Kind, "%s: %s", words[0], v)
	}
	var elements []string
	for i := range maxArgs + 1000 {
		elements = append(elements, strconv.Itoa(i))
	}
	pairs := elements[:maxArgs+1000]
	do(append([]string{"RPUSH", "list"}, elements...)...)
	do(append([]string{"SADD", "set"}, elements...)...)
	do(append([]string{"ZADD", "zset"}, pairs...)...)
	do(append([]string{"HSET", "hash"}, pairs...)...)
	do("LINSERT", "list", "BEFORE", "50000", "7")
	for i := range 350 {
		do("XADD", "stream", strconv.Itoa(1+i)+"-0", "field", "value")
	}
	do("XGROUP", "CREATE", "stream", "group", "0")
	do("XREADGROUP", "GROUP", "group", "consumer", "COUNT", "300", "STREAMS", "stream", ">")
	do("XDEL", "stream", "290-0", "295-0")
	do("XTRIM", "stream", "MINID", "251")
	for _, k := range []string{"list", "set", "zset", "hash", "stream"} {
		do("COPY", k, k+" again")
	}
	s.compare(t)
}

// TestHashFieldTTLsPropagate checks that field TTLs are replicated when a hash is modified or copied.
func TestHashFieldTTLsPropagate(t *testing.T) {
	s := newSource(t, newest(startReplicas(t, allTargets)))
	c, err := oracle.Dial(s.addr, 2)
	require.NoError(t, err)
	defer c.Close()
	for _, words := range [][]string{
		{"HSET", "h", "a", "1", "b", "2", "c", "3", "d", "4", "e", "5"},
		{"HPEXPIREAT", "h", "9000000000002", "FIELDS", "2", "a", "c"},
		{"HPEXPIREAT", "h", "9000000000001", "FIELDS", "2", "b", "d"},
		{"COPY", "h", "copy"},
		{"HINCRBY", "h", "a", "1"},
		{"HPERSIST", "h", "FIELDS", "1", "b"},
		{"HSET", "h", "c", "no deadline"},
	} {
		_, err := c.Do(words...)
		require.NoError(t, err)
	}
	require.Contains(t, contents(t, s.addr, propagate.Redis80).fields, `"copy" "a" at 9000000000002 "b" at 9000000000001`)
	s.compare(t)
}
