package stream

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/testenv"
)

// indexed is a stream with one group, and the name of the owner of each pending entry as its reference model.
type indexed struct {
	*Stream
	owners map[ID]string
}

// TestConsumerIndexModel checks the consumers' indexes in a stream and its clones while the group's runs grow, split
// and are removed.
func TestConsumerIndexModel(t *testing.T) {
	testenv.Slow(t)
	const ids = 3000 // enough for an index with several runs of its own
	r := rand.New(rand.NewPCG(1, 2))
	all := make([]indexed, 2)
	for i := range all {
		all[i] = indexed{New(), map[ID]string{}}
		all[i].SetGroup([]byte("g"), ID{}, 0)
	}
	for range 300 {
		m := all[r.IntN(len(all))]
		if r.IntN(5) == 0 {
			all[r.IntN(len(all))] = indexed{m.Clone(), maps.Clone(m.owners)}
		}
		deliver, at, stride := r.IntN(2) == 0, r.IntN(ids), []int{1, ids - 1, 7, 113}[r.IntN(4)]
		consumers, batch := []int{1, 3, 40}[r.IntN(3)], []int{1, 10, 100}[r.IntN(3)]
		for i := range r.IntN(ids + 500) {
			if id := (ID{1, uint64((at + i*stride) % ids)}); deliver {
				m.deliver(id, fmt.Sprint(i/batch%consumers))
			} else {
				m.Acknowledge(m.groups[0], id)
				delete(m.owners, id)
			}
		}
		if name := fmt.Sprint(r.IntN(10)); m.groups[0].Consumer([]byte(name)) != nil {
			m.DropConsumer(m.groups[0], m.groups[0].Consumer([]byte(name)))
			maps.DeleteFunc(m.owners, func(_ ID, owner string) bool { return owner == name })
		}
		for _, m := range all {
			m.check(t, ID{1, r.Uint64N(ids)})
		}
	}
}

func (m indexed) deliver(id ID, name string) {
	g := m.groups[0]
	c := g.Consumer([]byte(name))
	if c == nil {
		c = m.AddConsumer(g, []byte(name), 0, 0)
	}
	m.Deliver(g, c, Pending{ID: id})
	m.owners[id] = name
}

// check compares each consumer's entries, starting at the given ID, with the model. It also checks that each index
// has no other runs than necessary, and that the group's memory count is correct.
func (m indexed) check(t *testing.T, from ID) {
	g, owned := m.groups[0], map[string][]ID{}
	for _, id := range slices.SortedFunc(maps.Keys(m.owners), ID.Compare) {
		owned[m.owners[id]] = append(owned[m.owners[id]], id)
	}
	require.Len(t, m.owners, g.Pending())
	var bytes int64
	for _, c := range g.Consumers() {
		want := owned[c.Name]
		require.Len(t, want, c.Pending())
		var bounds, index, got []ID
		for _, id := range want {
			s, _, _ := g.pending.find(id)
			bounds = append(bounds, s.from)
		}
		c.runs.each(ID{}, func(p Pending) bool { index = append(index, p.ID); return true })
		require.True(t, slices.Equal(slices.Compact(bounds), index), "index of consumer %s", c.Name)

		g.EachOf(c, from, func(p Pending) bool { got = append(got, p.ID); return len(got) < 50 })
		at, _ := slices.BinarySearchFunc(want, from, ID.Compare)
		require.True(t, slices.Equal(want[at:min(at+50, len(want))], got), "entries of consumer %s", c.Name)
		bytes += c.bytes()
	}
	require.Equal(t, bytes, g.consumerBytes)
}
