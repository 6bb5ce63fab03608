package interop

import (
	"context"
	"fmt"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/redis/rueidis"
	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/store/redistest"
	"github.com/residedb/reside/store/resp"
)

// A failoverClient sends a command through a client that finds its server with a sentinel.
type failoverClient func(ctx context.Context, words ...string) (any, error)

// A sentinelSetup is a fake Sentinel with passwords, and the way to reach it.
type sentinelSetup struct {
	*redistest.Sentinel
	ports bool
}

func (s sentinelSetup) goRedis(t *testing.T, o redis.FailoverOptions) failoverClient {
	o.MasterName, o.SentinelAddrs, o.SentinelPassword, o.Password = "mymaster", s.Addrs(), "watch", "data"
	if o.ReadTimeout = testTimeout; !s.ports {
		o.Dialer = s.Dial
	}
	var c redis.UniversalClient
	if o.RouteRandomly {
		c = redis.NewFailoverClusterClient(&o)
	} else {
		c = redis.NewFailoverClient(&o)
	}
	t.Cleanup(func() { _ = c.Close() })
	return func(ctx context.Context, words ...string) (any, error) {
		var args []any
		for _, w := range words {
			args = append(args, w)
		}
		return c.Do(ctx, args...).Result()
	}
}

func (s sentinelSetup) rueidis(t *testing.T, o rueidis.ClientOption) failoverClient {
	o.InitAddress, o.Password = s.Addrs(), "data"
	if o.Sentinel = (rueidis.SentinelOption{MasterSet: "mymaster", Password: "watch"}); !s.ports {
		o.DialCtxFn = s.DialCtx
	}
	c := newRueidis(t, o)
	return func(ctx context.Context, words ...string) (any, error) {
		return c.Do(ctx, c.B().Arbitrary(words...).Build().Pin()).ToAny()
	}
}

// eachSentinelSetup runs test in memory, over TCP and in a bubble.
func eachSentinelSetup(t *testing.T, test func(*testing.T, sentinelSetup)) {
	with := func(ports bool) func(*testing.T) {
		return func(t *testing.T) {
			node := redistest.Options{Server: resp.Options{Password: "data"}}
			test(t, sentinelSetup{redistest.NewSentinel(t, redistest.SentinelOptions{Ports: ports, Password: "watch", Node: node}), ports})
		}
	}
	t.Run("memory", with(false))
	t.Run("TCP", with(true))
	t.Run("bubble", func(t *testing.T) { synctest.Test(t, with(false)) })
}

// retry repeats a command until its reply satisfies ok.
func (c failoverClient) retry(t *testing.T, ok func(reply any) bool, words ...string) {
	t.Helper()
	require.Eventually(t, func() bool {
		reply, err := c(t.Context(), words...)
		return err == nil && ok(reply)
	}, testTimeout, time.Millisecond)
}

func TestWritersFollowFakeSentinel(t *testing.T) {
	for name, connect := range map[string]func(*testing.T, sentinelSetup) failoverClient{
		"go-redis RESP2": func(t *testing.T, s sentinelSetup) failoverClient {
			return s.goRedis(t, redis.FailoverOptions{Protocol: 2})
		},
		"go-redis RESP3": func(t *testing.T, s sentinelSetup) failoverClient { return s.goRedis(t, redis.FailoverOptions{DB: 1}) },
		"go-redis cluster": func(t *testing.T, s sentinelSetup) failoverClient {
			return s.goRedis(t, redis.FailoverOptions{RouteRandomly: true})
		},
		"rueidis RESP2": func(t *testing.T, s sentinelSetup) failoverClient {
			return s.rueidis(t, rueidis.ClientOption{AlwaysRESP2: true})
		},
		"rueidis RESP3": func(t *testing.T, s sentinelSetup) failoverClient { return s.rueidis(t, rueidis.ClientOption{}) },
	} {
		t.Run(name, func(t *testing.T) {
			eachSentinelSetup(t, func(t *testing.T, s sentinelSetup) {
				c := connect(t, s)
				for i := range 4 {
					c.retry(t, func(any) bool { return true }, "SADD", "set", strconv.Itoa(i))
					s.Primary().Saw(t, "SADD", "set", strconv.Itoa(i))
					s.Failover()
				}
				c.retry(t, func(n any) bool { return n == int64(4) }, "SCARD", "set")
			})
		})
	}
}

func TestReadersFollowFakeSentinel(t *testing.T) {
	for name, connect := range map[string]func(*testing.T, sentinelSetup) failoverClient{
		"go-redis": func(t *testing.T, s sentinelSetup) failoverClient {
			return s.goRedis(t, redis.FailoverOptions{ReplicaOnly: true})
		},
		"rueidis": func(t *testing.T, s sentinelSetup) failoverClient {
			return s.rueidis(t, rueidis.ClientOption{ReplicaOnly: true})
		},
	} {
		t.Run(name, func(t *testing.T) {
			eachSentinelSetup(t, func(t *testing.T, s sentinelSetup) {
				read := func(c failoverClient, value string) {
					s.Primary().Load(t, "SET k "+value)
					c.retry(t, func(role any) bool { return role.([]any)[0] == "slave" }, "ROLE")
					c.retry(t, func(v any) bool { return v == value }, "GET", "k")
				}
				// Each failover gets a new client, because rueidis loses an event that arrives while it is still
				// handling the previous one.
				for i := range 2 {
					c := connect(t, s)
					read(c, fmt.Sprint("before", i))
					s.Failover()
					read(c, fmt.Sprint("after", i))
				}
			})
		})
	}
}

func TestFakeFailoverLosesNoAcknowledgedWrite(t *testing.T) {
	node := redistest.Options{Server: resp.Options{Password: "data"}}
	s := sentinelSetup{Sentinel: redistest.NewSentinel(t, redistest.SentinelOptions{Replicas: 2, Password: "watch", Node: node})}
	c, w, done := s.goRedis(t, redis.FailoverOptions{}), &writer{key: "set"}, make(chan struct{})
	ctx, stop := context.WithCancel(t.Context())
	go func() {
		defer close(done)
		w.run(ctx, func(member string) bool { _, err := c(ctx, "SADD", w.key, member); return err == nil })
	}()
	for range 6 {
		before := len(w.members())
		require.Eventually(t, func() bool { return len(w.members()) > before }, testTimeout, time.Millisecond)
		s.Failover()
	}
	stop()
	<-done
	for _, member := range w.members() {
		c.retry(t, func(found any) bool { return found == int64(1) }, "SISMEMBER", w.key, member)
	}
}

// The client does not end its subscription in Close. After a pause, no pending reload of its state does so by chance.
func TestIdleFailoverClusterClientLeavesBubble(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node := redistest.Options{Server: resp.Options{Password: "data"}}
		s := sentinelSetup{Sentinel: redistest.NewSentinel(t, redistest.SentinelOptions{Password: "watch", Node: node})}
		reply, err := s.goRedis(t, redis.FailoverOptions{RouteRandomly: true})(t.Context(), "SET", "k", "v")
		require.NoError(t, err)
		require.Equal(t, "OK", reply)
		time.Sleep(time.Second)
	})
}
