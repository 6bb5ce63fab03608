//go:build linux

package cluster

import (
	"context"
	"fmt"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/redis/rueidis"
	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/internal/test/testenv"
)

// TestClientsFollowFailover stops a leader while Redis clients write. Their calls may fail, but the clients must find
// the new leader before the node is replaced, and no acknowledged write may be lost.
func TestClientsFollowFailover(t *testing.T) {
	parallelIfSmall(t)
	for _, shards := range []int{1, 3} {
		t.Run(fmt.Sprintf("shards=%d/kill", shards), func(t *testing.T) { testClients(t, shards, func(p *process) { kill(p) }) })
		t.Run(fmt.Sprintf("shards=%d/close", shards), func(t *testing.T) { testClients(t, shards, (*process).close) })
	}
}

func testClients(t *testing.T, shards int, stop func(*process)) {
	t.Parallel()
	pace := time.Tick(testenv.Short(20*time.Millisecond, 60*time.Millisecond))
	cli := redisCLI{t: t, path: oracle.LookPath(t, "redis-cli"), pace: pace}
	f := startFleet(t, layout{Config: Config{Shards: shards, Timeout: 500 * time.Millisecond, ReplaceAfter: time.Second}})
	victim := f.leader(0)
	cli.addr = f.addrs[(victim+1)%3]
	clients := map[string]counters{}
	for name, incr := range map[string]incrFunc{"go-redis": goRedisIncr(t, f.addrs), "rueidis": rueidisIncr(t, f.addrs), "redis-cli": cli.incr} {
		clients[name] = startCounters(t, name, f.throttled(incr))
	}
	check := func() {
		for _, c := range clients {
			c.awaitProgress(t)
		}
		eventually(t, func() error { return cli.check(len(f.running())) })
	}
	check()
	stop(f.nodes[victim])
	check()
	f.start()
	f.settle()
	check()
	for name, c := range clients {
		// go-redis sends a write again if its connection breaks.
		if _, repeated := c.verify(t, name, f.nodes[victim]); name != "go-redis" {
			require.Zero(t, repeated, name)
		}
	}
}

func goRedisIncr(t *testing.T, addrs []string) incrFunc {
	// go-redis does not always reload the slots for an unreachable node, and by default keeps them for a minute.
	c := redis.NewClusterClient(&redis.ClusterOptions{Addrs: addrs, ClusterStateReloadInterval: time.Second})
	t.Cleanup(func() { _ = c.Close() })
	return func(key string) (int64, error) { return c.Incr(t.Context(), key).Result() }
}

func rueidisIncr(t *testing.T, addrs []string) incrFunc {
	c, err := rueidis.NewClient(rueidis.ClientOption{InitAddress: slices.Clone(addrs)})
	require.NoError(t, err)
	t.Cleanup(c.Close)
	return func(key string) (int64, error) { return c.Do(t.Context(), c.B().Incr().Key(key).Build()).AsInt64() }
}

// redisCLI runs redis-cli against one node.
type redisCLI struct {
	t          *testing.T
	path, addr string
	pace       <-chan time.Time // limits the CPU time that incr spends on starting processes
}

func (c redisCLI) run(args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(c.t.Context(), hangTimeout)
	defer cancel()
	out, err := exec.CommandContext(ctx, c.path, args...).CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("%w: %s", err, out)
	}
	return strings.TrimSpace(string(out)), nil
}

func (c redisCLI) incr(key string) (int64, error) {
	<-c.pace
	out, err := c.run("-c", "-u", "redis://"+c.addr, "INCR", key)
	if err != nil {
		return 0, err
	}
	return strconv.ParseInt(out, 10, 64)
}

// check returns an error unless redis-cli finds a consistent cluster of the given size.
func (c redisCLI) check(nodes int) error {
	out, err := c.run("--cluster", "check", c.addr)
	if err == nil && (!strings.Contains(out, "All 16384 slots covered") || strings.Count(out, "M: ")+strings.Count(out, "S: ") != nodes) {
		return fmt.Errorf("want all slots on %d nodes:\n%s", nodes, out)
	}
	return err
}
