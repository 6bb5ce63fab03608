//go:build linux

package cluster

import (
	"context"
	"fmt"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/history"
	"github.com/residedb/reside/internal/test/testenv"
)

// shardTags has a hash tag for each of three shards.
var shardTags = []string{"{b}", "{c}", "{a}"}

// A counter increments its own key in a loop, and fails the test if an acknowledged increment is lost.
type counter struct {
	key   string
	acked atomic.Int64
	stop  func() // waits for the call in flight

	// These fields may be read after stop.
	value    int64 // the last result
	errs     []error
	pending  int64         // failed calls that may still take effect
	repeated int64         // increments that no call accounts for
	pause    time.Duration // the longest time between two results
}

// An incrFunc increments a key and returns its new value.
type incrFunc func(key string) (int64, error)

func (p *process) incr(key string) (int64, error) {
	result, err := p.run(history.Call{Kind: history.Incr, Key: key, Arg: 1})
	if err != nil {
		return 0, err
	}
	return strconv.ParseInt(result, 10, 64)
}

func (c *counter) run(ctx context.Context, t testing.TB, incr incrFunc) {
	pace := time.Tick(testenv.Short(5*time.Millisecond, 20*time.Millisecond))
	for last := time.Now(); ctx.Err() == nil; <-pace {
		value, err := incr(c.key)
		if err != nil {
			c.errs, c.pending = append(c.errs, err), c.pending+1
			continue
		}
		extra := value - c.value - 1
		if extra < 0 {
			t.Errorf("INCR %s returned %d after %d", c.key, value, c.value)
			return
		}
		c.repeated += max(0, extra-c.pending)
		c.value, c.pending = value, max(0, c.pending-extra)
		c.pause, last = max(c.pause, time.Since(last)), time.Now()
		c.acked.Add(1)
	}
}

type counters []*counter

// startCounters starts a counter in each shard. The name must be unique in the cluster.
func startCounters(t testing.TB, name string, incr incrFunc) (all counters) {
	ctx, cancel := context.WithCancel(t.Context())
	t.Cleanup(cancel)
	for _, tag := range shardTags {
		done := make(chan struct{})
		c := &counter{key: tag + name, stop: func() { cancel(); <-done }}
		go func() {
			defer close(done)
			c.run(ctx, t, incr)
		}()
		t.Cleanup(c.stop)
		all = append(all, c)
	}
	return all
}

// awaitProgress waits until each counter has started and completed another increment.
func (all counters) awaitProgress(t testing.TB) {
	t.Helper()
	for _, c := range all {
		before := c.acked.Load()
		eventually(t, func() error {
			if c.acked.Load() < before+2 {
				return fmt.Errorf("no increment of %s succeeds", c.key)
			}
			return nil
		})
	}
}

func (all counters) stop() {
	for _, c := range all {
		c.stop()
	}
}

// verify stops the counters, checks their values through p, and logs their totals. It returns the errors of their calls
// and the number of increments that ran more than once.
func (all counters) verify(t testing.TB, name string, p *process) (errs []error, repeated int64) {
	t.Helper()
	all.stop()
	var acked int64
	var pause time.Duration
	for _, c := range all {
		result, err := p.run(history.Call{Kind: history.Get, Key: c.key})
		require.NoError(t, err)
		value, err := strconv.ParseInt(result, 10, 64)
		require.NoError(t, err)
		require.GreaterOrEqual(t, value, c.value, "increments of %s were lost", c.key)
		repeated += c.repeated + max(0, value-c.value-c.pending)
		errs, acked, pause = append(errs, c.errs...), acked+c.acked.Load(), max(pause, c.pause)
	}
	t.Logf("%s: %d increments, %d repeated, longest pause %v, %d errors %v",
		name, acked, repeated, pause.Round(time.Millisecond), len(errs), errs[:min(1, len(errs))])
	return errs, repeated
}
