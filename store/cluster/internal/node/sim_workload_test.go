package node

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/bridge"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/engine/runner"
	"github.com/residedb/reside/internal/handles"
	"github.com/residedb/reside/internal/sharding"
	"github.com/residedb/reside/internal/test/history"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/cluster/internal/protocol"
	"github.com/residedb/reside/types"
)

// workload is the state of the simulated clients.
type workload struct {
	loaded  bool // random calls are being made
	calls   int64
	clock   int64 // orders the starts and ends of calls
	pending []*call
	history []history.Operation
	unknown map[string]int // by key
}

type call struct {
	done atomic.Bool
	err  error
	then func(error) // may be nil
}

// on returns a database whose handles run directly on e, in the transaction tx if that is not nil.
func on(e *engine.Engine, tx *runner.Session) store.DB {
	db := handleTemplate.Select(0)
	target := bridge.Target(db)
	target.Engine = e
	target.Tx = tx
	target.Handles = new(handles.Registry) // its script runtime is bound to the first engine that uses it
	return db
}

var handleTemplate = store.New(store.Options{})

func transactor(e *engine.Engine) history.Transactor {
	return func(ctx context.Context, key string, fn func(context.Context, store.DB) error) error {
		return runner.Update(ctx, e, []engine.Key{engine.StringKey(key)}, runner.Options{},
			func(ctx context.Context, tx *runner.Session) error { return fn(ctx, on(e, tx)) })
	}
}

func (m *machine) fork(shard int) *engine.Engine { return m.View().Shards[shard].Fork }

// leader waits until a machine other than the given ones serves a shard.
func (s *sim) leader(shard int, except ...*machine) (m *machine) {
	s.t.Helper()
	s.await("a leader", func() bool {
		m = s.find(func(m *machine) bool { return m.fork(shard) != nil && !slices.Contains(except, m) })
		return m != nil
	})
	return m
}

// begin runs f until it blocks.
func (s *sim) begin(f func(context.Context) error) *call {
	c := new(call)
	s.pending = append(s.pending, c)
	go func() {
		c.err = f(s.t.Context())
		c.done.Store(true)
	}()
	synctest.Wait()
	return c
}

// finish runs the simulation until c returns.
func (s *sim) finish(c *call) error {
	s.t.Helper()
	s.await("a call to return", func() bool { return !slices.Contains(s.pending, c) })
	return c.err
}

// collect lets the woken calls run, and handles those that have returned.
func (s *sim) collect() {
	if len(s.pending) == 0 {
		return
	}
	synctest.Wait()
	s.pending = slices.DeleteFunc(s.pending, func(c *call) bool {
		if c.done.Load() && c.then != nil {
			c.then(c.err)
		}
		return c.done.Load()
	})
}

// record begins a call on a fork, and adds it to the history when it returns.
func (s *sim) record(fork *engine.Engine, hc history.Call) *call {
	s.clock++
	op := history.Operation{Call: hc, Start: s.clock}
	c := s.begin(func(ctx context.Context) (err error) {
		op.Result, err = hc.RunWith(ctx, on(fork, nil), transactor(fork))
		return err
	})
	if s.unknown == nil {
		s.unknown = map[string]int{}
	}
	mayWrite := hc != hc.Read()
	if mayWrite {
		s.unknown[hc.Key]++
	}
	c.then = func(err error) {
		s.clock++
		if op.End, op.Unknown = s.clock, errors.Is(err, engine.ErrUnknown); mayWrite && !op.Unknown {
			s.unknown[hc.Key]--
		}
		if fmt.Fprint(s.trace, op); err == nil || op.Unknown {
			s.history = append(s.history, op)
		} else if !mayWrite || !strings.Contains(err.Error(), "is read-only") {
			require.ErrorIs(s.t, err, engine.ErrNotLeader)
		}
	}
	return c
}

// do makes a call at the leader, which must succeed, and returns its result.
func (s *sim) do(c history.Call, except ...*machine) string {
	s.t.Helper()
	shard := sharding.OfKey([]byte(c.Key), s.shards)
	require.NoError(s.t, s.finish(s.record(s.leader(shard, except...).fork(shard), c)))
	return s.history[len(s.history)-1].Result
}

func (s *sim) startLoad() {
	s.loaded = true
	s.after(0, s.randomCall)
}

// randomCall makes a call on any node that believes that it leads the shard.
func (s *sim) randomCall() {
	const maxUnknown = 6 // per key, to keep the check fast
	if !s.loaded {
		return
	}
	s.after(s.upTo(s.upTo(2*simTick)+1), s.randomCall)
	s.calls++
	c := history.Random(s.rng, s.calls)
	shard := sharding.OfKey([]byte(c.Key), s.shards)
	leaders := slices.DeleteFunc(s.running(), func(m *machine) bool { return m.fork(shard) == nil })
	if len(leaders) == 0 || s.unknown[c.Key] >= maxUnknown {
		return
	}
	m := leaders[s.rng.IntN(len(leaders))]
	if m.paused && s.rng.IntN(50) > 0 { // a stale read needs a deposed leader without pending writes
		c = c.Read()
	}
	fork := m.fork(shard)
	if s.record(fork, c); c.Kind == history.Set { // the copies must agree on expiry despite their clocks
		ttl := time.Millisecond + s.upTo(3*time.Second)
		s.begin(func(ctx context.Context) error {
			return types.NewString[int64](on(fork, nil), fmt.Sprint("ttl", c.Arg%5)).SetFor(ctx, c.Arg, ttl)
		})
	}
}

// verify stops the load and reads every key, so that the history shows any lost write.
func (s *sim) verify() {
	s.t.Helper()
	s.loaded = false
	s.settle()
	require.Empty(s.t, s.pending)
	read := map[string]bool{}
	for _, op := range s.history {
		if !read[op.Key] {
			read[op.Key] = true
			s.do(op.Read())
		}
	}
	for _, m := range s.running() {
		m.compareCopies()
		require.Empty(s.t, slices.DeleteFunc(m.Status().Problems, func(p string) bool { return strings.Contains(p, "stalled as the leader") }))
		require.Equal(s.t, m.state == protocol.Up, m.Topology().Ready())
		require.Equal(s.t, s.running()[0].identity.Cluster, m.identity.Cluster)
	}
	s.run(simTick)
}
