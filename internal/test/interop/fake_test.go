package interop

import (
	"context"
	"fmt"
	"net"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	redigo "github.com/gomodule/redigo/redis"
	"github.com/redis/go-redis/v9"
	"github.com/redis/rueidis"
	"github.com/stretchr/testify/require"
	"golang.org/x/net/nettest"

	"github.com/residedb/reside/internal/wire/bufconn"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/redistest"
)

// TestPipeIsAConn runs the net.Conn conformance suite on in-memory connections.
func TestPipeIsAConn(t *testing.T) {
	for _, window := range []int{1000, 64 << 10} {
		t.Run(fmt.Sprint(window), func(t *testing.T) {
			nettest.TestConn(t, func() (c1, c2 net.Conn, stop func(), err error) {
				client, server := bufconn.New(bufconn.Options{Window: window})
				return client, server, func() { _, _ = client.Close(), server.Close() }, nil
			})
		})
	}
}

// TestRueidisBlocksOnTheClock checks that blocking timeouts and TTLs follow a manually advanced clock.
func TestRueidisBlocksOnTheClock(t *testing.T) {
	clock := redistest.NewClock(time.Time{})
	fake := redistest.New(t, redistest.Options{Store: store.Options{Clock: clock}})
	c := newRueidis(t, rueidis.ClientOption{InitAddress: []string{"anywhere:6379"}, DialCtxFn: fake.DialCtx})
	ctx := testContext(t)
	require.NoError(t, c.Do(ctx, c.B().Set().Key("k").Value("v").Ex(time.Hour).Build()).Error())
	got := make(chan error, 1)
	go func() { got <- c.Do(ctx, c.B().Blpop().Key("l").Timeout(3600).Build()).Error() }()
	require.Eventually(t, func() bool { return fake.Store().Stats().Waiting == 1 }, testTimeout, time.Millisecond)
	clock.Advance(time.Hour - time.Millisecond)
	expect(t, int64(1))(c.Do(ctx, c.B().Dbsize().Build()).AsInt64())
	clock.Advance(time.Millisecond)
	require.True(t, rueidis.IsRedisNil(<-got))
	expect(t, int64(0))(c.Do(ctx, c.B().Dbsize().Build()).AsInt64())
}

// TestRedigoTimesOutInMemory checks that the client's read timeout interrupts a blocking call.
func TestRedigoTimesOutInMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fake := redistest.New(t, redistest.Options{})
		c, err := redigo.Dial("tcp", "anywhere", redigo.DialContextFunc(fake.Dial), redigo.DialReadTimeout(time.Minute))
		require.NoError(t, err)
		defer func() { _ = c.Close() }()
		expect(t, "OK")(redigo.String(c.Do("SET", "k", "v")))
		began := time.Now()
		_, err = c.Do("BLPOP", "l", 0)
		require.ErrorIs(t, err, os.ErrDeadlineExceeded)
		require.Equal(t, time.Minute, time.Since(began))
		synctest.Wait()
		require.Zero(t, fake.Store().Stats().Waiting, "the server must unblock a client that has disconnected")
	})
}

// TestPipelineInMemory sends a pipeline larger than any buffer. go-redis writes all of it before it reads the first
// reply.
func TestPipelineInMemory(t *testing.T) {
	fake := redistest.New(t, redistest.Options{})
	c := newGoRedis(t, &redis.Options{Dialer: fake.Dial})
	value := strings.Repeat("x", 100)
	const n = 100_000
	ctx := testContext(t)
	replies, err := c.Pipelined(ctx, func(p redis.Pipeliner) error {
		for i := range n / 2 {
			p.Set(ctx, fmt.Sprint("k", i), value, 0)
			p.Get(ctx, fmt.Sprint("k", i))
		}
		return nil
	})
	require.NoError(t, err)
	require.Len(t, replies, n)
	for i := 1; i < n; i += 2 {
		require.Equal(t, value, replies[i].(*redis.StringCmd).Val())
	}
}

// TestGoRedisInVirtualTime runs a client through more than a day of virtual time.
func TestGoRedisInVirtualTime(t *testing.T) {
	for _, proto := range []int{2, 3} {
		t.Run(fmt.Sprintf("RESP%d", proto), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { goRedisDay(t, proto) })
		})
	}
}

func goRedisDay(t *testing.T, proto int) {
	fake := redistest.New(t, redistest.Options{})
	c := newGoRedis(t, &redis.Options{Addr: "127.0.0.1:6379", Dialer: fake.Dial, Protocol: proto})
	ctx := context.Background()
	requireReply(t, c.Set(ctx, "minute", "v", time.Minute), "OK")
	time.Sleep(time.Minute - time.Millisecond)
	requireReply(t, c.Exists(ctx, "minute"), 1)
	time.Sleep(time.Millisecond)
	requireNil(t, c.Get(ctx, "minute"))

	began := time.Now()
	requireNil(t, c.BLPop(ctx, 90*time.Second, "list"))
	require.Equal(t, 90*time.Second, time.Since(began))
	go func() {
		time.Sleep(time.Hour)
		c.RPush(ctx, "list", "v")
	}()
	requireReply(t, c.BLPop(ctx, 0, "list"), []string{"list", "v"})
	require.Equal(t, time.Hour+90*time.Second, time.Since(began))

	for i := range 24 {
		requireReply(t, c.Set(ctx, fmt.Sprint("k", i), "v", time.Duration(i+1)*time.Hour), "OK")
	}
	for i := range 24 {
		requireReply(t, c.DBSize(ctx), 24-int64(i))
		time.Sleep(time.Hour + time.Second)
	}
	require.EqualValues(t, 25, fake.Store().Stats().Expired)
	short, cancel := context.WithTimeout(ctx, time.Hour)
	defer cancel()
	began = time.Now()
	requireTimeout(t, c.BLPop(short, 0, "list").Err())
	require.Equal(t, time.Hour, time.Since(began))
}
