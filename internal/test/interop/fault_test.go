package interop

import (
	"context"
	"errors"
	"fmt"
	"net"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	redigo "github.com/gomodule/redigo/redis"
	"github.com/redis/go-redis/v9"
	"github.com/redis/rueidis"
	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/store/redistest"
)

// client adapts a client library for the fault injection tests.
type client struct {
	do func(words ...string) (string, error)
	// Whether the library retries by itself after a LOADING error, and after losing the connection during a read or
	// a write.
	retriesLoading, retriesReads, retriesWrites bool
}

// eachClient runs f for every client library, each with a new fake.
func eachClient(t *testing.T, f func(t *testing.T, fake *redistest.Server, c client)) {
	for name, open := range map[string]func(t *testing.T, fake *redistest.Server) client{"go-redis": faultyGoRedis, "rueidis": faultyRueidis, "redigo": faultyRedigo} {
		t.Run(name, func(t *testing.T) {
			fake := redistest.New(t, redistest.Options{})
			f(t, fake, open(t, fake))
		})
	}
}

func faultyGoRedis(t *testing.T, fake *redistest.Server) client {
	c := newGoRedis(t, &redis.Options{Dialer: fake.Dial, MinRetryBackoff: time.Millisecond, MaxRetryBackoff: time.Millisecond, MaxRetries: 5})
	return client{func(words ...string) (string, error) {
		args := make([]any, len(words))
		for i, w := range words {
			args[i] = w
		}
		v, err := c.Do(testContext(t), args...).Result()
		return fmt.Sprint(v), err
	}, true, true, true}
}

func faultyRueidis(t *testing.T, fake *redistest.Server) client {
	c := newRueidis(t, rueidis.ClientOption{InitAddress: []string{"fake"}, DialCtxFn: fake.DialCtx, RetryDelay: func(int, rueidis.Completed, error) time.Duration { return time.Millisecond }})
	return client{func(words ...string) (string, error) {
		build := c.B().Arbitrary(words...).Build
		if words[0] == "GET" {
			build = c.B().Arbitrary(words...).ReadOnly
		}
		v, err := c.Do(testContext(t), build().Pin()).ToAny() // recycling the command after a retry is a data race in rueidis
		return fmt.Sprint(v), err
	}, false, true, false}
}

func faultyRedigo(t *testing.T, fake *redistest.Server) client {
	p := newRedigo(t, "fake", redigo.DialContextFunc(fake.Dial))
	p.TestOnBorrow = nil
	return client{func(words ...string) (string, error) {
		c, err := p.GetContext(testContext(t))
		if err != nil {
			return "", err
		}
		defer func() { _ = c.Close() }()
		args := make([]any, len(words)-1)
		for i, w := range words[1:] {
			args[i] = w
		}
		v, err := c.Do(words[0], args...)
		if b, ok := v.([]byte); ok {
			v = string(b)
		}
		return fmt.Sprint(v), err
	}, false, false, false}
}

// retry repeats a command until it succeeds, up to ten times, and returns the reply and the number of failures.
func (c client) retry(t *testing.T, words ...string) (reply string, failures int) {
	t.Helper()
	for failures < 10 {
		reply, err := c.do(words...)
		if err == nil {
			return reply, failures
		}
		failures++
	}
	require.Fail(t, "every retry failed")
	return "", 0
}

func TestFaultLoadingError(t *testing.T) {
	eachClient(t, func(t *testing.T, fake *redistest.Server, c client) {
		rule := fake.Fault(redistest.Fault{Command: "SET", Error: redistest.Loading, First: 2})
		_, failures := c.retry(t, "SET", "k", "v")
		require.Equal(t, 2, rule.Fired())
		if c.retriesLoading {
			require.Zero(t, failures)
		} else {
			require.Equal(t, 2, failures)
		}
		require.Equal(t, 3, fake.Count("SET", "k", "v"))
		require.Equal(t, "SET k v\n", redistest.Dump(fake.Store()))
	})
}

// TestFaultCutsAConnection checks that the libraries reconnect, and retry the commands that they consider safe.
func TestFaultCutsAConnection(t *testing.T) {
	for _, cut := range []redistest.Cut{redistest.CutBefore, redistest.CutAfter, redistest.CutWithin} {
		t.Run(fmt.Sprint(cut), func(t *testing.T) {
			eachClient(t, func(t *testing.T, fake *redistest.Server, c client) {
				fake.Load(t, `SET k "a value"`)
				rule := fake.Fault(redistest.Fault{Command: "GET", Cut: cut, First: 1})
				v, failures := c.retry(t, "GET", "k")
				require.Equal(t, "a value", v)
				require.Equal(t, c.retriesReads, failures == 0)
				require.Equal(t, 1, rule.Fired())
				require.Equal(t, 2, fake.Count("GET", "k"))
				require.NotEqual(t, fake.Commands().Of("GET")[0].ClientID, fake.Commands().Of("GET")[1].ClientID)
			})
		})
	}
}

// TestFaultAfterAWrite checks the effect of a lost reply on a counter: clients that retry writes increment it
// twice.
func TestFaultAfterAWrite(t *testing.T) {
	eachClient(t, func(t *testing.T, fake *redistest.Server, c client) {
		fake.Fault(redistest.Fault{Command: "INCR", Cut: redistest.CutAfter, First: 1})
		v, err := c.do("INCR", "n")
		if c.retriesWrites {
			require.NoError(t, err)
			require.Equal(t, "2", v, "the client's retry must increment the counter a second time")
			return
		}
		require.Error(t, err)
		require.Equal(t, "SET n 1\n", redistest.Dump(fake.Store()),
			"the increment must take effect although the client got an error")
	})
}

func TestFaultWithProbability(t *testing.T) {
	eachClient(t, func(t *testing.T, fake *redistest.Server, c client) {
		rule := fake.Fault(redistest.Fault{Command: "SET", Error: redistest.Loading, Probability: 0.2, Seed: 7})
		failures := 0
		for i := range 100 {
			_, n := c.retry(t, "SET", fmt.Sprint(i), "v")
			failures += n
		}
		require.Equal(t, 100+rule.Fired(), fake.Count("SET"))
		require.Equal(t, 29, rule.Fired(), "the fault must fire equally often in every run and with every client")
		if !c.retriesLoading {
			require.Equal(t, rule.Fired(), failures)
		}
	})
}

func TestFaultRefusesConnections(t *testing.T) {
	fake := redistest.New(t, redistest.Options{})
	rule := fake.Fault(redistest.Fault{Refuse: true, First: 2})
	p := newRedigo(t, "fake", redigo.DialContextFunc(fake.Dial))
	for range 2 {
		_, err := p.GetContext(t.Context())
		require.ErrorIs(t, err, syscall.ECONNREFUSED)
	}
	require.NoError(t, redigoConn(t, p).Err())
	require.Equal(t, 2, rule.Fired())

	fake.Fault(redistest.Fault{Refuse: true, First: 2})
	c := faultyGoRedis(t, fake)
	_, err := c.do("SET", "k", "v")
	require.NoError(t, err, "the client must redial after a refused connection")
}

// TestFaultTimesOut checks that a delayed write still takes effect after the client has timed out.
func TestFaultTimesOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fake := redistest.New(t, redistest.Options{})
		c := newGoRedis(t, &redis.Options{Dialer: fake.Dial, ReadTimeout: time.Second, MaxRetries: -1})
		require.NoError(t, c.Ping(t.Context()).Err())
		fake.Fault(redistest.Fault{Command: "SET", Delay: 2 * time.Second})
		start := time.Now()
		var slow net.Error
		require.True(t, errors.As(c.Set(t.Context(), "k", "v", 0).Err(), &slow) && slow.Timeout())
		require.Equal(t, time.Second, time.Since(start))
		requireNil(t, c.Get(t.Context(), "k"))
		time.Sleep(time.Second)
		synctest.Wait()
		requireReply(t, c.Get(t.Context(), "k"), "v")
	})
}

// TestFaultRedirectsClusterClient checks that an injected MOVED error sends a cluster client to a second fake.
func TestFaultRedirectsClusterClient(t *testing.T) {
	a, b := redistest.New(t, redistest.Options{}), redistest.New(t, redistest.Options{})
	c := redis.NewClusterClient(&redis.ClusterOptions{ClusterSlots: func(context.Context) ([]redis.ClusterSlot, error) {
		return []redis.ClusterSlot{{Start: 0, End: 16383, Nodes: []redis.ClusterNode{{Addr: a.Addr()}}}}, nil
	}})
	t.Cleanup(func() { require.NoError(t, c.Close()) })
	ctx := testContext(t)
	a.Fault(redistest.Fault{Key: "there:*", Error: redistest.Moved("there:1", b.Addr())})
	require.NoError(t, c.Set(ctx, "here:1", "v", 0).Err())
	require.NoError(t, c.Set(ctx, "there:1", "v", 0).Err())
	require.Equal(t, "SET here:1 v\n", redistest.Dump(a.Store()))
	require.Equal(t, "SET there:1 v\n", redistest.Dump(b.Store()))
	a.Saw(t, "SET", "there:1")
	b.DidNotSee(t, "SET", "here:1")
}
