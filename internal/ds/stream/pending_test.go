package stream

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/ds/btreeref"
)

// listed is a pendingList with a sorted slice as its reference model.
type listed struct {
	pendingList
	want []Pending
}

// TestPendingListModel compares pending lists and their clones with sorted slices while runs grow, split and are
// removed.
func TestPendingListModel(t *testing.T) {
	const ids = 300
	r := rand.New(rand.NewPCG(1, 2))
	all := make([]listed, 3)
	for round := range 600 {
		l := &all[r.IntN(len(all))]
		if r.IntN(3) == 0 {
			all[r.IntN(len(all))] = listed{l.clone(), slices.Clone(l.want)}
		}
		put, at, stride := r.IntN(2) == 0, r.IntN(ids), []int{1, ids - 1, 7, 113}[r.IntN(4)]
		for i := range r.IntN(ids + 50) {
			l.change(t, Pending{ID: ID{0, uint64((at + i*stride) % ids)}, Count: int64(round)}, put)
		}
		for i := range all {
			all[i].check(t, ID{}, ids)
			all[i].check(t, ID{0, r.Uint64N(ids)}, 1+r.IntN(80))
		}
	}
}

// recount returns the expected value of ps.bytes.
func (ps *pendingList) recount() int64 {
	n := ps.tail.bytes()
	if older := btreeref.Get(ps.older); older != nil {
		n += treeSize
		older.Ascend(func(s stretch) bool {
			n += slotSize + s.bytes()
			return true
		})
	}
	return n
}

func (l *listed) search(id ID) (at int, ok bool) {
	return slices.BinarySearchFunc(l.want, id, func(p Pending, id ID) int { return p.ID.Compare(id) })
}

func (l *listed) change(t *testing.T, p Pending, put bool) {
	var old Pending
	at, had := l.search(p.ID)
	if had {
		old = l.want[at]
		l.want = slices.Delete(l.want, at, at+1)
	}
	same := func(got Pending, ok bool) {
		if got != old || ok != had {
			t.Fatalf("entry %v: got %v, %v, want %v, %v", p.ID, got, ok, old, had)
		}
	}
	same(l.get(p.ID))
	if put {
		l.want = slices.Insert(l.want, at, p)
		_, got, ok := l.put(p, nil)
		same(got, ok)
	} else {
		_, got, ok := l.delete(p.ID)
		same(got, ok)
	}
}

func (l *listed) check(t *testing.T, from ID, most int) {
	var got []Pending
	l.each(from, func(p Pending) bool {
		got = append(got, p)
		return len(got) < most
	})
	at, _ := l.search(from)
	require.Len(t, l.want, l.count)
	require.Equal(t, l.recount(), l.bytes)
	require.True(t, slices.Equal(l.want[at:min(at+most, l.count)], got), "from %v", from)
	if first, last := l.edges(); l.count > 0 {
		require.Equal(t, []ID{l.want[0].ID, l.want[l.count-1].ID}, []ID{first, last})
	}
}
