package pubsub

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

// messageLog records the messages it receives.
type messageLog struct{ heard []string }

func (e *messageLog) Take(m *Message) {
	e.heard = append(e.heard, fmt.Sprintf("%d %s %s %s", m.Kind, m.Pattern, m.Channel, m.Payload))
}

// TestHub subscribes and publishes at random and compares the deliveries with a plain list of subscriptions.
func TestHub(t *testing.T) {
	type entry struct {
		s    *Subscription
		kind Kind
		name string
		ear  int
	}
	var h Hub
	r := rand.New(rand.NewPCG(1, 2))
	ears, list := make([]messageLog, 5), []entry(nil)
	fits := map[string][]string{"a": {"a", "a*", "*"}, "ab": {"ab", "a*", "*"}, "b": {"b", "*"}}
	names := []string{"a", "ab", "b", "a*", "*"}
	for range 20_000 {
		switch at := r.IntN(10); {
		case at < 3:
			e := entry{kind: Kind(r.IntN(int(Kinds))), name: names[r.IntN(len(names))], ear: r.IntN(len(ears))}
			e.s = h.Subscribe(e.kind, e.name, &ears[e.ear])
			list = append(list, e)
		case at < 6 && len(list) > 0:
			i := r.IntN(len(list))
			list[i].s.End()
			list = slices.Delete(list, i, i+1)
		default:
			m := Message{Kind: []Kind{Channel, Shard}[r.IntN(2)], Channel: []byte(names[r.IntN(3)]), Payload: []byte("x")}
			want := make([][]string, len(ears))
			n := int64(0)
			for _, e := range list {
				line := fmt.Sprintf("%d %s %s x", e.kind, "", m.Channel)
				switch {
				case e.kind == m.Kind && e.name == string(m.Channel):
				case e.kind == Pattern && m.Kind == Channel && slices.Contains(fits[string(m.Channel)], e.name):
					line = fmt.Sprintf("%d %s %s x", e.kind, e.name, m.Channel)
				default:
					continue
				}
				want[e.ear] = append(want[e.ear], line)
				n++
			}
			require.Equal(t, n, h.CountReceivers(m))
			require.Equal(t, n, h.Publish(m))
			for i := range ears {
				require.ElementsMatch(t, want[i], ears[i].heard)
				ears[i].heard = nil
			}
		}
	}
	for _, e := range list {
		e.s.End()
	}
	require.False(t, h.HasSubscribers())
	for k := range Kinds {
		require.Zero(t, h.Len(k))
		require.Empty(t, h.Names(k, nil))
	}
	require.Empty(t, h.patterns)
}

func TestNamesAndSubscribers(t *testing.T) {
	var h Hub
	for _, name := range []string{"a", "a", "ab", "c"} {
		h.Subscribe(Channel, name, new(messageLog))
	}
	names := func(pattern string) (list []string) {
		for _, n := range h.Names(Channel, []byte(pattern)) {
			list = append(list, string(n))
		}
		return list
	}
	require.ElementsMatch(t, []string{"a", "ab"}, names("a*"))
	require.Equal(t, 3, h.Len(Channel))
	require.EqualValues(t, 2, h.Subscribers(Channel, []byte("a")))
	require.Zero(t, h.Subscribers(Shard, []byte("a")))
}

// TestQueueCountsDroppedItems checks that items over the count or byte limit are dropped and that each gap is
// reported at its position.
func TestQueueCountsDroppedItems(t *testing.T) {
	q := NewQueue[int](3, 100)
	add := func(v int, size int64) {
		q.Lock()
		if at := q.Add(size); at != nil {
			*at = v
		}
		q.Unlock()
	}
	take := func(want int, lost int64) {
		t.Helper()
		v, n, ok := q.Take()
		require.True(t, ok)
		require.Equal(t, want, v)
		require.Equal(t, lost, n)
	}
	add(1, 1000) // a single item may exceed the byte limit
	add(2, 1)
	take(1, 0)
	add(3, 50)
	add(4, 51)
	add(5, 50)
	add(6, 0)
	add(7, 0)
	take(0, 1)
	take(3, 0)
	take(0, 1)
	take(5, 0)
	add(8, 0)
	take(6, 0)
	take(0, 1)
	take(8, 0)
	_, _, ok := q.Take()
	require.False(t, ok)
	<-q.Wake
	require.False(t, q.Ready())
	add(9, 0)
	require.Len(t, q.Wake, 1)
	q.End()
	add(10, 0)
	require.False(t, q.Ready())
}
