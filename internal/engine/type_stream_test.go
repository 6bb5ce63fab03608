package engine

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/ds/stream"
	"github.com/residedb/reside/internal/effect"
	"github.com/residedb/reside/internal/test/testenv"
)

func init() { mutators = append(mutators, streamMutators...) }

// onStream returns a mutator that calls fn if the key holds a stream.
func onStream(fn func(w writer, tx *Tx, k Key, s *stream.Stream) error) func(writer, *Tx, Key) error {
	return func(w writer, tx *Tx, k Key) error {
		e, err := tx.LookupNoEffects(k)
		if err != nil || e == nil || e.Kind() != Stream {
			return err
		}
		return fn(w, tx, k, e.Stream())
	}
}

func (w writer) group() []byte    { return []byte{'g', byte('0' + w.IntN(2))} }
func (w writer) consumer() []byte { return []byte{'c', byte('0' + w.IntN(3))} }
func (w writer) id() stream.ID    { return stream.ID{Ms: uint64(w.IntN(4)), Seq: uint64(w.IntN(20))} }

var streamMutators = []func(w writer, tx *Tx, k Key) error{
	func(w writer, tx *Tx, k Key) error {
		last := stream.ID{}
		if e, err := tx.LookupNoEffects(k); err != nil {
			return err
		} else if e != nil && e.Kind() == Stream {
			last = e.Stream().State().Last
		}
		for range 1 + w.IntN(4) {
			last, _ = last.Next()
			if err := tx.StreamAdd(k, last, w.words(2)...); err != nil {
				return err
			}
		}
		return nil
	},
	func(w writer, tx *Tx, k Key) error { _, err := tx.StreamDelete(k, w.id(), w.id()); return err },
	onStream(func(w writer, tx *Tx, k Key, s *stream.Stream) error {
		if last, n := s.Excess(stream.Trimming{By: stream.ByLength, Length: uint64(w.IntN(9))}); n > 0 {
			return tx.StreamTrim(k, last)
		}
		return nil
	}),
	onStream(func(w writer, tx *Tx, k Key, s *stream.Stream) error {
		st := s.State()
		if id := w.id(); id.Ms == 0 && s.CanSetLastID(id) { // the IDs of deleted entries may be used again
			st.Last = id
		}
		st.Last.Seq += uint64(w.IntN(3))
		st.Added++
		return tx.StreamState(k, st)
	}),
	func(w writer, tx *Tx, k Key) error { return tx.StreamGroup(k, w.group(), w.id(), int64(w.IntN(4))-1) },
	func(w writer, tx *Tx, k Key) error { _, err := tx.StreamGroupDrop(k, w.group()); return err },
	func(w writer, tx *Tx, k Key) error {
		return tx.StreamConsumer(k, w.group(), w.consumer(), w.now, int64(w.IntN(2))-1)
	},
	func(w writer, tx *Tx, k Key) error { return tx.StreamConsumerDrop(k, w.group(), w.consumer()) },
	onStream(func(w writer, tx *Tx, k Key, s *stream.Stream) error {
		g, c := w.group(), w.consumer()
		if s.Group(g) == nil || s.Group(g).Consumer(c) == nil {
			return nil
		}
		return tx.StreamDeliver(k, g, c, stream.Pending{ID: w.id(), Time: w.now, Count: 1}, stream.Pending{ID: w.id(), Time: w.now, Count: 2})
	}),
	onStream(func(w writer, tx *Tx, k Key, s *stream.Stream) error {
		g, c := w.group(), w.consumer()
		if s.Group(g) == nil || s.Group(g).Consumer(c) == nil {
			return nil
		}
		return tx.StreamDeliverNew(k, g, c, Delivery{w.id(), int64(w.IntN(4)) - 1, w.now, []stream.ID{w.id(), w.id()}[:w.IntN(3)]})
	}),
	func(w writer, tx *Tx, k Key) error {
		_, err := tx.StreamAcknowledge(k, w.group(), w.id(), w.id())
		return err
	},
	func(w writer, tx *Tx, k Key) error {
		return tx.StreamRelease(k, w.group(), stream.Pending{ID: w.id(), Count: 1}, stream.Pending{ID: w.id()})
	},
	onStream(func(w writer, tx *Tx, k Key, s *stream.Stream) error {
		if s.Idempotence() == nil || w.IntN(5) == 0 {
			return tx.StreamWindow(k, stream.Window{Duration: 1, Size: int64(1 + w.IntN(3))})
		}
		return tx.StreamRemember(k, w.group(), w.consumer(), w.id(), uint64(w.IntN(3)))
	}),
}

// TestStreamRollback changes one stream with small blocks, in transactions too short to save the key.
func TestStreamRollback(t *testing.T) {
	testenv.Sequential(t)
	clock := newFakeClock()
	w, k := writer{rand.New(rand.NewPCG(7, 7)), clock.ms()}, key("k")
	e := newEngine(t, Options{Clock: clock, Stripes: 1})
	e.Configure(func(c *Config) { c.Limits.Stream = stream.Limits{Entries: 3} })
	pieces := func() (all []byte) {
		change(t, e, onlyStream(w, k, func(s *stream.Stream) {
			s.Pieces(func(b []byte) { all = append(all, b...) })
			all = fmt.Append(all, s.Len(), s.RadixNodes())
			for _, g := range s.Groups() {
				if g.IndexedByTime() {
					n := 0
					g.EachIdle(func(p stream.Pending) bool {
						_, pending := g.Find(p.ID)
						n++
						return pending
					})
					require.Equal(t, g.Pending(), n)
				}
				for _, c := range g.Consumers() {
					g.EachOf(c, stream.ID{}, func(p stream.Pending) bool {
						all = fmt.Append(all, c.Name, p.ID)
						return true
					})
				}
			}
		}))
		return all
	}
	for round := range 4000 {
		if round%40 == 0 { // the mutators pick low IDs
			change(t, e, func(tx *Tx) error { return errOf(tx.Delete(k)) })
		}
		change(t, e, func(tx *Tx) error { return errOf(tx.StreamIndexByTime(k, []byte("g0"))) })
		before := pieces()
		tx := e.Begin(Plan{Keys: []Key{k}, Undo: true})
		for range w.IntN(25) {
			w.now++
			require.NoError(t, streamMutators[w.IntN(len(streamMutators))](w, tx, k))
		}
		if w.IntN(4) == 0 {
			tx.Commit()
			continue
		}
		tx.Rollback()
		require.Equal(t, before, pieces(), "round %d", round)
		checkAccounts(t, e)
	}
}

func onlyStream(w writer, k Key, fn func(s *stream.Stream)) func(*Tx) error {
	return func(tx *Tx) error {
		return onStream(func(_ writer, _ *Tx, _ Key, s *stream.Stream) error { fn(s); return nil })(w, tx, k)
	}
}

// streamShape describes streams to fill an engine with.
type streamShape struct {
	keys, entries, groups, consumers, pending, producers int
	indexed                                              bool
}

func (o streamShape) fill(tx *Tx) error {
	var errs []error
	check := func(err error) {
		if err != nil {
			errs = append(errs, err)
		}
	}
	for i := range o.keys {
		k := key("key:%d", i)
		for j := range o.entries {
			check(tx.StreamAdd(k, stream.ID{Ms: uint64(j + 1)}, []byte("field"), []byte("value")))
		}
		if o.producers > 0 {
			check(tx.StreamWindow(k, stream.MaxWindow()))
			for j := range o.entries {
				check(tx.StreamRemember(k, fmt.Append(nil, "pod:", j%o.producers), fmt.Append(nil, "message:", j), stream.ID{Ms: uint64(j + 1)}, 0))
			}
		}
		for j := range o.groups {
			g := fmt.Append(nil, "group:", j)
			check(tx.StreamGroup(k, g, stream.ID{}, 0))
			if o.indexed {
				check(errOf(tx.StreamIndexByTime(k, g)))
			}
			for c := range o.consumers {
				check(tx.StreamConsumer(k, g, fmt.Append(nil, "pod:", c), 1, 1))
			}
			for p := range o.pending {
				check(tx.StreamDeliver(k, g, fmt.Append(nil, "pod:", p%o.consumers), stream.Pending{ID: stream.ID{Ms: uint64(p + 1)}}))
			}
		}
	}
	return errors.Join(errs...)
}

func TestStreamMemoryFollowsTheHeap(t *testing.T) {
	testenv.Sequential(t)
	testenv.Slow(t)
	// The garbage of earlier tests could be freed during a measurement.
	if ranInChild(t) {
		return
	}
	const tolerance = 0.12
	for _, o := range []streamShape{
		{keys: 5000, entries: 1},
		{keys: 3000, entries: 10},
		{keys: 300, entries: 250},
		{keys: 1, entries: 100_000},
		{keys: 3000, groups: 1},
		{keys: 1000, entries: 3, groups: 1, consumers: 1, pending: 2},
		{keys: 100, entries: 100, groups: 3, consumers: 10, pending: 100},
		{keys: 1, groups: 5000},
		{keys: 1, groups: 1, consumers: 10_000},
		{keys: 1, groups: 1, consumers: 5000, pending: 15_000},
		{keys: 1, groups: 1, consumers: 3, pending: 50_000},
		{keys: 1, groups: 1, consumers: 3, pending: 50_000, indexed: true},
		{keys: 1, entries: 30_000, producers: 5},
		{keys: 1, entries: 20_000, producers: 20_000},
		{keys: 1000, entries: 5, producers: 1},
	} {
		e := newEngine(t, Options{Stripes: 1})
		heap := heapOf(func() { change(t, e, o.fill) })
		ratio := float64(e.Memory()) / float64(heap)
		t.Logf("%+v: %d bytes for each key, %.2f of that accounted", o, heap/int64(o.keys), ratio)
		require.InDelta(t, 1, ratio, tolerance, "%+v", o)
	}
}

// TestStreamUndoCostsAsMuchAsTheChange runs every stream mutator on a stream with a large group and checks that
// undo does not copy the group.
func TestStreamUndoCostsAsMuchAsTheChange(t *testing.T) {
	e := newEngine(t, Options{Stripes: 1})
	change(t, e, streamShape{keys: 1, entries: 5, groups: 1, consumers: 5000, pending: 5000}.fill)
	w, k := writer{rand.New(rand.NewPCG(1, 1)), 1}, key("key:0")
	tx, before := e.Begin(Plan{Keys: []Key{k}, Undo: true}), allocated()
	defer tx.Rollback()
	for i := range 100 {
		require.NoError(t, streamMutators[i%len(streamMutators)](w, tx, k))
		require.NoError(t, errOf(tx.StreamAcknowledge(k, []byte("group:0"), stream.ID{Ms: uint64(i + 1)})))
	}
	require.Less(t, allocated()-before, uint64(400<<10))
}

// TestStreamEffectsAreChecked checks that Apply rejects effects that are invalid for the stream.
func TestStreamEffectsAreChecked(t *testing.T) {
	e := newEngine(t, Options{})
	k := key("k")
	change(t, e, func(tx *Tx) error { return tx.StreamAdd(k, stream.ID{Ms: 5}, []byte("f"), []byte("v")) })
	change(t, e, func(tx *Tx) error { return tx.StreamGroup(k, []byte("g"), stream.ID{}, 0) })
	for _, ef := range []effect.Effect{
		{Op: effect.StreamAdd, Ints: []int64{5, 0}, Blobs: [][]byte{nil, nil}},
		{Op: effect.StreamAdd, Ints: []int64{6, 0}, Blobs: [][]byte{nil, nil, nil}},
		{Op: effect.StreamDelete, Ints: []int64{5}},
		{Op: effect.StreamState, Ints: []int64{4, 9, 0, 0, 1}},
		{Op: effect.StreamGroup, Ints: []int64{4, 9, -2}, Blobs: [][]byte{nil}},
		{Op: effect.StreamConsumer, Ints: []int64{4, 9}, Blobs: [][]byte{nil, nil}},
		{Op: effect.StreamDeliver, Ints: []int64{4, 9, 1, 1}, Blobs: [][]byte{[]byte("g"), nil}},
		{Op: effect.StreamGive, Ints: []int64{4, 9, 1, 1}, Blobs: [][]byte{[]byte("g"), nil}},
		{Op: effect.StreamRelease, Ints: []int64{4, 9}, Blobs: [][]byte{[]byte("g")}},
		{Op: effect.StreamRelease, Ints: []int64{4, 9, 1}, Blobs: [][]byte{nil}},
		{Op: effect.StreamWindow, Ints: []int64{1, 0}},
		{Op: effect.StreamRemember, Ints: []int64{5, 0, 0}, Blobs: [][]byte{nil, nil}},
	} {
		ef.Key = k.B
		tx := e.BeginKey(k)
		require.ErrorIs(t, tx.Apply(&ef), ErrMalformed, ef.Op)
		tx.Rollback()
	}
}

// TestNewStreamStateNeedsFeatureLevel2 checks that a cluster with older members can use streams, but cannot get
// released entries or idempotent IDs, whether from a command or with a whole value.
func TestNewStreamStateNeedsFeatureLevel2(t *testing.T) {
	e, k := newEngine(t, Options{}), key("key:0")
	require.True(t, e.LimitFeatureLevel(1))
	change(t, e, streamShape{keys: 1, entries: 1, groups: 1}.fill)
	released, idempotent := stream.New(), stream.New()
	released.Release(released.SetGroup([]byte("g"), stream.ID{}, 0), stream.ID{Ms: 1}, 0)
	idempotent.SetIdempotence(stream.NewIdempotence(stream.DefaultWindow()))
	tx := e.BeginKey(k)
	defer tx.Rollback()
	require.ErrorIs(t, tx.StreamRelease(k, []byte("group:0"), stream.Pending{ID: stream.ID{Ms: 1}}), ErrFeatureLevel)
	require.ErrorIs(t, tx.StreamWindow(k, stream.DefaultWindow()), ErrFeatureLevel)
	for _, s := range []*stream.Stream{released, idempotent} {
		require.ErrorIs(t, tx.Replace(k, Stream, s, 0), ErrFeatureLevel)
		require.Equal(t, 2, (&effect.Effect{Op: effect.Build, Ints: []int64{effect.Stream, 0, s.Form(), 1}}).Level())
	}
}
