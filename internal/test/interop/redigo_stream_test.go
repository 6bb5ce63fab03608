package interop

import (
	"testing"

	"github.com/gomodule/redigo/redis"
	"github.com/stretchr/testify/require"
)

// redigoEntry returns a stream entry with the single field "f", in redigo's representation.
func redigoEntry(id, value string) any {
	return []any{[]byte(id), []any{[]byte("f"), []byte(value)}}
}

func redigoStreams(t *testing.T, p *redis.Pool) {
	c, other := redigoConn(t, p), redigoConn(t, p)
	expect(t, "1-1")(redis.String(c.Do("XADD", "s", "1-1", "f", "a")))
	expect(t, "1-2")(redis.String(c.Do("XADD", "s", "MAXLEN", "~", 9, "1-*", "f", "b")))
	expect(t, 2)(redis.Int(c.Do("XLEN", "s")))
	expect(t, []any{redigoEntry("1-1", "a"), redigoEntry("1-2", "b")})(redis.Values(c.Do("XRANGE", "s", "-", "+")))
	expect(t, []any{redigoEntry("1-2", "b")})(redis.Values(c.Do("XREVRANGE", "s", "+", "-", "COUNT", 1)))
	_, err := redis.Values(c.Do("XREAD", "BLOCK", 1, "STREAMS", "s", "$"))
	require.ErrorIs(t, err, redis.ErrNil)

	require.NoError(t, c.Send("XREAD", "BLOCK", 0, "STREAMS", "none", "s", "0", "$"))
	require.NoError(t, c.Flush())
	awaitBlocked(t, redigoInfo(p), 1)
	expect(t, "2-0")(redis.String(other.Do("XADD", "s", "2-0", "f", "c")))
	expect(t, []any{[]any{[]byte("s"), []any{redigoEntry("2-0", "c")}}})(redis.Values(c.Receive()))
	expect(t, 1)(redis.Int(c.Do("XDEL", "s", "1-1")))
	expect(t, 1)(redis.Int(c.Do("XTRIM", "s", "MAXLEN", 1)))
	info, err := redis.Values(c.Do("XINFO", "STREAM", "s"))
	require.NoError(t, err)
	require.Contains(t, info, redigoEntry("2-0", "c"))
}

func redigoGroups(t *testing.T, p *redis.Pool) {
	c, other := redigoConn(t, p), redigoConn(t, p)
	expect(t, "OK")(redis.String(c.Do("XGROUP", "CREATE", "s", "g", "$", "MKSTREAM")))
	require.NoError(t, c.Send("XREADGROUP", "GROUP", "g", "a", "BLOCK", 0, "STREAMS", "s", ">"))
	require.NoError(t, c.Flush())
	awaitBlocked(t, redigoInfo(p), 1)
	for _, id := range []string{"1-1", "1-2"} {
		expect(t, id)(redis.String(other.Do("XADD", "s", id, "f", id)))
	}
	expect(t, []any{[]any{[]byte("s"), []any{redigoEntry("1-1", "1-1")}}})(redis.Values(c.Receive()))
	expect(t, []any{[]any{[]byte("s"), []any{redigoEntry("1-2", "1-2")}}})(redis.Values(c.Do("XREADGROUP", "GROUP", "g", "b", "STREAMS", "s", ">")))
	expect(t, []any{int64(2), []byte("1-1"), []byte("1-2"), []any{[]any{[]byte("a"), []byte("1")}, []any{[]byte("b"), []byte("1")}}})(redis.Values(c.Do("XPENDING", "s", "g")))
	expect(t, 1)(redis.Int(c.Do("XACK", "s", "g", "1-1", "7-7")))
	expect(t, []string{"1-2"})(redis.Strings(c.Do("XCLAIM", "s", "g", "a", 0, "1-2", "JUSTID")))
	expect(t, []any{[]byte("0-0"), []any{redigoEntry("1-2", "1-2")}, []any{}})(redis.Values(c.Do("XAUTOCLAIM", "s", "g", "b", 0, "-")))
	groups, err := redis.Values(c.Do("XINFO", "GROUPS", "s"))
	require.NoError(t, err)
	require.Contains(t, groups[0], []byte("1-2"))
	_, err = c.Do("XGROUP", "CREATE", "s", "g", "$")
	require.ErrorContains(t, err, "BUSYGROUP")
}

func redigoBits(t *testing.T, p *redis.Pool) {
	c := redigoConn(t, p)
	expect(t, false)(redis.Bool(c.Do("SETBIT", "bits", 100, 1)))
	expect(t, true)(redis.Bool(c.Do("GETBIT", "bits", 100)))
	expect(t, 1)(redis.Int(c.Do("BITCOUNT", "bits", 12, -1)))
	expect(t, 100)(redis.Int(c.Do("BITPOS", "bits", 1)))
	expect(t, true)(redis.Bool(c.Do("PFADD", "a", "x", "y")))
	expect(t, true)(redis.Bool(c.Do("PFADD", "b", "y", "z")))
	expect(t, "OK")(redis.String(c.Do("PFMERGE", "all", "a", "b")))
	expect(t, 3)(redis.Int(c.Do("PFCOUNT", "all")))
}
