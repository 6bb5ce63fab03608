//go:build linux

package handover

import (
	"context"
	"flag"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/persist/bucket"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/resp"
	"github.com/residedb/reside/types"
)

var rounds = flag.Int("rounds", 0, "the number of handovers and of kills; the default is 100, and 10 with -short")

// TestHandovers checks that no call fails, runs twice or is lost.
func TestHandovers(t *testing.T) { (&run{T: t}).replaceOwners() }

// TestKills checks that no acknowledged write is lost. As when Redis is killed, a call may fail or run twice.
func TestKills(t *testing.T) { (&run{T: t, kills: true}).replaceOwners() }

// A run is one test with its model.
type run struct {
	*testing.T
	kills       bool
	dir, bucket string

	workers  sync.WaitGroup
	stopping atomic.Bool
	progress []*atomic.Int64 // of the workers; each must advance under every owner
	counters []*counter
	calls    atomic.Int64
	failures atomic.Int64
	repeats  atomic.Int64

	pushed, popped atomic.Int64 // the last element of the list that was acknowledged and received
}

func (r *run) replaceOwners() {
	r.dir = testenv.SocketDir(r)
	r.bucket = r.TempDir()

	// Two standbys compete for each takeover.
	processes := []*process{r.start(), r.start()}
	client := redis.NewClient(&redis.Options{Dialer: resp.Dialer(r.dir)})
	defer func() { _ = client.Close() }()
	defer r.stopWorkers()
	r.startWorkers(client)

	n := *rounds
	if n == 0 {
		n = testenv.Short(100, 10)
	}
	for range n {
		processes = append(processes, r.start())
		id := r.ownerID(client)
		i := slices.IndexFunc(processes, func(p *process) bool { return p.cmd.Process.Pid == id })
		if r.kills {
			r.kill(processes[i])
		} else {
			r.close(processes[i])
		}
		processes = slices.Delete(processes, i, i+1)

		// The first step may be a reply of the old owner.
		for range 2 {
			for _, steps := range r.progress {
				before := steps.Load()
				r.until(func() bool { return steps.Load() > before })
			}
		}
	}
	r.stopWorkers()
	for _, p := range processes {
		r.close(p)
	}
	r.Logf("%d owners replaced, %d calls, %d failed, %d repeated", n, r.calls.Load(), r.failures.Load(), r.repeats.Load())

	s, err := store.Open(r.dir, store.Options{})
	require.NoError(r, err)
	r.checkData(s)
	s, err = store.OpenBackup(r.Context(), bucket.Dir(r.bucket), store.Point{}, store.Options{})
	require.NoError(r, err)
	r.checkData(s)
}

func (r *run) until(cond func() bool) {
	r.Helper()
	require.Eventually(r, func() bool { return cond() || r.Failed() }, testenv.HangTimeout, time.Millisecond)
	require.False(r, r.Failed())
}

// pace leaves processor time to the other processes.
func pace() { <-time.After(200 * time.Microsecond) }

// succeeded counts a call, and reports whether err is nil.
func (r *run) succeeded(what string, err error) bool {
	r.calls.Add(1)
	if err == nil {
		return true
	}
	r.failures.Add(1)
	assert.True(r, r.kills, "%s: %v", what, err)
	return false
}

// A counter is the model of a key that one client increments.
type counter struct {
	run  *run
	key  string
	last atomic.Int64 // the last reply
}

func (r *run) newCounter(name string) *counter {
	c := &counter{run: r, key: fmt.Sprint(name, ":", len(r.counters))}
	r.counters = append(r.counters, c)
	return c
}

// observe checks the result of an increment.
func (c *counter) observe(n int64, err error) {
	r := c.run
	if !r.succeeded(c.key, err) {
		return
	}
	want := c.last.Swap(n) + 1
	r.repeats.Add(n - want)
	if n < want || (n > want && !r.kills) {
		r.Errorf("%s is %d after an increment, want %d", c.key, n, want)
	}
}

// work calls step until the workers stop. A step that succeeds must advance progress.
func (r *run) work(progress *atomic.Int64, step func()) {
	r.progress = append(r.progress, progress)
	r.workers.Go(func() {
		for !r.stopping.Load() {
			step()
		}
	})
}

func (r *run) stopWorkers() {
	r.stopping.Store(true)
	r.workers.Wait()
}

func (r *run) startWorkers(client *redis.Client) {
	ctx := r.Context()
	script := redis.NewScript(`return redis.call('incr', KEYS[1])`)
	large := make([]byte, 100<<10) // takes several writes
	for range 3 {
		single := r.newCounter("single")
		r.work(&single.last, func() { single.observe(client.Incr(ctx, single.key).Result()) })
		scripted := r.newCounter("script")
		r.work(&scripted.last, func() { scripted.observe(script.Run(ctx, client, []string{scripted.key}).Int64()) })
	}
	for _, value := range [][]byte{nil, nil, nil, large} {
		multi := r.newCounter("multi")
		r.work(&multi.last, func() { multi.observe(r.incrementBoth(client, multi.key, value)) })
	}

	r.work(&r.pushed, func() {
		next := r.pushed.Load() + 1
		if r.succeeded("RPUSH", client.RPush(ctx, "todo", next).Err()) {
			r.pushed.Store(next)
		}
		pace()
	})
	r.work(&r.popped, func() { r.pop(client) })
	r.subscribe(client)
}

// incrementBoth increments key and its twin in one transaction, with a command that sends value in between.
func (r *run) incrementBoth(client *redis.Client, key string, value []byte) (int64, error) {
	ctx := r.Context()
	tx := client.TxPipeline()
	first := tx.Incr(ctx, key)
	tx.SIsMember(ctx, "none", value)
	second := tx.Incr(ctx, key+":twin")
	if _, err := tx.Exec(ctx); err != nil {
		return 0, err
	}
	assert.Equal(r, first.Val(), second.Val(), key)
	return first.Val(), nil
}

// pop waits for the next element of the list. After a kill, an element whose reply was lost is only in "done".
func (r *run) pop(client *redis.Client) {
	n, err := client.BLMove(r.Context(), "todo", "done", "LEFT", "RIGHT", time.Second).Int64()
	if err == redis.Nil || !r.succeeded("BLMOVE", err) {
		return
	}
	last := r.popped.Swap(n)
	if n < last || (n != last+1 && !r.kills) {
		r.Errorf("popped %d after %d", n, last)
	}
}

// subscribe starts a publisher, and a subscriber that must receive messages in order from every owner.
func (r *run) subscribe(client *redis.Client) {
	ctx, cancel := context.WithCancel(r.Context())
	subscription := client.Subscribe(ctx, "news")
	var published int64
	r.workers.Go(func() {
		for !r.stopping.Load() {
			published++
			r.succeeded("PUBLISH", client.Publish(ctx, "news", published).Err())
			pace()
		}
		cancel()
		_ = subscription.Close()
	})

	var received atomic.Int64
	r.work(&received, func() {
		m, err := subscription.ReceiveMessage(ctx)
		if err != nil {
			return // it subscribes again
		}
		n, _ := strconv.ParseInt(m.Payload, 10, 64)
		if last := received.Swap(n); n < last || (n == last && !r.kills) {
			r.Errorf("received message %d after %d", n, last)
		}
	})
}

// checkData compares s with the model, and closes it.
func (r *run) checkData(s *store.Store) {
	defer func() { _ = s.Close() }()
	for _, c := range r.counters {
		n, _, err := types.NewCounter(s, c.key).Get(r.Context())
		require.NoError(r, err)
		require.GreaterOrEqual(r, n, c.last.Load(), c.key)
		require.True(r, r.kills || n == c.last.Load(), "expected %s to be its last reply", c.key)
	}

	var elements []int64
	for _, key := range []string{"done", "todo"} {
		list, err := types.NewList[int64](s, key).Range(r.Context(), 0, -1)
		require.NoError(r, err)
		elements = append(elements, list...)
	}
	if r.kills {
		elements = slices.Compact(elements)
	}
	require.GreaterOrEqual(r, int64(len(elements)), r.pushed.Load())
	for i, n := range elements {
		if n != int64(i+1) {
			r.Fatalf("element %d of the lists is %d", i+1, n)
		}
	}
}
