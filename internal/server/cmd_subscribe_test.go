package server

import (
	"fmt"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/internal/test/testenv"
)

func TestClientListAndInfoShowSubscriptions(t *testing.T) {
	eachServer(t, func(t *testing.T, addr string) {
		c, w := dial(t, addr), dial(t, addr)
		id := strings.TrimPrefix(c.ask("CLIENT ID"), ":")
		seen := func(subs, flags, class string, channels, patterns, shards int) {
			t.Helper()
			line := w.ask("CLIENT LIST ID " + id)
			require.Contains(t, line, " "+subs+" ")
			require.Contains(t, line, " flags="+flags+" ")
			require.Contains(t, w.ask("CLIENT LIST TYPE "+class), "id="+id+" ")
			require.Contains(t, w.ask("INFO stats"), fmt.Sprintf(`\r\npubsub_channels:%d\r\npubsub_patterns:%d\r\npubsubshard_channels:%d\r\n`, channels, patterns, shards))
		}
		seen("sub=0 psub=0 ssub=0", "N", "normal", 0, 0, 0)
		c.ask("SUBSCRIBE a")
		c.ask("SUBSCRIBE b")
		seen("sub=2 psub=0 ssub=0", "P", "pubsub", 2, 0, 0)
		c.ask("PSUBSCRIBE a*")
		c.ask("SSUBSCRIBE s")
		seen("sub=2 psub=1 ssub=1", "P", "pubsub", 2, 1, 1)
		c.ask("UNSUBSCRIBE a")
		c.ask("UNSUBSCRIBE b")
		c.ask("PUNSUBSCRIBE")
		seen("sub=0 psub=0 ssub=1", "P", "pubsub", 0, 0, 1)
		c.ask("SUNSUBSCRIBE")
		seen("sub=0 psub=0 ssub=0", "N", "normal", 0, 0, 0)
		c.ask("SUBSCRIBE a")
		w.do("CLIENT KILL TYPE pubsub", ":1\r\n")
		require.Empty(t, c.readUntilClosed())
		until(t, func() bool { return w.ask("PUBSUB NUMSUB a") == `["a" :0]` })
	})
}

// TestNotifyKeyspaceEventsMatchesRedis checks that CONFIG parses and normalizes the flags of notify-keyspace-events
// as Redis does. Redis 7.0 drops n beside A; see testdata/fixes_8.12.script.
func TestNotifyKeyspaceEventsMatchesRedis(t *testing.T) {
	oracle.LookPath(t, "redis-server")
	answers := map[string][]string{}
	eachServer(t, func(t *testing.T, addr string) {
		c := dial(t, addr)
		for letters := range strings.FieldsSeq(`K E g $ l s h z x e t d m n A KEA Am eK g$lshzxetd g$lshzxet KEg$lshzxetdm q Kq mnK ""`) {
			set := c.ask("CONFIG SET notify-keyspace-events " + letters)
			answers[t.Name()] = append(answers[t.Name()], letters+" "+set+" "+c.ask("CONFIG GET notify-keyspace-events"))
		}
	})
	if answers[t.Name()+"/redis"] == nil {
		t.Skip("redis-server is not installed: nothing to compare with")
	}
	require.Equal(t, answers[t.Name()+"/redis"], answers[t.Name()+"/reside"])
}

// TestReplyOffDeliversMessages checks that a client with CLIENT REPLY OFF still receives messages and subscription
// confirmations.
func TestReplyOffDeliversMessages(t *testing.T) {
	eachServer(t, func(t *testing.T, addr string) {
		c, w := dial3(t, addr, ""), dial(t, addr)
		c.send("CLIENT REPLY OFF\r\nPING\r\nSUBSCRIBE a\r\nPING\r\nPUBLISH a 1\r\n")
		require.Equal(t, `>["subscribe" "a" :1]`, c.read())
		require.Equal(t, `>["message" "a" "1"]`, c.read())
		w.do("PUBLISH a 2", ":1\r\n")
		require.Equal(t, `>["message" "a" "2"]`, c.read())
		c.send("MULTI\r\nGET k\r\nUNSUBSCRIBE a\r\nGET k\r\nEXEC\r\nCLIENT REPLY ON\r\n")
		require.Equal(t, `>["unsubscribe" "a" :0]`, c.read())
		require.Equal(t, "+OK", c.read())
	})
}

// TestPublisherWithoutReplies checks that messages are delivered even if the publisher uses CLIENT REPLY OFF.
func TestPublisherWithoutReplies(t *testing.T) {
	eachServer(t, func(t *testing.T, addr string) {
		c, w := dial(t, addr), dial(t, addr)
		c.ask("SUBSCRIBE a")
		w.send("CLIENT REPLY OFF\r\nPUBLISH a 1\r\n")
		require.Equal(t, `["message" "a" "1"]`, c.read())
	})
}

func TestSubscriberHasNoIdleTimeout(t *testing.T) {
	t.Parallel()
	_, addr := start(t, Options{Timeout: testenv.RealTimeout})
	c, silent := dial(t, addr), dial(t, addr)
	c.ask("SUBSCRIBE a")
	require.Empty(t, silent.readUntilClosed())
	silent = dial(t, addr)
	require.Empty(t, silent.readUntilClosed())
	require.Equal(t, `["pong" ""]`, c.ask("PING"))
	c.ask("UNSUBSCRIBE")
	require.Empty(t, c.readUntilClosed())
}

// TestNoMessageAfterUnsubscribe checks that, with concurrent publishers, no message follows the reply that ends a
// subscription.
func TestNoMessageAfterUnsubscribe(t *testing.T) {
	testenv.Slow(t)
	for _, proto := range []string{"2", "3"} {
		t.Run("RESP"+proto, func(t *testing.T) {
			_, addr := start(t, Options{})
			var over atomic.Bool
			var publishers sync.WaitGroup
			defer publishers.Wait()
			defer over.Store(true)
			for range 2 {
				w := dial(t, addr)
				publishers.Go(func() {
					for !over.Load() {
						w.send(strings.Repeat("PUBLISH a hello\r\n", 10))
						for range 10 {
							w.read()
						}
					}
				})
			}
			c, messages := dial(t, addr), 0
			c.ask("HELLO " + proto)
			for i := range testenv.Short(2000, 150) {
				c.send("SUBSCRIBE a\r\n")
				require.Contains(t, c.read(), `["subscribe" "a" :1]`)
				if i%3 == 0 {
					require.Contains(t, c.read(), `["message" "a" "hello"]`)
				}
				end := []string{"UNSUBSCRIBE", "RESET\r\nHELLO " + proto, "UNSUBSCRIBE a"}[i%3]
				c.send(end + "\r\nGET k\r\n")
				v := c.read()
				for ; strings.Contains(v, "message"); v = c.read() {
					messages++
				}
				if i%3 == 1 {
					require.Equal(t, "+RESET", v)
					require.Contains(t, c.read(), "server")
				} else {
					require.Contains(t, v, `["unsubscribe" "a" :0]`)
				}
				require.Equal(t, "nil", c.read())
			}
			require.NotZero(t, messages)
		})
	}
}

// TestSubscribersReceiveSameOrder checks that all subscribers receive the messages of concurrent publishers in the
// same order.
func TestSubscribersReceiveSameOrder(t *testing.T) {
	_, addr := start(t, Options{})
	const publishers = 3
	each := testenv.Short(2000, 500)
	heard := make([][]string, 4)
	var all sync.WaitGroup
	for i := range heard {
		c := dial(t, addr)
		c.ask([]string{"SUBSCRIBE a", "PSUBSCRIBE a*"}[i%2])
		all.Go(func() {
			for range each * publishers {
				v, err := oracle.ReadValue(c.r)
				if !assert.NoError(t, err) {
					return
				}
				heard[i] = append(heard[i], v.Elems[len(v.Elems)-1].Text)
			}
		})
	}
	for i := range publishers {
		w := dial(t, addr)
		all.Go(func() {
			for n := range each {
				assert.Equal(t, ":4", w.ask(fmt.Sprintf("PUBLISH a %d-%d", i, n)))
			}
		})
	}
	all.Wait()
	for _, other := range heard[1:] {
		require.Equal(t, heard[0], other)
	}
	next := map[string]int{}
	for _, word := range heard[0] {
		by, n, _ := strings.Cut(word, "-")
		require.Equal(t, strconv.Itoa(next[by]), n)
		next[by]++
	}
}
