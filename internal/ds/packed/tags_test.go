package packed

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/ds/dstest"
)

// An entryModel is a sequence of keys or of pairs, and the elements that it must have.
type entryModel struct {
	seq  Seq
	step int
	twin []string
}

// index returns the index of key in the twin, or -1.
func (m *entryModel) index(key string) int {
	for i := 0; i < len(m.twin); i += m.step {
		if m.twin[i] == key {
			return i
		}
	}
	return -1
}

// finds reports whether a search for key has the right result. It does not modify the sequence.
func (m *entryModel) finds(key string) bool {
	want := m.index(key)
	if m.step == 1 {
		return m.seq.Index([]byte(key)) == want
	}
	i, value := m.seq.Pair([]byte(key))
	return i == want && (i < 0 || string(value) == m.twin[i+1])
}

func (m *entryModel) push(key, value string) {
	if m.step == 1 {
		m.seq.PushKey([]byte(key), WordLen)
		m.twin = append(m.twin, key)
		return
	}
	m.seq.PushPair([]byte(key), []byte(value))
	m.twin = append(m.twin, key, value)
}

func (m *entryModel) check(t *testing.T) {
	require.Equal(t, len(m.twin), m.seq.Len())
	for i, want := range m.twin {
		if string(m.seq.At(i)) != want || !m.finds(want) {
			require.Failf(t, "wrong element or search result", "element %d, %q", i, want)
		}
	}
}

// entryKey returns one of 1,000 keys, which include the empty one. If long is set, a few make the sequence wide.
func entryKey(p *dstest.Program, long bool) string {
	switch n := p.Int(1000); {
	case n == 0:
		return ""
	case n < 3 && long:
		return strings.Repeat("w", 256*n)
	case n < 200:
		return fmt.Sprint(n)
	case n < 400:
		return fmt.Sprintf("id:%08x", n)
	default:
		return fmt.Sprintf("user%d@example.com", n)
	}
}

// runEntries grows and shrinks a sequence across the sizes at which it gains and loses its tags and its packed form. It
// returns the number of times that it has gained or lost them.
func runEntries(t *testing.T, program []byte) (transitions int) {
	p := dstest.NewProgram(program)
	m := &entryModel{step: 1 + p.Int(2)}
	long := p.Int(4) == 0
	snapshot := new(entryModel)
	goal := 0
	for p.More() {
		entries := len(m.twin) / m.step
		if entries == goal {
			goal = []int{0, 10, 30, 60, 120, 300}[p.Int(6)]
		}
		key := entryKey(p, long)
		value := strings.Repeat("v", p.Int(20))
		at := p.Int(max(entries, 1)) * m.step
		hadTags := m.seq.perTag != 0
		switch op := p.Int(32); {
		case op == 0:
			snapshot.check(t)
			snapshot = &entryModel{m.seq, m.step, slices.Clone(m.twin)}
			m.seq = m.seq.Clone()
		case op == 1:
			dstest.Repack(p, &m.seq, MaxLen)
		case op == 2:
			m.seq.ExpectEntries(p.Int(40), m.step, p.Int(800), 20, 0)
		case op < 8 && entries > 0 && m.step == 2:
			m.seq.Set(at+1, []byte(value))
			m.twin[at+1] = value
		case op < 8 && entries > 0:
			to := p.Int(entries)
			m.seq.Move(at, to)
			key = m.twin[at]
			m.twin = slices.Insert(slices.Delete(m.twin, at, at+1), to, key)
		case entries > goal || (op < 12 && entries > 0):
			key = m.twin[at]
			n := min(1+op%3/2, entries-at/m.step) * m.step
			m.seq.Delete(at, n)
			m.twin = slices.Delete(m.twin, at, at+n)
		case m.index(key) < 0:
			m.push(key, value)
		}

		if !m.finds(key) {
			require.Failf(t, "wrong search result", "key %q among %d elements", key, len(m.twin))
		}
		changed := hadTags != (m.seq.perTag != 0)
		if changed {
			transitions++
		}
		if changed || p.Int(64) == 0 {
			m.check(t)
		}
	}
	m.check(t)
	snapshot.check(t)
	return transitions
}

func TestEntriesModel(t *testing.T) {
	transitions := 0
	dstest.Each(t, 24, 25_000, func(t *testing.T, program []byte) { transitions += runEntries(t, program) })
	require.Greater(t, transitions, 50, "the programs must add and remove tags")
}

func FuzzEntries(f *testing.F) {
	f.Add(dstest.Random(1, 3000))
	f.Fuzz(func(t *testing.T, program []byte) { runEntries(t, program) })
}

func TestSearchAmongEqualTags(t *testing.T) {
	for step := 1; step <= 2; step++ {
		m := &entryModel{step: step}
		for i := 0; len(m.twin) < 400*step; i++ {
			// A few other tags make the search skip entries, and so sum their lengths from either end.
			key := fmt.Sprintf("key:%08d", i)
			if tagOf([]byte(key)) == 0 || (len(m.twin) > 20 && len(m.twin) < 350*step) {
				m.push(key, key[i%8:])
			}
		}
		require.NotZero(t, m.seq.perTag)
		m.check(t)
	}
}

// The longest elements of a sequence that is not wide give the largest stored offsets.
func TestSearchAmongLongestElements(t *testing.T) {
	for step := 1; step <= 2; step++ {
		m := &entryModel{step: step}
		for i := range 300 {
			element := fmt.Sprintf("%0255d", i)
			m.push(element, element)
		}
		require.False(t, m.seq.wide)
		m.check(t)

		m.seq.Delete(0, step)
		m.twin = m.twin[step:]
		m.check(t)
	}
}

func TestTagsOfSimilarKeysDiffer(t *testing.T) {
	for _, format := range []string{
		"%d", "%07d", "%08d", "id:%08x", "%d@example.com", "user%04d@example.com", "tenant:acme:user:%d:session:current",
	} {
		var counts [256]int
		for i := range 500 {
			counts[tagOf(fmt.Appendf(nil, format, i))]++
		}
		require.LessOrEqual(t, slices.Max(counts[:]), 10, "keys with one tag, of the form %s", format)
	}
}

func TestExpectEntriesIncludesTags(t *testing.T) {
	for n := 100; n < 300; n++ {
		var s Seq
		s.ExpectEntries(n, 1, 20*n, 20, 0)
		memory := s.first
		for i := range n {
			s.PushKey(fmt.Appendf(nil, "%020d", i), 0)
		}
		require.Same(t, memory, s.first, "%d keys", n)
	}
}

func TestSumBytes(t *testing.T) {
	for _, b := range [][]byte{dstest.Random(1, 1100), slices.Repeat([]byte{255}, 1100)} {
		want := 0
		for n, c := range b {
			require.Equal(t, want, sumBytes(b[:n]), "%d bytes", n)
			want += int(c)
		}
	}
}
