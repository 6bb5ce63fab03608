package persisttest

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"
	"strings"

	"github.com/residedb/reside/internal/ds/bloom"
	"github.com/residedb/reside/internal/ds/stream"
	"github.com/residedb/reside/internal/effect"
	"github.com/residedb/reside/persist"
)

func emptyBackend(p snapshotFixture) error {
	r, err := p.open().Open(p.ctx)
	switch {
	case err == nil:
		return errors.Join(errors.New("Open found a snapshot in an empty backend"), r.Close())
	case !errors.Is(err, persist.ErrNoSnapshot):
		return fmt.Errorf("Open returned %w, want persist.ErrNoSnapshot", err)
	}
	return nil
}

func committed(p snapshotFixture) error {
	want := contentOf(1000, 3, 5, 100)
	s := p.open()
	if err := p.save(s, want); err != nil {
		return err
	}
	if err := p.find(s, want); err != nil {
		return err
	}
	if err := p.find(p.open(), want); err != nil {
		return fmt.Errorf("after reopening the backend: %w", err)
	}
	return nil
}

func numbers(p snapshotFixture) error {
	for _, about := range []persist.Snapshot{
		{History: "00000000000000000000000000000000"},
		{History: "ffffffffffffffffffffffffffffffff", Position: math.MaxInt64, Clock: math.MaxInt64, Databases: 1 << 20},
		{History: "0123456789abcdef0123456789abcdef", Position: 1, Clock: -1, Databases: 1, Parts: 1},
	} {
		want := content{about: about}
		if err := errors.Join(p.save(p.open(), want), p.find(p.open(), want)); err != nil {
			return err
		}
	}
	return nil
}

func noChunks(p snapshotFixture) error {
	want := contentOf(0, 64, 0, 0)
	return errors.Join(p.save(p.open(), want), p.find(p.open(), want))
}

func unfinished(p snapshotFixture) error {
	old := contentOf(2000, 2, 3, 100)
	s := p.open()
	if err := p.save(s, old); err != nil {
		return err
	}
	w, err := p.begin(s, contentOf(2100, 2, 3, 200))
	if err != nil {
		return err
	}
	if err := p.find(s, old); err != nil {
		return errors.Join(fmt.Errorf("while a newer snapshot is being written: %w", err), w.Abort())
	}
	// Simulate a crash: the snapshot is neither committed nor aborted.
	if err := p.find(p.open(), old); err != nil {
		return fmt.Errorf("after reopening a backend with an unfinished snapshot: %w", err)
	}
	next := contentOf(2200, 2, 3, 300)
	return errors.Join(p.save(p.open(), next), p.find(p.open(), next))
}

func aborted(p snapshotFixture) error {
	old := contentOf(3000, 2, 3, 100)
	s := p.open()
	if err := p.save(s, old); err != nil {
		return err
	}
	w, err := p.begin(s, contentOf(3100, 2, 3, 100))
	if err != nil {
		return err
	}
	if err := w.Abort(); err != nil {
		return fmt.Errorf("Abort: %w", err)
	}
	if err := errors.Join(p.find(s, old), p.find(p.open(), old)); err != nil {
		return err
	}
	next := contentOf(3200, 2, 3, 100)
	return errors.Join(p.save(s, next), p.find(s, next))
}

func abortedLate(p snapshotFixture) error {
	want := contentOf(4000, 2, 3, 100)
	s := p.open()
	w, err := p.begin(s, want)
	if err != nil {
		return err
	}
	if err := w.Commit(); err != nil {
		return fmt.Errorf("Commit: %w", err)
	}
	if err := w.Abort(); err != nil {
		return fmt.Errorf("Abort: %w", err)
	}
	return errors.Join(p.find(s, want), p.find(p.open(), want))
}

// newest checks that Open returns the last committed snapshot even if its position is lower than an earlier one's,
// as after point-in-time recovery, or equal to it.
func newest(p snapshotFixture) error {
	s := p.open()
	for i, position := range []int64{9000, 10_000, 4500, 4500, 0} {
		want := contentOf(position, 2, 3, 100+i)
		want.about.History = fmt.Sprintf("%032x", i)
		if err := errors.Join(p.save(s, want), p.find(s, want), p.find(p.open(), want)); err != nil {
			return fmt.Errorf("at position %d: %w", position, err)
		}
		if i%2 == 0 {
			s = p.open()
		}
	}
	return nil
}

func concurrent(p snapshotFixture) error {
	want := contentOf(5000, 16, 50, 4<<10)
	if err := p.saveConcurrently(p.open(), want); err != nil {
		return err
	}
	return p.find(p.open(), want)
}

func manyParts(p snapshotFixture) error {
	want := contentOf(6000, 2000, 0, 0)
	for _, part := range []int{0, 7, 1024, 1999} {
		for i := range 3 {
			want.add(part, i+1, keysOf(6000, part, i, i+1, 100))
		}
	}
	return errors.Join(p.saveConcurrently(p.open(), want), p.find(p.open(), want))
}

func bigChunks(p snapshotFixture) error {
	want := contentOf(7000, 2, 2, 3<<20)
	for i, size := range []int{1, 64 << 10, 1<<20 - 1, 1<<20 + 1} {
		want.add(1, 1, keysOf(7000, 1, 10+i, 1, size))
	}
	return errors.Join(p.saveConcurrently(p.open(), want), p.find(p.open(), want))
}

// longKeys checks keys of every type that span many chunks and are written concurrently in several parts.
func longKeys(p snapshotFixture) error {
	want := contentOf(7500, 6, 2, 100)
	const chunks = 20
	for kind, of := range longValues(50 * chunks) {
		key := fmt.Appendf(nil, "long %d", kind)
		each := (of.elements + chunks - 1) / chunks
		for i := 0; i < of.elements; i += each {
			op := effect.Extend
			keys := 0
			var ints []int64
			if i == 0 {
				op = effect.Build
				keys = 1
				ints = []int64{kind, 1_800_000_000_000, of.form, of.len}
			}
			var blobs [][]byte
			for j := i; j < min(i+each, of.elements); j++ {
				blobs = append(blobs, of.element(fmt.Appendf(nil, "element %d", j), j)...)
			}
			want.add(int(kind)%6, keys, effect.Append(nil, false, op, 1, key, ints, blobs))
		}
	}
	return errors.Join(p.saveConcurrently(p.open(), want), p.find(p.open(), want))
}

// longValue describes a test value with many elements.
type longValue struct {
	form, len int64 // as in effect.Build
	elements  int
	element   func(e []byte, i int) [][]byte
}

// longValues returns a test value for each data type, keyed by effect kind. Most have n elements.
func longValues(n int) map[int64]longValue {
	bits := make([]byte, 4<<10)
	pieces := streamOf(n)
	bits[1000] = 1
	filter := filterOf(n)
	document := []byte(`{"z":1.0,"a":[` + strings.Repeat(`"element",`, n) + `1]}`)
	return map[int64]longValue{
		effect.String: {0, int64(n * len(bits)), n, func([]byte, int) [][]byte { return [][]byte{bits} }}, // a bitmap
		effect.List:   {0, int64(n), n, func(e []byte, _ int) [][]byte { return [][]byte{e} }},
		effect.Set:    {0, int64(n), n, func(e []byte, _ int) [][]byte { return [][]byte{e} }},
		effect.ZSet: {0, int64(n), n, func(e []byte, i int) [][]byte {
			return [][]byte{e, binary.BigEndian.AppendUint64(nil, math.Float64bits(float64(i)))}
		}},
		effect.Hash:   {0, int64(n), n, func(e []byte, i int) [][]byte { return [][]byte{e, fmt.Appendf(nil, "%d", i), nil} }},
		effect.Stream: {stream.FormOf(pieces), int64(n), n, func(_ []byte, i int) [][]byte { return pieces[i : i+1] }},
		effect.JSON:   {0, 1, 1, func([]byte, int) [][]byte { return [][]byte{document} }},
		effect.Bloom:  {0, int64(filter.Len()), filter.Len(), func(_ []byte, i int) [][]byte { return [][]byte{filter.Piece(i)} }},
	}
}

// filterOf returns a Bloom filter of about 40 pieces that holds n items.
func filterOf(n int) *bloom.Filter {
	h, _ := bloom.NewHeader(bloom.Params{ErrorRate: 0.01, Capacity: 1_000_000, Expansion: 2}) // within the limits
	f := bloom.New(h)
	for i := range n {
		_, _ = f.Add(fmt.Appendf(nil, "item %d", i), nil) // within the capacity
	}
	return f
}

// streamOf returns a test Redis stream serialized as n pieces, the units in which effects carry a stream. It has
// single-entry blocks, one group with two consumers, and pending entries.
func streamOf(n int) (pieces [][]byte) {
	s := stream.New()
	g := s.SetGroup([]byte("group"), stream.ID{Ms: 7}, 7)
	ada := s.AddConsumer(g, []byte("ada"), 1_700_000_000_000, 1_600_000_000_000)
	bob := s.AddConsumer(g, []byte("bob"), 1_700_000_000_000, -1)
	for i := range n {
		id := stream.ID{Ms: uint64(i/5 + 1), Seq: uint64(i % 5)}
		if i%3 > 0 {
			s.Add(id, [][]byte{[]byte("field"), fmt.Appendf(nil, "value %d", i)}, stream.Limits{Entries: 1})
		} else {
			s.Deliver(g, []*stream.Consumer{ada, bob}[i%2], stream.Pending{ID: id, Time: 1_600_000_000_000, Count: int64(i)})
		}
		if s.Len() == n {
			break
		}
	}
	s.Pieces(func(piece []byte) { pieces = append(pieces, bytes.Clone(piece)) })
	return pieces
}

// owned checks that the caller owns the bytes returned by Next: it overwrites them and verifies that other chunks
// and the stored snapshot are unaffected.
func owned(fixture snapshotFixture) error {
	want := contentOf(8000, 2, 10, 1000)
	snapshotter := fixture.open()
	if err := fixture.save(snapshotter, want); err != nil {
		return err
	}
	r, err := snapshotter.Open(fixture.ctx)
	if err != nil {
		return fmt.Errorf("Open: %w", err)
	}
	var all []persist.Chunk
	for {
		c, err := r.Next()
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return errors.Join(fmt.Errorf("Next: %w", err), r.Close())
		}
		for i := range c.Effects {
			c.Effects[i] = byte(len(all))
		}
		all = append(all, c)
	}
	for n, c := range all {
		for _, b := range c.Effects {
			if b != byte(n) {
				return errors.Join(fmt.Errorf("the bytes of chunk %d changed after Next returned it", n), r.Close())
			}
		}
	}
	return errors.Join(r.Close(), fixture.find(snapshotter, want))
}

func endedEarly(p snapshotFixture) error {
	want := contentOf(8500, 4, 10, 10_000)
	s := p.open()
	if err := p.save(s, want); err != nil {
		return err
	}
	for n := range 3 {
		r, err := s.Open(p.ctx)
		if err != nil {
			return fmt.Errorf("Open: %w", err)
		}
		for range n {
			if _, err := r.Next(); err != nil {
				return errors.Join(fmt.Errorf("Next: %w", err), r.Close())
			}
		}
		if err := r.Close(); err != nil {
			return fmt.Errorf("Close: %w", err)
		}
	}
	next := contentOf(8600, 4, 10, 1000)
	return errors.Join(p.find(s, want), p.save(s, next), p.find(s, next))
}

func end(p snapshotFixture) error {
	s := p.open()
	if err := p.save(s, contentOf(8700, 1, 1, 100)); err != nil {
		return err
	}
	r, err := s.Open(p.ctx)
	if err != nil {
		return fmt.Errorf("Open: %w", err)
	}
	if _, err = r.Next(); err != nil {
		return errors.Join(fmt.Errorf("Next: %w", err), r.Close())
	}
	for range 3 {
		if _, err := r.Next(); !errors.Is(err, io.EOF) {
			return errors.Join(fmt.Errorf("Next returned %w, want io.EOF", err), r.Close())
		}
	}
	return r.Close()
}

func cancelledBefore(p snapshotFixture) error {
	old := contentOf(8800, 1, 1, 100)
	s := p.open()
	if err := p.save(s, old); err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(p.ctx)
	cancel()
	if w, err := s.Create(ctx, old.about); !errors.Is(err, context.Canceled) {
		if err == nil {
			err = w.Abort()
		}
		return fmt.Errorf("Create returned %w, want context.Canceled", orNil(err))
	}
	if r, err := s.Open(ctx); !errors.Is(err, context.Canceled) {
		if err == nil {
			err = r.Close()
		}
		return fmt.Errorf("Open returned %w, want context.Canceled", orNil(err))
	}
	return p.find(s, old)
}

// orNil returns err, or an error with the text "nil" if err is nil, for use with %w.
func orNil(err error) error {
	if err == nil {
		return errors.New("nil")
	}
	return err
}

func cancelledWhile(fixture snapshotFixture) error {
	old := contentOf(8900, 2, 3, 100)
	snapshotter := fixture.open()
	if err := fixture.save(snapshotter, old); err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(fixture.ctx)
	defer cancel()
	r, err := snapshotter.Open(ctx)
	if err != nil {
		return fmt.Errorf("Open: %w", err)
	}
	w, err := snapshotFixture{ctx, fixture.open}.begin(snapshotter, contentOf(9000, 2, 3, 100))
	if err != nil {
		return errors.Join(err, r.Close())
	}
	cancel()
	if _, err := r.Next(); !errors.Is(err, context.Canceled) {
		return errors.Join(fmt.Errorf("Next returned %w, want context.Canceled", orNil(err)), r.Close(), w.Abort())
	}
	err = w.Write(persist.Chunk{Effects: []byte("x")})
	if !errors.Is(err, context.Canceled) {
		return errors.Join(fmt.Errorf("Write returned %w, want context.Canceled", orNil(err)), r.Close(), w.Abort())
	}
	if err := w.Commit(); !errors.Is(err, context.Canceled) {
		return errors.Join(fmt.Errorf("Commit returned %w, want context.Canceled", orNil(err)), r.Close())
	}
	return errors.Join(r.Close(), fixture.find(snapshotter, old), fixture.find(fixture.open(), old))
}
