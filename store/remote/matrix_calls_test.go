//go:build unix

package remote_test

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/remote"
	"github.com/residedb/reside/store/script"
	"github.com/residedb/reside/types"
)

// A callKind is a row of TestMatrix.
type callKind struct {
	name   string
	wait   int      // Options.Wait
	near   []string // Options.Near.Patterns
	blocks int      // the number of clients that prepare leaves blocked on the server
	// prepare runs before the disruption, and uses the store so that it has connections. The function that it
	// returns runs during the disruption.
	prepare func(c *cell) func(t *testing.T)
}

var callKinds = []callKind{
	{name: "read", prepare: prepareRead},
	{name: "write", prepare: increments(incr)},
	{name: "write with Wait", wait: 1, prepare: increments(incr)},
	{name: "write with TTL", prepare: increments(incrFor)},
	{name: "Struct", prepare: prepareStruct},
	{name: "DeletePrefix", prepare: prepareDeletePrefix},
	{name: "script", prepare: increments(incrByScript)},
	{name: "watch", prepare: increments(incrInWatch)},
	{name: "Update", prepare: increments(incrInUpdate)},
	{name: "Update with Wait", wait: 1, prepare: increments(incrInUpdate)},
	{name: "Update with Ack", prepare: prepareAck},
	{name: "View", prepare: prepareView},
	{name: "open watch", prepare: prepareOpenWatch},
	{name: "blocking pop", blocks: 1, prepare: preparePop},
	{name: "Messages", blocks: 1, prepare: consumes(messages)},
	{name: "Follow", blocks: 1, prepare: consumes(follow)},
	{name: "subscription", prepare: prepareSubscription},
	{name: "key scan", prepare: scans(scanKeys)},
	{name: "set scan", prepare: scans(scanSet)},
	{name: "near read", near: []string{"*"}, prepare: prepareNearRead},
}

func prepareRead(c *cell) func(*testing.T) {
	n := types.NewCounter(c.store, c.key)
	must(n.Incr(c.ctx))
	return func(t *testing.T) {
		require.Zero(t, c.repeat(t, func() error {
			got, _, err := n.Get(c.ctx)
			require.True(t, err != nil || got == 1)
			return err
		}))
	}
}

// increments returns the prepare function for a call that adds one to the cell's key. It checks that no increment
// is lost or runs twice.
func increments(add func(c *cell) error) func(*cell) func(*testing.T) {
	return func(c *cell) func(*testing.T) {
		require.NoError(c.t, add(c))
		return func(t *testing.T) {
			var unknown int64
			for range 3 {
				unknown += c.repeat(t, func() error { return add(c) })
			}
			c.requireCount(t, 4, unknown)
		}
	}
}

func (c *cell) requireCount(t *testing.T, acknowledged, unknown int64) {
	c.awaitEnd(t)
	got := value(types.NewCounter(c.direct, c.key).Get(c.ctx))
	require.GreaterOrEqual(t, got, acknowledged, "an acknowledged write must not be lost")
	require.LessOrEqual(t, got, acknowledged+unknown, "a write must not run twice")
}

func incr(c *cell) error {
	_, err := types.NewCounter(c.store, c.key).Incr(c.ctx)
	return err
}

func incrFor(c *cell) error {
	_, err := types.NewCounter(c.store, c.key).AddFor(c.ctx, 1, time.Hour)
	return err
}

// prepareStruct checks that no update of a Struct is lost or runs twice, and that the key keeps its TTL.
func prepareStruct(c *cell) func(*testing.T) {
	h := types.NewStruct[profile](c.store, c.key)
	require.NoError(c.t, h.SetFor(c.ctx, profile{}, time.Hour))
	increment := func(p *profile) error {
		p.Score++
		return nil
	}
	return func(t *testing.T) {
		c.repeat(t, func() error { return h.SetFor(c.ctx, profile{Score: 1}, time.Hour) })
		unknown := c.repeat(t, func() error { return h.Update(c.ctx, increment) })
		c.awaitEnd(t)
		got := value(types.NewStruct[profile](c.direct, c.key).Get(c.ctx))
		require.GreaterOrEqual(t, got.Score, 2.0)
		require.LessOrEqual(t, got.Score, 2+float64(unknown))
		require.Positive(t, value(c.direct.TTL(c.ctx, c.key)))
	}
}

func prepareDeletePrefix(c *cell) func(*testing.T) {
	prefix := c.key + ":[old]:"
	require.NoError(c.t, types.NewCounter(c.store, prefix+"1").Set(c.ctx, 1))
	return func(t *testing.T) {
		c.repeat(t, func() error { return errOf(c.store.DeletePrefix(c.ctx, prefix)) })
		c.awaitEnd(t)
		require.Zero(t, must(c.direct.Exists(c.ctx, prefix+"1")))
	}
}

var incrScript = script.New[int]("return redis.call('INCR', KEYS[1])")

func incrByScript(c *cell) error {
	_, err := incrScript.Run(c.ctx, c.store, []string{c.key})
	if c.readOnly && errors.Is(err, store.ErrReplica) { // the script has run, so only the caller may repeat it
		_, err = incrScript.Run(c.ctx, c.store, []string{c.key})
	}
	return err
}

func (c *cell) incrIn(ctx context.Context, tx *store.Tx) error {
	n := types.NewCounter(tx, c.key)
	old, _, err := n.Get(ctx)
	if err != nil {
		return err
	}
	return n.Set(ctx, old+1)
}

func incrInWatch(c *cell) error {
	for {
		w, err := c.store.Watch(c.ctx, c.key)
		if err == nil {
			err = w.Update(c.ctx, c.incrIn)
		}
		if !errors.Is(err, store.ErrChanged) {
			return err
		}
	}
}

func incrInUpdate(c *cell) error { return c.store.Update(c.ctx, c.incrIn) }

func prepareView(c *cell) func(*testing.T) {
	require.NoError(c.t, incrInUpdate(c))
	return func(t *testing.T) {
		require.Zero(t, c.repeat(t, func() error {
			var got int64
			err := c.store.View(c.ctx, func(ctx context.Context, tx *store.Tx) (err error) {
				got, _, err = types.NewCounter(tx, c.key).Get(ctx)
				return err
			})
			require.True(t, err != nil || got == 1)
			return err
		}))
	}
}

// prepareAck acknowledges a message and adds an entry in one transaction. It checks that repeating the transaction
// adds only one entry.
func prepareAck(c *cell) func(*testing.T) {
	stream := types.NewStream[int](c.store, c.key)
	must(stream.Add(c.ctx, 0))
	must(stream.Group("g").Create(c.ctx, types.EntryID{}))
	m := must(firstOf(stream.Group("g").Messages(c.ctx, "worker")))
	work := func(ctx context.Context, tx *store.Tx) error {
		mine, err := m.In(tx).Ack(ctx)
		if mine {
			_, err = stream.In(tx).Add(ctx, 1)
		}
		return err
	}
	return func(t *testing.T) {
		for range 2 {
			c.repeat(t, func() error { return c.store.Update(c.ctx, work) })
		}
		c.awaitEnd(t)
		require.EqualValues(t, 2, must(types.NewStream[int](c.direct, c.key).Len(c.ctx)))
	}
}

// prepareOpenWatch begins a watch before the disruption. It checks that the Update commits at most once,
// consistently with its error.
func prepareOpenWatch(c *cell) func(*testing.T) {
	require.NoError(c.t, incr(c))
	w := must(c.store.Watch(c.ctx, c.key))
	return func(t *testing.T) {
		switch err := w.Update(c.ctx, c.incrIn); {
		case err == nil:
			c.met.Store(true)
			c.requireCount(t, 2, 0)
		case !c.tolerates(err) && !errors.Is(err, store.ErrChanged):
			t.Fatal(err)
		case errors.Is(err, remote.ErrUnknown):
			c.requireCount(t, 1, 1)
		default:
			c.requireCount(t, 1, 0)
		}
	}
}

// A result is a value or an error that a background worker has received.
type result struct {
	n   int
	err error
}

// background runs loop in a goroutine until the cell's context is done, and returns a function that waits for its
// next result.
func (c *cell) background(loop iter.Seq2[int, error]) (next func(*testing.T) result) {
	results := make(chan result, 1000)
	go func() {
		defer close(results)
		for n, err := range loop {
			if c.ctx.Err() != nil {
				return
			}
			results <- result{n, err}
		}
	}()
	return func(t *testing.T) result {
		r, ok := <-results
		require.True(t, ok, "the background loop must still be running")
		return r
	}
}

func preparePop(c *cell) func(*testing.T) {
	var unknown atomic.Int32
	next := c.background(func(yield func(int, error) bool) {
		for {
			n, err := types.NewList[int](c.store, c.key).WaitPopFront(c.ctx)
			if err != nil && c.tolerates(err) {
				unknown.Add(1)
				<-c.over
			} else if !yield(n, err) {
				return
			}
		}
	})
	return func(t *testing.T) {
		c.awaitEnd(t)
		must(types.NewList[int](c.direct, c.key).PushBack(c.ctx, 1, 2, 3))
		got := next(t)
		if c.losesReply && got.n == 2 { // the reply with the first element was dropped
			require.Positive(t, unknown.Load())
		} else {
			require.Equal(t, result{n: 1}, got)
			require.Equal(t, result{n: 2}, next(t))
		}
		require.Equal(t, result{n: 3}, next(t))
		require.Zero(t, must(types.NewList[int](c.direct, c.key).Len(c.ctx)))
	}
}

// consumes returns the prepare function for a loop over a stream. It checks that the loop yields each entry once,
// and that only NOPERM ends it.
func consumes(loop func(c *cell, after types.EntryID) iter.Seq2[types.Entry[int], error]) func(*cell) func(*testing.T) {
	return func(c *cell) func(*testing.T) {
		stream := types.NewStream[int](c.direct, c.key)
		must(stream.Add(c.ctx, 0))
		must(stream.Group("g").Create(c.ctx, types.EntryID{}))
		next := c.background(func(yield func(int, error) bool) {
			var last types.EntryID
			for again := true; again; {
				again = false
				for e, err := range loop(c, last) {
					if again = err != nil && c.denied && c.tolerates(err); again {
						<-c.over
					} else if last = e.ID; !yield(e.V, err) {
						return
					}
				}
			}
		})
		require.Equal(c.t, result{}, next(c.t))
		return func(t *testing.T) {
			c.awaitEnd(t)
			for n := 1; n <= 3; n++ {
				must(stream.Add(c.ctx, n))
				require.Equal(t, result{n: n}, next(t))
			}
		}
	}
}

func follow(c *cell, after types.EntryID) iter.Seq2[types.Entry[int], error] {
	return types.NewStream[int](c.store, c.key).Follow(c.ctx, after)
}

// messages acknowledges only the first message, so that a loop which repeats pending ones is caught.
func messages(c *cell, _ types.EntryID) iter.Seq2[types.Entry[int], error] {
	return func(yield func(types.Entry[int], error) bool) {
		for m, err := range types.NewStream[int](c.store, c.key).Group("g").Messages(c.ctx, "worker") {
			if err == nil && m.V == 0 {
				_, err = m.Ack(c.ctx)
			}
			if !yield(m.Entry, err) {
				return
			}
		}
	}
}

// prepareSubscription expects messages in order, and a gap in place of those that are missing.
func prepareSubscription(c *cell) func(*testing.T) {
	next := c.background(types.NewTopic[int](c.store, c.key).Subscribe(c.ctx))
	return func(t *testing.T) {
		c.met.Store(true)
		c.awaitEnd(t)
		publishing, stop := context.WithCancel(c.ctx)
		defer stop()
		go func() {
			for n := 0; pause(publishing); n++ {
				_, _ = types.NewTopic[int](c.direct, c.key).Publish(publishing, n)
			}
		}()
		for want, received, gap := 0, 0, false; received < 3; {
			r := next(t)
			if errors.Is(r.err, store.ErrGap) {
				gap = true
				continue
			}
			require.NoError(t, r.err)
			require.True(t, r.n == want || gap && r.n > want, "got message %d, want %d", r.n, want)
			want, received, gap = r.n+1, received+1, false
		}
	}
}

const scanned = 1000

// scans returns the prepare function for an iterator that is half done when the disruption begins. It checks that
// the iterator yields every element or fails with NOPERM.
func scans(begin func(c *cell, names []string) iter.Seq2[string, error]) func(*cell) func(*testing.T) {
	return func(c *cell) func(*testing.T) {
		var names []string
		for i := range scanned {
			names = append(names, fmt.Sprint(c.key, i))
		}
		next, stop := iter.Pull2(begin(c, names))
		c.t.Cleanup(stop)
		seen := map[string]bool{}
		for len(seen) < scanned/2 {
			name, err, ok := next()
			require.True(c.t, ok)
			seen[must(name, err)] = true
		}
		return func(t *testing.T) {
			for name, err, ok := next(); ok; name, err, ok = next() {
				if err != nil {
					require.True(t, c.denied && c.tolerates(err), "%v", err)
					return
				}
				seen[name] = true
			}
			require.Equal(t, scanned, len(seen))
		}
	}
}

func scanKeys(c *cell, names []string) iter.Seq2[string, error] {
	var pairs []types.Pair[string, int]
	for _, name := range names {
		pairs = append(pairs, types.Pair[string, int]{Key: name})
	}
	require.NoError(c.t, types.SetMany(c.ctx, c.direct, pairs...))
	return c.store.Scan(c.ctx, store.ScanOptions{Match: c.key + "*"})
}

func scanSet(c *cell, names []string) iter.Seq2[string, error] {
	set := types.NewSet[string](c.store, c.key)
	must(set.Add(c.ctx, names...))
	return set.All(c.ctx)
}

// prepareNearRead expects that a change becomes visible, and that the key is cached again afterwards.
func prepareNearRead(c *cell) func(*testing.T) {
	n := types.NewCounter(c.store, c.key)
	cached := func(want int64) func() bool {
		return func() bool {
			calls := c.store.Stats().Remote.Calls
			return value(n.Get(c.ctx)) == want && c.store.Stats().Remote.Calls == calls && c.store.Stats().Memory > 0
		}
	}
	require.NoError(c.t, incr(c))
	until(c.t, cached(1))
	return func(t *testing.T) {
		c.met.Store(true)
		c.awaitEnd(t)
		must(types.NewCounter(c.direct, c.key).Incr(c.ctx))
		until(t, cached(2))
	}
}
