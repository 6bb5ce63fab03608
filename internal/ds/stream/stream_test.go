package stream

import (
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/ds/btreeref"
	"github.com/residedb/reside/internal/ds/dstest"
)

// model is the reference model of a stream: a slice of entries.
type model struct {
	all   []modelEntry
	state State
}

type modelEntry struct {
	id    ID
	pairs string
}

// harness holds a stream, its model, and earlier clones that must not change.
type harness struct {
	t    *testing.T
	p    *dstest.Program
	lim  Limits
	s    *Stream
	m    model
	past []*harness
	u    *Undo // nil outside of undo
}

func (w *harness) nextID() ID {
	id := w.m.state.Last
	if w.p.Int(3) == 0 {
		return ID{id.Ms + uint64(w.p.Int(300)) + 1, uint64(w.p.Int(9000))}
	}
	id, _ = id.Next()
	return id
}

func (w *harness) add() {
	pairs := [][]byte{[]byte("name"), w.p.Word()}
	for range w.p.Int(3) {
		pairs = append(pairs, w.p.Word(), w.p.Word())
	}
	id := w.nextID()
	w.s.Add(id, pairs, w.lim)
	w.m.all = append(w.m.all, modelEntry{id, fmt.Sprintf("%q", pairs)})
	w.m.state.Last = id
	w.m.state.Added++
}

func (w *harness) delete() {
	if len(w.m.all) == 0 {
		require.False(w.t, w.s.Delete(ID{7, 7}, w.u))
		return
	}
	w.deleteAt(w.p.Int(len(w.m.all)))
}

func (w *harness) deleteAt(i int) {
	id := w.m.all[i].id
	require.True(w.t, w.s.Delete(id, w.u))
	require.False(w.t, w.s.Delete(id, w.u))
	w.m.all = slices.Delete(slices.Clone(w.m.all), i, i+1)
	if w.m.state.MaxDeleted.Before(id) {
		w.m.state.MaxDeleted = id
	}
}

func (w *harness) trim() {
	left := w.p.Int(len(w.m.all) + 1)
	t := Trimming{By: ByLength, Length: uint64(left), Blocks: w.p.Int(2) == 0}
	if w.p.Int(2) == 0 && left < len(w.m.all) {
		t = Trimming{By: ByID, ID: w.m.all[len(w.m.all)-left-1].id, Blocks: t.Blocks}
		left++
	}
	last, n := w.s.Excess(t)
	if !t.Blocks {
		require.Equal(w.t, len(w.m.all)-left, n)
	}
	require.LessOrEqual(w.t, n, len(w.m.all)-left)
	if n > 0 {
		w.s.Trim(last, w.u)
	}
	w.m.all = w.m.all[n:]
}

// deleteLast deletes some of the last entries.
func (w *harness) deleteLast() {
	for range w.p.Int(20) {
		if n := len(w.m.all); n > 1 {
			w.deleteAt(n - 1)
		}
	}
}

// setID lowers the last ID to that of the last entry, so that later IDs can be reused.
func (w *harness) setID() {
	if n := len(w.m.all); n > 0 {
		w.m.state.Last = w.m.all[n-1].id
		w.s.SetState(w.m.state, w.u)
	}
}

// undo makes some changes and reverts them, last first. A clone may be taken in between.
func (w *harness) undo() {
	all, state, before := w.m.all, w.m.state, piecesOf(w.s)
	var inverses []func()
	for range w.p.Int(12) {
		m, u := w.s.Mark(), w.s.NewUndo()
		inverse := func() { w.s.Revert(u) }
		switch w.u = u; w.p.Int(8) {
		case 0:
			w.delete()
			w.delete()
		case 1:
			w.trim()
		case 2:
			w.deleteLast()
			inverses = append(inverses, inverse)
			u := w.s.NewUndo()
			w.u, inverse = u, func() { w.s.Revert(u) }
			w.setID()
		case 3:
			w.keepClone()
		default:
			w.add()
			inverse = func() { w.s.TruncateTo(m) }
		}
		inverses = append(inverses, inverse)
	}
	for _, inverse := range slices.Backward(inverses) {
		inverse()
	}
	w.u, w.m.all, w.m.state = nil, slices.Clip(all), state
	require.Equal(w.t, before, piecesOf(w.s))
}

func piecesOf(s *Stream) (all []byte) {
	s.Pieces(func(b []byte) { all = append(all, b...) })
	return all
}

func (w *harness) keepClone() {
	w.past = append(w.past, &harness{t: w.t, s: w.s.Clone(), m: model{slices.Clone(w.m.all), w.m.state}})
}

func (w *harness) step() {
	switch n := w.p.Int(100); {
	case n < 70:
		w.add()
	case n < 80:
		w.delete()
	case n < 84:
		w.trim()
	case n < 86:
		w.deleteLast()
		w.setID()
	case n < 90:
		w.undo()
	case n < 93:
		w.keepClone()
	case n < 95:
		w.s, w.m.all = w.s.Clone(), slices.Clip(w.m.all)
	case n < 97:
		w.rebuild()
	default:
		w.check()
	}
}

// rebuild replaces the stream with one reassembled from its pieces.
func (w *harness) rebuild() {
	n, c := 0, new(Stream)
	w.s.Pieces(func(b []byte) {
		require.NoError(w.t, c.AddPiece(slices.Clone(b)))
		n++
	})
	require.Equal(w.t, w.s.Len(), n)
	require.Equal(w.t, w.s.Len(), c.Len())
	w.s = c
}

func list(s *Stream, first, last ID, read func(ID, ID, func(*Entry) bool)) (all []modelEntry) {
	read(first, last, func(e *Entry) bool {
		pairs, _ := e.Append(nil, nil)
		all = append(all, modelEntry{e.ID, fmt.Sprintf("%q", pairs)})
		return true
	})
	return all
}

func (w *harness) check() {
	require.Equal(w.t, len(w.m.all), w.s.Entries())
	require.Equal(w.t, w.m.state, w.s.State())
	first, last := ID{}, Max
	want := w.m.all
	if w.p != nil && len(want) > 0 {
		i := w.p.Int(len(want))
		j := i + w.p.Int(len(want)-i)
		want, first, last = want[i:j+1], want[i].id, want[j].id
	}
	require.Equal(w.t, append([]modelEntry(nil), want...), list(w.s, first, last, w.s.Range))
	back := list(w.s, first, last, w.s.Backward)
	slices.Reverse(back)
	require.Equal(w.t, append([]modelEntry(nil), want...), back)
	w.checkBytes()
}

func (w *harness) checkBytes() {
	bytes, n := New().Bytes()+slotSize*int64(max(w.s.Blocks()-1, 0)), 0
	if btreeref.Get(w.s.older) != nil {
		bytes += treeSize
	}
	w.s.ascend(ID{}, func(b *block) bool {
		bytes += b.bytes()
		n += int(b.live)
		_, reason := parseBlock(b.id, b.appendTo(nil))
		require.Empty(w.t, reason)
		require.Len(w.t, b.appendTo(nil), b.size())
		return true
	})
	require.Equal(w.t, bytes, w.s.Bytes())
	require.Equal(w.t, n, w.s.Entries())
}

// TestModel runs random calls on a stream and on a list.
func TestModel(t *testing.T) {
	dstest.Each(t, 60, 3000, func(t *testing.T, program []byte) {
		w := &harness{t: t, p: dstest.NewProgram(program), s: New()}
		w.lim = []Limits{DefaultLimits(), {0, 5}, {200, 0}, {4096, 1}, {0, 0}}[w.p.Int(5)]
		for w.p.More() {
			w.step()
		}
		w.check()
		for _, old := range w.past {
			old.check()
		}
	})
}
