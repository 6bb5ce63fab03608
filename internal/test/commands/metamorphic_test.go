package commands

import (
	"context"
	"flag"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/base/clocks"
	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/test/testenv"
)

var (
	metaSeed  = flag.Uint64("meta.seed", 0, "seed of TestMetamorphic, in place of RESIDE_SEED")
	metaLines = flag.Int("meta.lines", testenv.Long(20000, 10000), "command lines of each goroutine of TestMetamorphic")
)

// TestMetamorphic runs random commands of all types in several goroutines, singly and in transactions that commit
// or roll back, while the clock jumps, keys expire and calls block. Replaying the journal records must then
// reproduce the store, on both a primary and a replica. Pass the printed seed to -meta.seed to generate the same
// commands.
func TestMetamorphic(t *testing.T) {
	seed := testenv.SeedOr(t, *metaSeed)
	clock := newLeapClock()
	e := engine.New(engine.Options{Clock: clock, Seed: seed})
	defer e.Close()
	var log recorder
	e.Attach(e.Tap(log.sink))
	rows := weightedDefs(func(*command.Info) bool { return true })

	var all sync.WaitGroup
	for i := range uint64(4) {
		all.Go(func() {
			m := &meta{commandGen: commandGen{Rand: rand.New(rand.NewPCG(seed, i))}, caller: caller{eng: e}, rows: rows, clock: clock}
			for range testenv.Short(*metaLines, *metaLines/testenv.Race(12, 4)) {
				m.step()
			}
		})
	}
	all.Wait()

	require.Zero(t, e.Stats().Waiting)
	log.check(t, e, clock)
	clock.leap(100 * 365 * 24 * time.Hour)
	log.check(t, e, clock)
	t.Log(len(log.records), "records")
}

// meta is the state of one goroutine of TestMetamorphic.
type meta struct {
	commandGen
	caller
	rows  []*command.Named
	clock *leapClock
}

// step performs one random action: a clock jump, a transaction or a single command.
func (m *meta) step() {
	m.db = m.IntN(2)
	switch n := m.IntN(100); {
	case n < 2:
		m.clock.leap(time.Duration(m.IntN(100_000)) * time.Second)
	case n < 20:
		var lines []prepared
		for range 1 + m.IntN(6) {
			if p, ok := m.next(); ok {
				lines = append(lines, p)
			}
		}
		m.transaction(lines, m.chance(70))
	default:
		if p, ok := m.next(); ok {
			_, _ = m.run(context.Background(), p, time.Duration(m.IntN(3000))*time.Microsecond)
		}
	}
}

// next generates a random command and reports whether to run it. Invalid commands and most whole-store writes are
// skipped.
func (m *meta) next() (prepared, bool) {
	row := pick(&m.commandGen, m.rows)
	flags := row.Meta().Flags
	if len(row.Subs) > 0 || flags.Has(command.WholeStore) && flags.Has(command.Write) && m.chance(80) {
		return prepared{}, false
	}
	return m.prepare(row, m.make(row))
}

// recorder collects an engine's journal records.
type recorder struct {
	mu      sync.Mutex
	records []engine.Record
}

func (l *recorder) sink(r engine.Record) {
	r.Effects = slices.Clone(r.Effects)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.records = append(l.records, r)
}

// check replays the records into new engines and compares them with e. It also verifies the memory accounting.
func (l *recorder) check(t *testing.T, e *engine.Engine, clock *leapClock) {
	l.mu.Lock()
	defer l.mu.Unlock()
	require.EqualValues(t, len(l.records), e.Position())
	for i, r := range l.records {
		require.EqualValues(t, i+1, r.Seq, "sequence numbers must be consecutive")
	}
	for _, replica := range []bool{false, true} {
		c := engine.New(engine.Options{Clock: clock, Replica: replica})
		for i, r := range l.records {
			require.NoError(t, c.Apply(r), "record %d", i)
		}
		require.Equal(t, e.Dump(), c.Dump())
		require.Equal(t, e.Position(), c.Position())
		counted, accounted := c.Recount()
		require.Equal(t, counted, accounted, "the copy's accounted memory must match a recount")
		c.Close()
	}
	counted, accounted := e.Recount()
	require.Equal(t, counted, accounted, "the accounted memory must match a recount")
	for db := range 2 {
		checkVisible(t, e, db)
	}
}

// checkVisible fails the test if an expired key is visible in db.
func checkVisible(t *testing.T, e *engine.Engine, db int) {
	tx := e.Begin(engine.Plan{AllKeys: true})
	defer tx.Commit()
	require.NoError(t, tx.EachEntry(db, func(ent *engine.Entry) error {
		require.False(t, ent.Deadline() != 0 && ent.Deadline() < e.Now(),
			"the expired key %q must not be visible", ent.Key())
		return nil
	}))
}

// leapClock follows the system clock plus an offset that leap increases. Its timers fire only during leap.
type leapClock struct {
	mu     sync.Mutex
	ahead  time.Duration
	timers map[*leapTimer]bool
}

type leapTimer struct {
	clock *leapClock
	at    time.Time
	f     func()
}

func newLeapClock() *leapClock { return &leapClock{timers: map[*leapTimer]bool{}} }

func (c *leapClock) Now() time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	return time.Now().Add(c.ahead)
}

func (c *leapClock) AfterFunc(d time.Duration, f func()) clocks.Timer {
	t := &leapTimer{c, c.Now().Add(d), f}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.timers[t] = true
	return t
}

func (t *leapTimer) Stop() bool {
	t.clock.mu.Lock()
	defer t.clock.mu.Unlock()
	pending := t.clock.timers[t]
	delete(t.clock.timers, t)
	return pending
}

// leap advances the clock by d, fires the timers that are due, and waits for them to return.
func (c *leapClock) leap(d time.Duration) {
	c.mu.Lock()
	c.ahead += d
	now := time.Now().Add(c.ahead)
	var due sync.WaitGroup
	for t := range c.timers {
		if !t.at.After(now) {
			delete(c.timers, t)
			due.Go(t.f)
		}
	}
	c.mu.Unlock()
	due.Wait()
}
