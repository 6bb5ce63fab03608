package exchange

import (
	"context"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/aoftest"
	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/store"
)

// TestImportScriptsOfRedis6 imports a file with verbatim scripts, which Redis 4 and older write by default. The
// scripts depend on the rules that make them deterministic there.
func TestImportScriptsOfRedis6(t *testing.T) {
	dir := t.TempDir()
	c := dial(t, oracle.StartOther(t, "redis-6.0", "--appendonly", "yes", "--appendfsync", "always", "--dir", dir,
		"--lua-replicate-commands", "no"))
	const random = "redis.call('rpush', KEYS[1], math.random(1000000), ARGV[1])"
	sha := mustDo(t, c, "SCRIPT", "LOAD", random).Text
	mustDo(t, c, "EVALSHA", sha, "1", "random", "a")
	mustDo(t, c, "EVALSHA", sha, "1", "random", "b")
	mustDo(t, c, "SCRIPT", "FLUSH")
	mustDo(t, c, "SADD", "set", "pear", "fig", "apple", "10", "9", "plum")
	mustDo(t, c, "MULTI")
	mustDo(t, c, "EVAL", "redis.call('rpush', 'sorted', unpack(redis.call('smembers', 'set')))", "0")
	mustDo(t, c, "EVAL", "redis.call('select', 2) redis.call('set', 'other', cjson.encode({1}))", "0")
	mustDo(t, c, "EXEC")
	mustDo(t, c, "EVAL", `redis.call('set', 'echo', redis.call('echo', 'a') .. redis.call('ping').ok)
		redis.call('publish', 'channel', 'message')
		return redis.call('time')`, "0")
	v, err := c.Do("EVAL", "redis.call('incr', 'n') redis.call('incr', 'set') redis.call('incr', 'n')", "0")
	require.NoError(t, err)
	require.Equal(t, byte('-'), v.Kind)

	s := newStore(t)
	report, err := s.ImportAOF(t.Context(), filepath.Join(dir, "appendonly.aof"), store.AOFOptions{})
	require.NoError(t, err)
	require.EqualValues(t, 1, report.FailedScripts)
	requireSame(t, oracle.WithoutTTLs(oracle.Contents(t, c)), oracle.WithoutTTLs(storeContents(t, s)))
}

// TestImportedScriptReadsTTL checks that a TTL is relative to the present. Redis 4 lets scripts write after TTL.
func TestImportedScriptReadsTTL(t *testing.T) {
	s := newStore(t)
	const script = "redis.call('setex', 'a', 1000, 'v') redis.call('setex', 'b', redis.call('ttl', 'a'), 'v')"
	_, err := importText(t, s, aoftest.Command("EVAL", script, "0"), store.AOFOptions{})
	require.NoError(t, err)
	at, _, err := s.ExpireTime(t.Context(), "b")
	require.NoError(t, err)
	require.WithinDuration(t, time.Now().Add(1000*time.Second), at, 5*time.Minute)
}

func TestImportStopsEndlessScript(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	dir := writeFiles(t, map[string]string{"x": aoftest.Command("EVAL", "while true do end", "0")})
	o := store.AOFOptions{}
	o.Skip = true
	_, err := newStore(t).ImportAOF(ctx, filepath.Join(dir, "x"), o)
	require.ErrorIs(t, err, context.DeadlineExceeded)
}
