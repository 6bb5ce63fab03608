package interop

import (
	"fmt"
	"runtime"
	"strings"
	"testing"

	redigo "github.com/gomodule/redigo/redis"
	"github.com/redis/go-redis/v9"
	"github.com/redis/rueidis"
	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/store/redistest"
)

// recordingTB is a testing.TB that records Errorf messages instead of failing the test.
type recordingTB struct {
	testing.TB
	text strings.Builder
}

func (f *recordingTB) Errorf(format string, args ...any) { fmt.Fprintf(&f.text, format+"\n", args...) }

// here returns the caller's file and line in the format of a Lint report.
func here() string {
	_, file, line, _ := runtime.Caller(1)
	return fmt.Sprintf("\n  sent at %s:%d\n", file, line)
}

func lintingFake(t *testing.T) (*redistest.Server, *recordingTB) {
	f := &recordingTB{TB: t}
	return redistest.New(f, redistest.Options{Lint: redistest.Lint{UndeclaredKeys: true, CrossSlot: true, Slow: true}}), f
}

// TestLintNamesTheLine checks that a report names the line that called go-redis, for plain commands, scripts and
// pipelines.
func TestLintNamesTheLine(t *testing.T) {
	fake, failed := lintingFake(t)
	c := newGoRedis(t, &redis.Options{Dialer: fake.Dial})
	ctx := testContext(t)

	require.NoError(t, c.Keys(ctx, "*").Err())
	at := here()
	require.Contains(t, failed.text.String(), "KEYS is slow")
	require.Contains(t, failed.text.String(), lineBefore(at))

	script := redis.NewScript("return redis.call('GET', 'config')")
	require.ErrorIs(t, script.Run(ctx, c, []string{"a"}).Err(), redis.Nil)
	at = here()
	require.Contains(t, failed.text.String(), "a script uses the key config, ")
	require.Contains(t, failed.text.String(), "\n  line 1 of the script: GET config"+lineBefore(at))

	_, err := c.Pipelined(ctx, func(p redis.Pipeliner) error { p.MGet(ctx, "a", "b"); return nil })
	at = here()
	require.NoError(t, err)
	require.Contains(t, failed.text.String(), "MGET has keys in different cluster slots")
	require.Contains(t, failed.text.String(), lineBefore(at))
}

// lineBefore returns the source location at with its line number decreased by one.
func lineBefore(at string) string {
	i := strings.LastIndexByte(at, ':')
	var n int
	_, _ = fmt.Sscan(at[i+1:], &n)
	return fmt.Sprintf("%s:%d\n", at[:i], n-1)
}

func TestLintWithOtherClients(t *testing.T) {
	t.Run("redigo", func(t *testing.T) {
		fake, failed := lintingFake(t)
		c, err := newRedigo(t, "fake", redigo.DialContextFunc(fake.Dial)).GetContext(testContext(t))
		require.NoError(t, err)
		_, err = c.Do("KEYS", "*")
		at := here()
		require.NoError(t, err)
		require.NoError(t, c.Close())
		require.Contains(t, failed.text.String(), "client 1: KEYS *"+lineBefore(at))
	})
	t.Run("rueidis", func(t *testing.T) { // rueidis sometimes writes from a background goroutine
		fake, failed := lintingFake(t)
		c := newRueidis(t, rueidis.ClientOption{InitAddress: []string{"fake"}, DialCtxFn: fake.DialCtx, DisableCache: true})
		require.NoError(t, c.Do(testContext(t), c.B().Keys().Pattern("*").Build()).Error())
		require.Contains(t, failed.text.String(), "KEYS is slow")
		require.NotContains(t, failed.text.String(), "rueidis@")
	})
}

// TestLintAcceptsValidClientTraffic checks that connection handshakes and correct commands cause no reports.
func TestLintAcceptsValidClientTraffic(t *testing.T) {
	fake, failed := lintingFake(t)
	ctx := testContext(t)
	g := newGoRedis(t, &redis.Options{Dialer: fake.Dial})
	require.NoError(t, g.Set(ctx, "a", 1, 0).Err())
	require.NoError(t, redis.NewScript("return redis.call('GET', KEYS[1])").Run(ctx, g, []string{"a"}).Err())
	_, err := g.TxPipelined(ctx, func(p redis.Pipeliner) error { p.Incr(ctx, "a"); p.Incr(ctx, "b"); return nil })
	require.NoError(t, err)
	r := newRueidis(t, rueidis.ClientOption{InitAddress: []string{"fake"}, DialCtxFn: fake.DialCtx})
	require.NoError(t, r.Do(ctx, r.B().Incr().Key("a").Build()).Error())
	require.Empty(t, failed.text.String())
}
