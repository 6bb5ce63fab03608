package remote_test

import (
	"bytes"
	"context"
	"fmt"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	servers "github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/remote"
	"github.com/residedb/reside/store/script"
	"github.com/residedb/reside/types"
)

// TestScriptErrorIsNeverRetried runs scripts that write and then fail with the text of a retryable server error.
func TestScriptErrorIsNeverRetried(t *testing.T) {
	t.Parallel()
	for name, start := range map[string]func(t *testing.T) string{
		"redis-7.0":  func(t *testing.T) string { return servers.StartRedis(t) },
		"redis-8.0":  func(t *testing.T) string { return servers.StartOther(t, "redis-8.0") },
		"valkey-9.1": func(t *testing.T) string { return servers.StartOther(t, "valkey-9.1") },
		"reside":     func(t *testing.T) string { return served(t) },
	} {
		t.Run(name, func(t *testing.T) {
			addr := start(t)
			s := open(t, remote.Options{RetryTimeout: time.Second}, addr)
			for _, form := range []string{
				"redis.call('INCR', KEYS[1]) return redis.error_reply(ARGV[1]) -- comment",
				"#!lua\nredis.call('INCR', KEYS[1]) return {err = ARGV[1]}",
				"redis.call('INCR', KEYS[1]) error({err = ARGV[1]})",
				"redis.call('INCR', KEYS[1]) return error(redis.error_reply(ARGV[1]))",
			} {
				for _, text := range []string{
					"TRYAGAIN later", "LOADING still", "MOVED 1 " + addr, "ASK 1 " + addr, "CLUSTERDOWN now", "BUSY now", "UNKNOWN item",
					"READONLY You can't write against a read only replica.", "NOSCRIPT No matching script. Please use EVAL.",
				} {
					_, err := script.New[int](form).Run(t.Context(), s, []string{form + text}, text)
					var e *script.Error
					require.ErrorAs(t, err, &e)
					require.Equal(t, strings.Fields(text)[0], e.Code, form)
					require.EqualValues(t, 1, value(types.NewCounter(s, form+text).Get(t.Context())), "%s: %s", form, text)
				}
			}
			require.Zero(t, s.Stats().Remote.Retries+s.Stats().Remote.Redirects)
		})
	}
}

// A lingeringConn simulates a FIN that arrives late: after an UNBLOCKED reply, Read waits for a Write or Close.
type lingeringConn struct {
	net.Conn
	unblocked atomic.Bool
	released  <-chan struct{}
	release   func()
}

func (c *lingeringConn) Read(p []byte) (int, error) {
	if c.unblocked.Load() {
		<-c.released
	}
	n, err := c.Conn.Read(p)
	if bytes.Contains(p[:n], []byte("-UNBLOCKED")) {
		c.unblocked.Store(true)
	}
	return n, err
}

func (c *lingeringConn) Write(p []byte) (int, error) {
	if c.unblocked.Load() {
		c.release()
	}
	return c.Conn.Write(p)
}

func (c *lingeringConn) Close() error {
	c.release()
	return c.Conn.Close()
}

// TestBlockingPopSurvivesDemotion checks that a pop is not retried on the connection that Redis closes when it becomes
// a replica.
func TestBlockingPopSurvivesDemotion(t *testing.T) {
	t.Parallel()
	demoted := servers.NodeAt(t, servers.StartRedis(t))
	promoted := servers.NodeAt(t, servers.StartRedis(t, "--repl-diskless-sync-delay", "0"))
	promoted.Must("RPUSH list v")

	var primary atomic.Pointer[servers.Node] // simulates a DNS name that follows the primary
	primary.Store(demoted)
	dial := func(ctx context.Context, network, _ string) (net.Conn, error) {
		c, err := new(net.Dialer).DialContext(ctx, network, primary.Load().Addr)
		if err != nil {
			return nil, err
		}
		released, release := context.WithCancel(t.Context())
		return &lingeringConn{Conn: c, released: released.Done(), release: release}, nil
	}
	s := open(t, remote.Options{Dial: dial, Timeout: time.Minute}, demoted.Addr)

	var pop sync.WaitGroup
	pop.Go(func() {
		v, err := types.NewList[string](s, "list").WaitPopFront(t.Context())
		assert.NoError(t, err)
		assert.Equal(t, "v", v)
	})
	until(t, func() bool { return must(demoted.Blocked()) == 1 })
	primary.Store(promoted)
	demoted.Must("REPLICAOF", strings.Split(promoted.Addr, ":")...)
	pop.Wait()
}

// removal is a call that removes the value "v" from a key. fill is the command that stores the value.
type removal struct {
	fill string
	take func(ctx context.Context, s *store.Store, key string) (got []string, err error)
}

func removals() map[string]removal {
	type call = func(ctx context.Context, s *store.Store, key string) ([]string, error)
	only := func(v string, err error) ([]string, error) { return []string{v}, err }
	ifOK := func(v string, ok bool, err error) ([]string, error) { return map[bool][]string{true: {v}}[ok], err }
	members := func(all []types.Scored[string], err error) (got []string, _ error) {
		for _, m := range all {
			got = append(got, m.Member)
		}
		return got, err
	}
	list, zset, set, str := types.NewList[string], types.NewZSet[string], types.NewSet[string], types.NewString[string]
	all := map[string]removal{}
	for fill, calls := range map[string]map[string]call{
		"RPUSH %s v": {
			"PopFront": func(c context.Context, s *store.Store, k string) ([]string, error) {
				return ifOK(list(s, k).PopFront(c))
			},
			"PopBackN": func(c context.Context, s *store.Store, k string) ([]string, error) { return list(s, k).PopBackN(c, 2) },
			"WaitPopBack": func(c context.Context, s *store.Store, k string) ([]string, error) {
				return only(list(s, k).WaitPopBack(c))
			},
			"Move": func(c context.Context, s *store.Store, k string) ([]string, error) {
				return ifOK(list(s, k).Move(c, list(s, "to"), types.Front, types.Back))
			},
			"WaitMove": func(c context.Context, s *store.Store, k string) ([]string, error) {
				return only(list(s, k).WaitMove(c, list(s, "to"), types.Front, types.Back))
			},
			"PopFirst": func(c context.Context, s *store.Store, k string) ([]string, error) {
				_, got, err := types.PopFirst(c, types.Front, 1, list(s, k))
				return got, err
			},
			"WaitPopFirst": func(c context.Context, s *store.Store, k string) ([]string, error) {
				which, got, err := types.WaitPopFirst(c, types.Front, 1, list(s, "none"), list(s, k))
				return map[int][]string{1: got}[which], err
			},
		},
		"ZADD %s 1 v": {
			"PopMaxN": func(c context.Context, s *store.Store, k string) ([]string, error) {
				return members(zset(s, k).PopMaxN(c, 2))
			},
			"PopMin": func(c context.Context, s *store.Store, k string) ([]string, error) {
				m, ok, err := zset(s, k).PopMin(c)
				return ifOK(m.Member, ok, err)
			},
			"WaitPopMin": func(c context.Context, s *store.Store, k string) ([]string, error) {
				m, err := zset(s, k).WaitPopMin(c)
				return only(m.Member, err)
			},
			"WaitPopFirstScored": func(c context.Context, s *store.Store, k string) ([]string, error) {
				_, got, err := types.WaitPopFirstScored(c, types.Lowest, 1, zset(s, k))
				return members(got, err)
			},
		},
		"SADD %s v": {
			"Pop":  func(c context.Context, s *store.Store, k string) ([]string, error) { return ifOK(set(s, k).Pop(c)) },
			"PopN": func(c context.Context, s *store.Store, k string) ([]string, error) { return set(s, k).PopN(c, 2) },
		},
		"SET %s v": {
			"GetDelete": func(c context.Context, s *store.Store, k string) ([]string, error) {
				return ifOK(str(s, k).GetDelete(c))
			},
			"Swap": func(c context.Context, s *store.Store, k string) ([]string, error) {
				return ifOK(str(s, k).Swap(c, "w"))
			},
		},
		"HSET %s f v": {
			"GetRemove": func(c context.Context, s *store.Store, k string) (got []string, _ error) {
				all, err := types.NewHash[string, string](s, k).GetRemove(c, "f")
				for _, m := range all {
					got = append(got, m.V)
				}
				return got, err
			},
		},
	} {
		for name, take := range calls {
			all[name] = removal{fmt.Sprintf(fill, name), take}
		}
	}
	return all
}

// TestUnconfirmedPopReturnsItsValue checks that a pop returns its value together with ErrUnknown when Options.Wait
// cannot be satisfied.
func TestUnconfirmedPopReturnsItsValue(t *testing.T) {
	t.Parallel()
	server := servers.NodeAt(t, servers.StartOther(t, "redis-8.0"))
	s, ctx := open(t, remote.Options{Wait: 1, Timeout: 2 * testenv.RealTimeout}, server.Addr), t.Context()
	var all sync.WaitGroup
	defer all.Wait()
	check := func(name string, take func() ([]string, error)) {
		all.Go(func() {
			got, err := take()
			assert.ErrorIs(t, err, remote.ErrUnknown, name)
			assert.Equal(t, []string{"v"}, got, name)
		})
	}
	for name, r := range removals() {
		server.Must(r.fill)
		check(name, func() ([]string, error) { return r.take(ctx, s, name) })
	}
	check("script", func() ([]string, error) { return script.New[[]string]("return {'v'}").Run(ctx, s, nil) })
	server.Must("XGROUP CREATE stream g 0 MKSTREAM")
	server.Must("XADD stream * value v")
	server.Must("XADD stream * value v")
	check("Messages", func() (got []string, last error) {
		for m, err := range types.NewStream[string](s, "stream").Group("g").Messages(ctx, "worker") {
			if last != nil { // the loop has continued after the first error
				return []string{m.V}, err
			}
			last = err
		}
		return nil, last
	})
}

// TestCanceledPopReturnsItsValue checks pops whose context is canceled after the command was sent.
func TestCanceledPopReturnsItsValue(t *testing.T) {
	t.Parallel()
	server := servers.NodeAt(t, servers.StartOther(t, "redis-8.0"))
	s := open(t, remote.Options{Timeout: time.Minute}, server.Addr)
	for name, r := range removals() {
		if strings.HasPrefix(name, "Wait") { // see TestCanceledWaitsLoseNoElement
			continue
		}
		server.Must(r.fill)
		server.Must("CLIENT PAUSE 600000 WRITE")
		ctx, cancel := context.WithCancel(t.Context())
		var call sync.WaitGroup
		call.Go(func() {
			got, err := r.take(ctx, s, name)
			assert.NoError(t, err, name)
			assert.Equal(t, []string{"v"}, got, name)
		})
		until(t, func() bool { return must(server.Blocked()) == 1 })
		cancel()
		server.Must("CLIENT UNPAUSE")
		call.Wait()
	}
}

// TestCancelWithoutUnblockLosesNothing checks a canceled blocking pop when the ACL user may not call CLIENT
// UNBLOCK.
func TestCancelWithoutUnblockLosesNothing(t *testing.T) {
	t.Parallel()
	server := servers.NodeAt(t, servers.StartRedis(t))
	server.Must("ACL SETUSER app on >secret allkeys +@all -client")
	jobs := types.NewList[string](open(t, remote.Options{Username: "app", Password: "secret", Timeout: 10 * time.Minute}, server.Addr), "jobs")
	ctx, cancel := context.WithCancel(t.Context())
	var worker sync.WaitGroup
	defer worker.Wait()
	worker.Go(func() {
		job, err := jobs.WaitPopFront(ctx)
		assert.NoError(t, err)
		assert.Equal(t, "job", job)
	})
	until(t, func() bool { return must(server.Blocked()) == 1 })
	cancel()
	server.Must("RPUSH jobs job")
}

// halfOpen is a connection whose Close is not visible to the server, as with some proxies.
type halfOpen struct{ net.Conn }

func (c halfOpen) Close() error { return c.SetDeadline(time.Now()) }

func TestLostWaitTakesNoElement(t *testing.T) {
	t.Parallel()
	server, conns := servers.NodeAt(t, servers.StartRedis(t)), make(chan net.Conn, 100)
	s := open(t, remote.Options{Timeout: 10 * time.Minute, Dial: func(ctx context.Context, network, addr string) (net.Conn, error) {
		c, err := new(net.Dialer).DialContext(ctx, network, addr)
		if err != nil {
			return nil, err
		}
		t.Cleanup(func() { _ = c.Close() })
		conns <- halfOpen{c}
		return halfOpen{c}, nil
	}}, server.Addr)
	<-conns // skip the shared connection
	var worker sync.WaitGroup
	worker.Go(func() {
		_, err := types.NewList[string](s, "jobs").WaitPopFront(t.Context())
		assert.ErrorIs(t, err, remote.ErrUnknown)
	})
	until(t, func() bool { return must(server.Blocked()) == 1 })
	require.NoError(t, (<-conns).Close())
	worker.Wait()
	server.Must("RPUSH jobs job")
	require.Equal(t, "1", server.Must("LLEN jobs"))
}

// TestMessageInALostReplyIsYielded drops the connection while the server delivers a message.
func TestMessageInALostReplyIsYielded(t *testing.T) {
	t.Parallel()
	server, link, s := behindProxy(t, remote.Options{Timeout: 10 * time.Minute})
	server.Must("XGROUP CREATE stream g 0 MKSTREAM")
	server.Must("XADD stream 1-0 value first")
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	var got []string
	var worker sync.WaitGroup
	worker.Go(func() {
		for m, err := range types.NewStream[string](s, "stream").Group("g").Messages(ctx, "worker") {
			if got = append(got, fmt.Sprint(m.V, err)); len(got) == 2 {
				return
			}
		}
	})
	until(t, func() bool { return must(server.Blocked()) == 1 })
	link.Stall(true)
	server.Must("XADD stream 2-0 value second")
	until(t, func() bool { return strings.HasPrefix(server.Ask("XPENDING stream g"), "[:2") })
	link.Route(server.Addr)
	link.Stall(false)
	worker.Wait()
	require.Equal(t, []string{"first<nil>", "second<nil>"}, got)
}

// TestLoopsOutlastRetryTimeout checks that Follow and Messages survive an outage that is longer than
// Options.RetryTimeout.
func TestLoopsOutlastRetryTimeout(t *testing.T) {
	t.Parallel()
	server, link, s := behindProxy(t, remote.Options{RetryTimeout: 50 * time.Millisecond})
	server.Must("XGROUP CREATE stream g 0 MKSTREAM")
	stream := types.NewStream[string](s, "stream")
	var loops sync.WaitGroup
	defer loops.Wait()
	loops.Go(func() {
		e, err := firstOf(stream.Follow(t.Context(), types.LastID))
		assert.Equal(t, "v<nil>", fmt.Sprint(e.V, err))
	})
	loops.Go(func() {
		m, err := firstOf(stream.Group("g").Messages(t.Context(), "worker"))
		assert.Equal(t, "v<nil>", fmt.Sprint(m.V, err))
	})
	until(t, func() bool { return must(server.Blocked()) == 2 })
	link.Route("")
	for range 5 {
		_, err := s.Len(t.Context())
		require.Error(t, err)
	}
	server.Must("XADD stream * value v")
	link.Route(server.Addr)
}

// TestDeniedMultiIsNotRetried checks an ACL user who is denied MULTI, so that the server runs the queued commands
// individually.
func TestDeniedMultiIsNotRetried(t *testing.T) {
	t.Parallel()
	server := servers.NodeAt(t, servers.StartRedis(t))
	server.Must("ACL SETUSER app on >secret allkeys +@all -multi")
	s := open(t, remote.Options{Username: "app", Password: "secret"}, server.Addr)
	_, err := types.NewGeo[string](s, "places").Add(t.Context(), types.Location[string]{Member: "here"})
	require.ErrorIs(t, err, remote.ErrUnknown)
	require.ErrorContains(t, err, "rejected MULTI")
}
