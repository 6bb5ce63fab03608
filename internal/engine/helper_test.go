package engine

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/residedb/reside/internal/base/clocks"
	"github.com/residedb/reside/internal/ds/zset"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// fakeClock is a clock that advances only when a test moves it. It counts the timers that have fired.
type fakeClock struct {
	mu     sync.Mutex
	now    time.Time
	timers []*fakeTimer // pending
	fired  int
}

type fakeTimer struct {
	clock *fakeClock
	at    time.Time
	f     func()
}

func newFakeClock() *fakeClock { return &fakeClock{now: time.UnixMilli(1_700_000_000_000)} }

func (c *fakeClock) Now() time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.now
}

func (c *fakeClock) ms() int64 { return c.Now().UnixMilli() }

func (c *fakeClock) AfterFunc(d time.Duration, f func()) clocks.Timer {
	c.mu.Lock()
	defer c.mu.Unlock()
	t := &fakeTimer{c, c.now.Add(d), f}
	c.timers = append(c.timers, t)
	return t
}

func (t *fakeTimer) Stop() bool {
	t.clock.mu.Lock()
	defer t.clock.mu.Unlock()
	n := len(t.clock.timers)
	t.clock.timers = slices.DeleteFunc(t.clock.timers, func(x *fakeTimer) bool { return x == t })
	return len(t.clock.timers) < n
}

// advance moves the clock forward by d. It runs the timers that become due in order, each at its scheduled time.
func (c *fakeClock) advance(d time.Duration) {
	end := c.Now().Add(d)
	for t := c.next(end); t != nil; t = c.next(end) {
		done := make(chan struct{})
		go func() {
			defer close(done)
			t.f()
		}()
		<-done
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.now = end
}

// next removes and returns the earliest timer due by end and sets the clock to its time. It returns nil if there is
// none.
func (c *fakeClock) next(end time.Time) *fakeTimer {
	c.mu.Lock()
	defer c.mu.Unlock()
	var first *fakeTimer
	for _, t := range c.timers {
		if !t.at.After(end) && (first == nil || t.at.Before(first.at)) {
			first = t
		}
	}
	if first != nil {
		c.timers = slices.DeleteFunc(c.timers, func(x *fakeTimer) bool { return x == first })
		c.now = first.at
		c.fired++
	}
	return first
}

func (c *fakeClock) pending() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.timers)
}

func newEngine(t testing.TB, o Options) *Engine {
	e := New(o)
	t.Cleanup(e.Close)
	return e
}

func key(format string, args ...any) Key { return KeyOf(fmt.Appendf(nil, format, args...)) }

func bytesOf(words ...string) (list [][]byte) {
	for _, w := range words {
		list = append(list, []byte(w))
	}
	return list
}

// change runs f as a transaction on the whole store.
func change(t testing.TB, e *Engine, f func(tx *Tx) error) {
	tx := e.Begin(Plan{AllKeys: true})
	err := f(tx)
	tx.Commit()
	if err != nil { // Helper costs a stack trace per call
		t.Helper()
		require.NoError(t, err)
	}
}

// put sets each named key to a string without a TTL.
func put(t testing.TB, e *Engine, names ...string) {
	t.Helper()
	for _, n := range names {
		putUntil(t, e, n, 0)
	}
}

func putUntil(t testing.TB, e *Engine, name string, deadline int64) {
	t.Helper()
	tx := e.BeginKey(key("%s", name))
	err := tx.PutString(key("%s", name), []byte("value"), deadline)
	tx.Commit()
	require.NoError(t, err)
}

// exists reports whether k exists, without counting an access.
func exists(t testing.TB, e *Engine, k Key) bool {
	tx := e.BeginKey(k)
	ent, err := tx.LookupNoEffects(k)
	tx.Commit()
	if err != nil { // Helper costs a stack trace per call
		t.Helper()
		require.NoError(t, err)
	}
	return ent != nil
}

// recorder collects journal records.
type recorder struct {
	mu      sync.Mutex
	records []Record
}

func (l *recorder) sink(r Record) {
	r.Effects = slices.Clone(r.Effects)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.records = append(l.records, r)
}

// replay applies the records to a fresh engine.
func (l *recorder) replay(t testing.TB, o Options) *Engine {
	t.Helper()
	l.mu.Lock()
	defer l.mu.Unlock()
	e := newEngine(t, o)
	for i, r := range l.records {
		require.NoError(t, e.Apply(r), "record %d", i)
	}
	return e
}

// checkAccounts compares the engine's memory and key counters with a full recount.
func checkAccounts(t testing.TB, e *Engine) {
	t.Helper()
	counted, accounted := e.Recount()
	require.Equal(t, counted, accounted, "the accounted memory must match a recount")
	tx := e.Begin(Plan{AllKeys: true})
	defer tx.Commit()
	for db := range e.Databases() {
		n := 0
		for i := range e.stripes {
			if sp := e.stripes[i].space(db); sp != nil {
				n += sp.keys.len()
				checkSpace(t, sp)
			}
		}
		require.EqualValues(t, n, e.Len(db), "the key count of database %d must match a recount", db)
	}
}

func checkSpace(t testing.TB, sp *space) {
	checkEvictable(t, sp)
	var mem, volatile int64
	due := 0
	for e := range sp.keys.all() {
		mem += e.Memory()
		at := e.Deadline()
		if at != 0 {
			volatile++
		}
		if d, ok := e.Collection().(hasFieldTTL); ok && d.NextDeadline() != 0 && (at == 0 || d.NextDeadline() < at) {
			at = d.NextDeadline()
		}
		// Package require takes a stack trace in each call, which is too slow for this loop.
		if e.dueAt() != at {
			t.Fatalf("%q is due at %d, want %d", e.Key(), e.dueAt(), at)
		}
		scheduled := sp.expiryOf(e)
		if (scheduled == 0) != (at == 0) || scheduled > at {
			t.Fatalf("the expiry heap schedules %q at %d, but it is due at %d", e.Key(), scheduled, at)
		}
		if at == 0 {
			continue
		}
		due++
		if sp.keys.entry(sp.expiries.refs[*e.heapPos()-1]) != e {
			t.Fatalf("the position of %q in the expiry heap holds another key", e.Key())
		}
	}
	require.Equal(t, mem, sp.mem, "the accounted memory of the space must match a recount")
	require.Equal(t, volatile, sp.volatile, "the count of keys with a TTL must match a recount")
	require.Len(t, sp.expiries.refs, due+len(sp.expiries.holes),
		"the expiry heap must hold one item for each due key and hole")
	require.LessOrEqual(t, len(sp.expiries.holes), sp.expiries.holeLimit())
	for n, i := range sp.expiries.holes {
		require.NotZero(t, i, "the top of the expiry heap must not be a hole")
		require.EqualValues(t, n, sp.expiries.refs[i]-holeRef)
	}
	for i, at := range sp.expiries.times {
		if sp.expiries.times[max(i-1, 0)/heapArity] > at {
			t.Fatalf("item %d of the expiry heap is due before its parent", i)
		}
	}
}

// zput sets the score of member in the sorted set at k.
func zput(tx *Tx, k Key, member []byte, score float64) error {
	return tx.ZSetPut(k, once(member, score))
}

func once(member []byte, score float64) func(*zset.ZSet) ([]byte, float64, bool) {
	more := true
	return func(*zset.ZSet) ([]byte, float64, bool) {
		ok := more
		more = false
		return member, score, ok
	}
}

// attach makes log receive the records of the transactions after tx.
func attach(tx *Tx, log *recorder) {
	tx.Attach(tx.eng.Tap(log.sink))
}

// BeginKey is like BeginKeyCtx, but cannot fail.
func (e *Engine) BeginKey(k Key) *Tx {
	tx, _ := beginOne(context.Background(), e.keyScope(k.Hash, false))
	return tx
}
