package cluster_test

import (
	"bytes"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/redistest"
	"github.com/residedb/reside/types"
)

const secretValue = "4f1c9a-Zq7/secret"

// A purgedCluster is a memoryCluster on disk with long timeouts, so that an hour takes few ticks.
type purgedCluster struct{ *memoryCluster }

func runPurgedCluster(t *testing.T, clock store.Clock, test func(*testing.T, purgedCluster)) {
	const timeout = 2 * time.Minute
	dirs := [3]string{t.TempDir(), t.TempDir(), t.TempDir()}
	synctest.Test(t, func(t *testing.T) {
		c := purgedCluster{&memoryCluster{t: t, dirs: dirs, timeout: timeout, clock: clock}}
		c.start(0, 0, 1, 2)
		defer c.stop()
		time.Sleep(3 * timeout) // for the elections
		test(t, c)
	})
}

func (c purgedCluster) stop() {
	var closes sync.WaitGroup
	for _, node := range c.nodes {
		closes.Go(func() { _ = node.Close() }) // no node is left to hand over to
	}
	closes.Wait()
}

func (c purgedCluster) restartAfter(pause time.Duration) {
	c.stop()
	time.Sleep(pause)
	c.start(0, 0, 1, 2)
}

func (c purgedCluster) leaveSecret() {
	key := types.NewString[string](c.nodes[0].Store(), "key")
	require.NoError(c.t, key.Set(c.t.Context(), secretValue))
	require.NoError(c.t, key.Set(c.t.Context(), "public"))
}

func (c purgedCluster) files(pattern string) (names []string) {
	synctest.Wait()
	for _, dir := range c.dirs {
		names = append(names, succeeded(filepath.Glob(filepath.Join(dir, pattern)))...)
	}
	return names
}

// nodesWithSecretAfter lets d pass, and returns the number of nodes whose files then hold the secret.
func (c purgedCluster) nodesWithSecretAfter(d time.Duration) int {
	time.Sleep(d)
	dirs := map[string]bool{}
	for _, name := range c.files("raft-*") {
		if bytes.Contains(succeeded(os.ReadFile(name)), []byte(secretValue)) {
			dirs[filepath.Dir(name)] = true
		}
	}
	return len(dirs)
}

func TestNodesPurgeOldValues(t *testing.T) {
	const pause = 5 * time.Minute // long enough for a node to read the clock and to purge
	clock := redistest.NewClock(time.Time{})
	runPurgedCluster(t, clock, func(t *testing.T, c purgedCluster) {
		c.leaveSecret()
		time.Sleep(pause)
		clock.Advance(24*time.Hour - time.Second)
		require.Equal(t, 3, c.nodesWithSecretAfter(pause))
		clock.Advance(time.Second)
		require.Zero(t, c.nodesWithSecretAfter(pause))

		before := c.files("*")
		for range 2 {
			clock.Advance(25 * time.Hour)
			time.Sleep(pause)
		}
		require.Equal(t, before, c.files("*"), "a node without changes must not be purged")
	})
}

func TestNodesPurgeAcrossRestarts(t *testing.T) {
	runPurgedCluster(t, nil, func(t *testing.T, c purgedCluster) {
		c.leaveSecret()
		c.restartAfter(22 * time.Hour)
		require.Equal(t, 3, c.nodesWithSecretAfter(90*time.Minute))
		require.Zero(t, c.nodesWithSecretAfter(45*time.Minute))

		c.leaveSecret()
		c.restartAfter(48 * time.Hour)
		require.Equal(t, 3, c.nodesWithSecretAfter(45*time.Minute), "an overdue purge must wait an hour")
		require.Zero(t, c.nodesWithSecretAfter(30*time.Minute))

		c.leaveSecret()
		c.restartAfter(48 * time.Hour)
		require.Equal(t, 3, c.nodesWithSecretAfter(30*time.Minute))
		c.restartAfter(0)
		require.Zero(t, c.nodesWithSecretAfter(10*time.Minute), "a purge must be postponed only once")

		value, _, err := types.NewString[string](c.nodes[0].Store(), "key").Get(t.Context())
		require.NoError(t, err)
		require.Equal(t, "public", value)
	})
}
