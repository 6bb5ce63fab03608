package hyperloglog

import (
	"bytes"
	"fmt"
	"math"
	"math/rand/v2"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"
)

// model is the reference model of a sketch: a plain array of registers.
type model [Count]uint8

func (m *model) add(element []byte) (changed bool) {
	register, rank := registerFor(element)
	changed = m[register] < rank
	m[register] = max(m[register], rank)
	return changed
}

func (m *model) requireSame(t *testing.T, s Sketch) {
	t.Helper()
	if s.IsSparse() {
		var err error
		s, err = s.Dense()
		require.NoError(t, err)
	}
	for i, rank := range s.Registers() {
		if int64(m[i]) != rank {
			require.Failf(t, "registers differ", "register %d is %d, want %d", i, rank, m[i])
		}
	}
}

// TestSketchMatchesModel adds elements under several sparse size limits, so that the sketch becomes dense at
// different points.
func TestSketchMatchesModel(t *testing.T) {
	for _, limit := range []int{0, 50, 500, DefaultLimit, 20_000} {
		s, m := New(), new(model)
		for i := range 20_000 {
			element := strconv.AppendInt(nil, int64(i), 10)
			var changed bool
			var err error
			s, changed, err = s.Add(element, limit)
			if err != nil || changed != m.add(element) || s.IsSparse() && len(s) > max(limit, 18) {
				require.Failf(t, "Add disagrees with the model", "element %d: %v %v, %d bytes", i, err, changed, len(s))
			}
			if i%1999 == 0 {
				m.requireSame(t, s)
			}
		}
		m.requireSame(t, s)
		require.Equal(t, limit == 20_000, s.IsSparse())
	}
}

// TestSparseMergesEqualRuns sets registers to a few distinct ranks, so that runs are often split and merged.
func TestSparseMergesEqualRuns(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	s, m := New(), new(model)
	for range 2000 {
		i, rank := r.IntN(300), uint8(1+r.IntN(3))
		var err error
		s, _, err = s.raise(i, rank, math.MaxInt)
		require.NoError(t, err)
		m[i] = max(m[i], rank)
		m.requireSame(t, s)
	}
	require.Less(t, len(s), headerSize+2+150, s.Runs())
}

// TestEstimates checks that all representations give the same estimate and that it is within 3% of the true count.
func TestEstimates(t *testing.T) {
	s, all := New(), new(Registers)
	for n := 1; n <= 100_000; n++ {
		var err error
		s, _, err = s.Add(fmt.Appendf(nil, "element %d", n), 10_000)
		require.NoError(t, err)
		if n&(n-1) != 0 {
			continue
		}
		estimate, err := s.Count()
		require.NoError(t, err)
		require.InDelta(t, n, estimate, max(1, float64(n)*0.03), "%d elements", n)
		require.NoError(t, all.Merge(s))
		require.Equal(t, estimate, all.Count())
		if s.IsSparse() {
			d, err := s.Dense()
			require.NoError(t, err)
			again, err := d.Count()
			require.NoError(t, err)
			require.Equal(t, estimate, again)
		}
	}
	n, err := New().Count()
	require.NoError(t, err)
	require.Zero(t, n)
	require.NoError(t, SelfTest())
}

// TestMerge merges sparse and dense sketches.
func TestMerge(t *testing.T) {
	r := rand.New(rand.NewPCG(3, 4))
	for range 50 {
		var sources []Sketch
		for range 3 {
			s := New()
			for range r.IntN(3) * r.IntN(1500) {
				s, _, _ = s.Add(strconv.AppendInt(nil, r.Int64N(5000), 10), 500)
			}
			sources = append(sources, s)
		}
		all, m, isDense := new(Registers), new(model), false
		for _, s := range sources {
			isDense = isDense || !s.IsSparse()
			d, err := s.Dense()
			if !s.IsSparse() {
				d, err = s, nil
			}
			require.NoError(t, err)
			for i, rank := range d.Registers() {
				m[i] = max(m[i], uint8(rank))
			}
			require.NoError(t, all.Merge(s))
		}
		s, err := all.Into(bytes.Clone(sources[0]), DefaultLimit)
		require.NoError(t, err)
		m.requireSame(t, s)
		require.Equal(t, !isDense, s.IsSparse())
		require.NotZero(t, s.Estimate()&Stale)
	}
}

// FuzzSketch checks that every operation on arbitrary bytes returns either a result or an error.
func FuzzSketch(f *testing.F) {
	small, _, _ := New().Add([]byte("a"), DefaultLimit)
	big, _ := small.Dense()
	for _, s := range []Sketch{New(), small, small[:17], big, big[:100], append(bytes.Clone(small), 0x7f), append(bytes.Clone(small), 0x41, 0)} {
		f.Add([]byte(s), []byte("b"))
	}
	f.Fuzz(func(t *testing.T, b, element []byte) {
		s, ok := Of(b)
		if !ok {
			return
		}
		if s.IsSparse() {
			_ = s.Runs()
		}
		n, err := s.Count()
		all := new(Registers)
		require.Equal(t, err, all.Merge(s))
		if err == nil {
			require.Equal(t, n, all.Count())
		}
		merged, mergeErr := all.Into(bytes.Clone(s), DefaultLimit)
		grown, _, addErr := Sketch(bytes.Clone(s)).Add(element, DefaultLimit)
		if err != nil {
			return
		}
		require.NoError(t, mergeErr)
		require.NoError(t, addErr)
		again, err := merged.Count()
		require.NoError(t, err)
		require.Equal(t, n, again)
		_, err = grown.Count()
		require.NoError(t, err)
	})
}

func BenchmarkSketch(b *testing.B) {
	few, many := New(), New()
	for i := range 100_000 {
		element := strconv.AppendInt(nil, int64(i), 10)
		if i < 500 {
			few, _, _ = few.Add(element, DefaultLimit)
		}
		many, _, _ = many.Add(element, DefaultLimit)
	}
	for name, s := range map[string]Sketch{"sparse": few, "dense": many} {
		b.Run("op=count/"+name, func(b *testing.B) {
			for b.Loop() {
				_, _ = s.Count()
			}
		})
		b.Run("op=merge/"+name, func(b *testing.B) {
			all := new(Registers)
			for b.Loop() {
				_ = all.Merge(s)
			}
		})
		b.Run("op=add/"+name, func(b *testing.B) {
			element := []byte("12345")
			for b.Loop() {
				_, _, _ = s.Add(element, DefaultLimit)
			}
		})
	}
}
