package engine

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/ds/stream"
	"github.com/residedb/reside/internal/test/testenv"
)

// testTracker is a Tracker that records its invalidation messages.
type testTracker struct {
	Tracker
	mu   sync.Mutex
	told []string // messages: names joined by spaces, "*" for all keys
}

func listen(t testing.TB, e *Engine, mode TrackMode) *testTracker {
	t.Helper()
	x := new(testTracker)
	x.Invalidate = func(keys []string, _, _ bool) {
		x.mu.Lock()
		defer x.mu.Unlock()
		if keys == nil {
			keys = []string{"*"}
		}
		x.told = append(x.told, strings.Join(keys, " "))
	}
	mode.On = true
	change(t, e, func(tx *Tx) error { tx.Track(&x.Tracker, mode); return nil })
	return x
}

// drain returns the messages received since the last call.
func (x *testTracker) drain() []string {
	x.mu.Lock()
	defer x.mu.Unlock()
	told := x.told
	x.told = nil
	return told
}

// read tracks keys, as a read command does.
func (x *testTracker) read(e *Engine, keys ...Key) {
	tx := e.Begin(Plan{Keys: keys})
	tx.TrackKeys(&x.Tracker, keys)
	tx.Commit()
}

func trackStats(e *Engine) TrackStats {
	tx := e.Begin(Plan{AllKeys: true})
	defer tx.Commit()
	return tx.TrackStats()
}

// checkTracked compares the tracking counters with a recount.
func checkTracked(t testing.TB, e *Engine) {
	t.Helper()
	tx := e.Begin(Plan{AllKeys: true})
	defer tx.Commit()
	var keys, items int64
	for _, s := range tx.held {
		if s.interest == nil {
			continue
		}
		for _, x := range s.interest.tracked {
			keys++
			x.each(func(*Tracker) { items++ })
		}
	}
	st := tx.TrackStats()
	require.Equal(t, keys, st.Keys)
	require.Equal(t, items, st.Items)
}

// values returns the formatted values of the keys in databases 0 and 1, by key name.
func values(e *Engine) map[string]string {
	tx := e.beginAll(false)
	defer tx.Commit()
	all := map[string]string{}
	for db := range 2 {
		for i := range e.stripes {
			if sp := e.stripes[i].space(db); sp != nil {
				for ent := range sp.keys.all() {
					all[string(ent.Key())] += formatTracked(ent, db)
				}
			}
		}
	}
	return all
}

// formatTracked formats the state of e whose changes must invalidate trackers. For a stream, that is only its
// entries and TTL.
func formatTracked(e *Entry, db int) string {
	if e.Kind() != Stream {
		return e.dump(db)
	}
	text := fmt.Sprint(db, e.Deadline())
	e.Stream().Range(stream.ID{}, stream.Max, func(x *stream.Entry) bool {
		parts, _ := x.Append(nil, nil)
		text += fmt.Sprintf(" %s %q", x.ID, parts)
		return true
	})
	return text
}

// TestTrackersMissNoChange makes random changes through every mutator. It checks that a tracker is notified when a
// key it read changes, that a broadcast tracker is notified of every change under its prefix, and that a rollback
// notifies neither.
func TestTrackersMissNoChange(t *testing.T) {
	testenv.Sequential(t)
	clock := newFakeClock()
	r := rand.New(rand.NewPCG(7, 7))
	e := newEngine(t, Options{Clock: clock, Stripes: 8})
	e.Configure(func(c *Config) { c.Limits = smallLimits })
	reader, caster := listen(t, e, TrackMode{}), listen(t, e, TrackMode{Broadcast: true, Prefixes: []string{"key1"}})
	read := map[string]bool{}
	for range testenv.Short(4000, 1500) {
		for range 3 {
			k := writer{r, 0}.key()
			reader.read(e, k)
			read[string(k.B)] = true
		}
		before := values(e)
		tx := e.Begin(Plan{AllKeys: true, Undo: true})
		for range 1 + r.IntN(4) {
			require.NoError(t, writer{r, clock.ms()}.mutate(tx))
		}
		if r.IntN(3) == 0 {
			tx.Rollback()
			require.Empty(t, reader.drain())
			require.Empty(t, caster.drain())
			require.EqualValues(t, len(read), trackStats(e).Keys)
			continue
		}
		tx.Commit()
		if r.IntN(8) == 0 {
			clock.advance(time.Duration(r.IntN(200)) * time.Millisecond)
		}
		after := values(e)
		toReader, toCaster := words(reader.drain()), words(caster.drain())
		for _, name := range slices.Concat(slices.Collect(maps.Keys(before)), slices.Collect(maps.Keys(after))) {
			if before[name] == after[name] {
				continue
			}
			require.True(t, !read[name] || toReader[name] || toReader["*"], name)
			require.True(t, !strings.HasPrefix(name, "key1") || toCaster[name] || toCaster["*"], name)
		}
		for name := range toReader {
			require.True(t, name == "*" || read[name],
				"key %s was invalidated without a read since its last invalidation", name)
			delete(read, name)
		}
		if toReader["*"] {
			clear(read)
		}
		checkTracked(t, e)
	}
}

func words(messages []string) map[string]bool {
	all := map[string]bool{}
	for _, m := range messages {
		for name := range strings.FieldsSeq(m) {
			all[name] = true
		}
	}
	return all
}

func TestTrackersNotifiedOfEvictionAndExpiry(t *testing.T) {
	e, clock := full(t, AllKeysRandom, 20)
	x := listen(t, e, TrackMode{NoLoop: true})
	for name := range values(e) {
		x.read(e, key("%s", name))
	}
	gone := evicted(t, e, 20, 5)
	require.Len(t, x.drain(), len(gone), "expected one invalidation for each evicted key")
	clock.advance(2 * time.Hour)
	left := e.Len(0)
	require.Len(t, x.drain(), 20-len(gone)-int(left), "expected one invalidation for each expired key")
	require.Equal(t, left, trackStats(e).Keys)
}

// TestNoLoopWithWaiters checks that a waiter's pop counts as its own change, but the push that served it does not.
func TestNoLoopWithWaiters(t *testing.T) {
	e := newEngine(t, Options{})
	k := key("list")
	pusher, popper := listen(t, e, TrackMode{NoLoop: true}), listen(t, e, TrackMode{NoLoop: true})
	cast := listen(t, e, TrackMode{Broadcast: true, NoLoop: true, Prefixes: []string{""}})
	w := park(e, k)
	try := w.Try
	w.Try = func(tx *Tx) error {
		tx.SetTracker(&cast.Tracker)
		return try(tx)
	}
	pusher.read(e, k)
	popper.read(e, k)
	tx := e.Begin(Plan{Keys: []Key{k}})
	tx.SetTracker(&pusher.Tracker)
	_, err := tx.ListPush(k, true, []byte("v"))
	require.NoError(t, err)
	tx.Commit()
	<-w.Done()
	require.Empty(t, pusher.drain())
	require.Equal(t, []string{"list"}, popper.drain())
	require.Equal(t, []string{"list"}, cast.drain(),
		"NOLOOP must not suppress the invalidation if another client also changed the key")
}

// TestWaiterPopNotifiesPusher checks that a pop by a waiter without a tracker is not attributed to the client that
// pushed.
func TestWaiterPopNotifiesPusher(t *testing.T) {
	e := newEngine(t, Options{})
	k := key("list")
	pusher := listen(t, e, TrackMode{Broadcast: true, NoLoop: true, Prefixes: []string{""}})
	push := func() {
		tx := e.Begin(Plan{Keys: []Key{k}})
		tx.SetTracker(&pusher.Tracker)
		_, err := tx.ListPush(k, true, []byte("v"))
		require.NoError(t, err)
		tx.Commit()
	}
	push()
	require.Empty(t, pusher.drain())
	change(t, e, func(tx *Tx) error { _, err := tx.Delete(k); return err })
	require.Equal(t, []string{"list"}, pusher.drain())
	w := park(e, k)
	push()
	<-w.Done()
	require.Equal(t, []string{"list"}, pusher.drain())
}

func TestRestartKeepsTracker(t *testing.T) {
	e := newEngine(t, Options{})
	x := listen(t, e, TrackMode{NoLoop: true})
	high, low := keyIn(e, 40), keyIn(e, 3)
	x.read(e, high, low)
	other := e.BeginKey(low)
	tx := e.Begin(Plan{Keys: []Key{high}, Undo: true})
	tx.SetTracker(&x.Tracker)
	require.NoError(t, tx.PutString(high, []byte("v"), 0))
	require.ErrorIs(t, tx.PutString(low, []byte("v"), 0), ErrRestart)
	again := make(chan *Tx)
	go func() { again <- tx.Restart() }()
	other.Commit()
	tx = <-again
	require.EqualValues(t, 2, e.tracking.keys.Load(), "a restart must not untrack keys")
	require.NoError(t, tx.PutString(high, []byte("v"), 0))
	tx.Commit()
	require.Empty(t, x.drain())
	require.EqualValues(t, 1, e.tracking.keys.Load())
}

func TestBroadcastOncePerTransaction(t *testing.T) {
	e := newEngine(t, Options{})
	all, some := listen(t, e, TrackMode{Broadcast: true, Prefixes: []string{""}}), listen(t, e, TrackMode{Broadcast: true, Prefixes: []string{"b", "a1"}})
	own := listen(t, e, TrackMode{Broadcast: true, NoLoop: true, Prefixes: []string{"a"}})
	change(t, e, func(tx *Tx) error {
		for i, name := range []string{"c", "b1", "a2", "a1", "b1", "a"} {
			if tx.SetTracker(nil); i > 2 {
				tx.SetTracker(&own.Tracker)
			}
			if err := tx.PutString(key("%s", name), nil, 0); err != nil {
				return err
			}
		}
		return nil
	})
	require.Equal(t, []string{"a a1 a2 b1 c"}, all.drain())
	require.Equal(t, []string{"a1", "b1"}, some.drain())
	require.Equal(t, []string{"a2"}, own.drain())
	require.Equal(t, 4, trackStats(e).Prefixes)
}

func TestTrimTracked(t *testing.T) {
	e := newEngine(t, Options{})
	x, y := listen(t, e, TrackMode{NoLoop: true}), listen(t, e, TrackMode{})
	for i := range 1000 {
		x.read(e, key("k%d", i))
	}
	y.read(e, key("k1"))
	e.TrimTracked(1000, nil)
	require.Empty(t, x.drain(), "expected no invalidation while the tracked keys are within the limit")
	e.TrimTracked(400, nil)
	told := words(x.drain())
	require.Len(t, told, 600)
	require.EqualValues(t, 400, e.tracking.keys.Load())
	for i := range 1000 {
		put(t, e, fmt.Sprint("k", i))
	}
	again := words(x.drain())
	require.Len(t, again, 400)
	for name := range told {
		require.NotContains(t, again, name, "a trimmed key must not be invalidated again")
	}
	require.Equal(t, []string{"k1"}, y.drain())
	checkTracked(t, e)
}

func TestRemovedTrackersDoNotLeak(t *testing.T) {
	e := newEngine(t, Options{})
	stays := listen(t, e, TrackMode{})
	for i := range 10 {
		stays.read(e, key("k%d", i))
	}
	for range 1000 {
		x := listen(t, e, TrackMode{})
		for i := range 10 {
			x.read(e, key("k%d", i))
		}
		e.RemoveTracker(&x.Tracker)
		require.LessOrEqual(t, trackStats(e).Items, int64(40))
	}
	checkTracked(t, e)
	put(t, e, "k1")
	require.Equal(t, []string{"k1"}, stays.drain())
	e.RemoveTracker(&stays.Tracker)
	require.Zero(t, trackStats(e))
	for i := range e.stripes {
		require.Nil(t, e.stripes[i].interest, "the stripe must have no observers left")
	}
}

// TestTrackerModes checks that a disabled tracker receives nothing, that tracked keys survive mode changes, and
// that a broadcast tracker is not notified about them.
func TestTrackerModes(t *testing.T) {
	e := newEngine(t, Options{})
	x := listen(t, e, TrackMode{})
	mode := func(m TrackMode) {
		change(t, e, func(tx *Tx) error { tx.Track(&x.Tracker, m); return nil })
	}
	x.read(e, key("a"), key("b"), key("c"))
	mode(TrackMode{})
	put(t, e, "a")
	mode(TrackMode{On: true, Broadcast: true, Prefixes: []string{"p"}})
	put(t, e, "b")
	change(t, e, func(tx *Tx) error { _, err := tx.FlushDB(3); return err })
	require.Equal(t, []string{"*"}, x.drain())
	x.read(e, key("c"))
	mode(TrackMode{On: true})
	put(t, e, "a", "b", "c", "p")
	require.Equal(t, []string{"c"}, x.drain())
}

func TestRollbackDoesNotTrackKeysForRemovedTracker(t *testing.T) {
	e, k := newEngine(t, Options{}), key("k")
	gone, staying := listen(t, e, TrackMode{}), listen(t, e, TrackMode{})
	gone.read(e, k)
	staying.read(e, k)
	l, _ := e.Lease(t.Context())
	defer l.End()
	require.NoError(t, l.Begin([]Key{k}, false))
	require.NoError(t, step(l, k, 1))
	e.RemoveTracker(&gone.Tracker)
	require.NoError(t, errOf(l.Rollback()))
	require.Equal(t, TrackStats{Clients: 1, Keys: 1, Items: 1}, trackStats(e))

	change(t, e, func(tx *Tx) error { return plus(tx, k, 1) })
	require.Empty(t, gone.drain())
	require.Equal(t, []string{"k"}, staying.drain())
	require.Zero(t, e.tracking.stale.Load())
}
