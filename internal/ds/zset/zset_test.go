package zset

import (
	"bytes"
	"cmp"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/ds/dstest"
	"github.com/residedb/reside/internal/ds/packed"
	"github.com/residedb/reside/internal/test/testenv"
)

// twin is a naive sorted set.
type twin map[string]float64

func (m twin) sorted() []Entry {
	var list []Entry
	for member, score := range m {
		list = append(list, Entry{score, []byte(member)})
	}
	slices.SortFunc(list, func(a, b Entry) int {
		return cmp.Or(cmp.Compare(a.Score, b.Score), bytes.Compare(a.Member, b.Member))
	})
	return list
}

var scores = []float64{0, 1, -1, 1.5, math.Inf(1), math.Inf(-1), 1e300, math.SmallestNonzeroFloat64}

// runModel runs a program on a sorted set and on its reference model.
func runModel(t *testing.T, program []byte) {
	z, m := new(ZSet), twin{}
	p := dstest.NewProgram(program)
	lim := []Limits{DefaultLimits(), {Packed: 5, MaxSize: 8}, {}}[p.Int(3)]
	for p.More() {
		switch op, member := p.Int(20), p.Word(); {
		case op < 4:
			by := scores[p.Int(len(scores))]
			was, there := m[string(member)]
			score, changed := z.Incr(member, by, lim)
			require.Zero(t, cmp.Compare(was+by, score), "%v + %v must not be %v", was, by, score)
			require.Equal(t, !there || (score != was && !math.IsNaN(score)), changed)
			if changed {
				m[string(member)] = score
			}
		case op < 12:
			score := float64(p.Int(30))
			if score == 29 {
				score = scores[p.Int(len(scores))]
			}
			was, there := m[string(member)]
			old, had := z.Put(member, score, lim)
			require.Equal(t, there, had)
			require.Equal(t, was, old)
			m[string(member)] = score
		case op < 17:
			_, had := m[string(member)]
			require.Equal(t, had, z.Remove(member))
			delete(m, string(member))
		case op == 17:
			z.Expect(p.Int(9), 20, 5, lim)
		case op == 18 && p.Int(2) == 0 && len(m) > 0:
			first := p.Int(len(m))
			last := first + p.Int(min(4, len(m)-first))
			for _, e := range m.sorted()[first : last+1] {
				delete(m, string(e.Member))
			}
			z.RemoveRange(first, last)
		case op == 18:
			z = z.Clone()
		default:
			was := z.Encoding()
			if z.Put(member, 1, Limits{}); m[string(member)] != 1 {
				z.Remove(member)
				delete(m, string(member))
			} else {
				m[string(member)] = 1
			}
			z.Restore(was)
			require.Equal(t, was, z.Encoding())
		}
		if p.Int(4) == 0 {
			dstest.Repack(p, z, packed.MaxLen)
		}
		require.Equal(t, len(m), z.Len())
	}
	check(t, z, m)
}

func check(t *testing.T, z *ZSet, m twin) {
	want := m.sorted()
	checkAppend(t, z, want)
	var got, back []Entry
	z.Each(0, true, func(e Entry) bool { got = append(got, e); return true })
	z.Each(z.Len()-1, false, func(e Entry) bool { back = append(back, e); return true })
	slices.Reverse(back)
	requireEntries(t, want, got)
	requireEntries(t, want, back)
	at := map[string]float64{}
	names := 0
	for i, e := range want {
		if got := z.ByRank(i); !sameEntry(e, got) {
			t.Fatalf("ByRank(%d) = %v, want %v", i, got, e)
		}
		if rank, ok := z.Rank(e.Member); !ok || rank != i {
			t.Fatalf("Rank(%q) = %d, %t, want %d", e.Member, rank, ok, i)
		}
		if score, ok := z.Score(e.Member); !ok || score != e.Score {
			t.Fatalf("Score(%q) = %v, %t, want %v", e.Member, score, ok, e.Score)
		}
		names += len(e.Member)
	}
	for i := range z.Span() {
		if z.Has(i) {
			x := z.At(i)
			at[string(x.Member)] = x.Score
		}
	}
	require.Equal(t, map[string]float64(m), at)
	_, ok := z.Rank([]byte("never there"))
	require.False(t, ok)
	for _, s := range append(scores, 7, 14.5) {
		below := func(orEqual bool) (n int) {
			for _, e := range want {
				if e.Score < s || orEqual && e.Score == s {
					n++
				}
			}
			return n
		}
		require.Equal(t, below(false), z.CountBelow(s, false), "members with a score below %v", s)
		require.Equal(t, below(true), z.CountBelow(s, true), "members with a score of at most %v", s)
	}
	switch {
	case z.big != nil:
		require.Equal(t, z.Len(), z.big.names.Len())
		checkTree(t, &z.big.order)
	case z.lex != nil:
		checkLex(t, z.lex)
	default:
		require.EqualValues(t, names, z.small.members.Data())
	}
}

// checkAppend checks Append and AppendFrom in both directions from several ranks and scores.
func checkAppend(t *testing.T, z *ZSet, want []Entry) {
	before := Entry{1, []byte("before")}
	for from := 0; from < len(want); from += 1 + len(want)/7 {
		for _, n := range []int{0, 1, 10, 100, len(want) + 1} {
			up, down := want[from:min(from+n, len(want))], slices.Clone(want[max(0, from+1-n):from+1])
			slices.Reverse(down)
			requireEntries(t, slices.Concat([]Entry{before}, up), z.Append([]Entry{before}, from, n, true))
			requireEntries(t, slices.Concat([]Entry{before}, down), z.Append([]Entry{before}, from, n, false))
		}
	}
	for _, score := range append(scores, 7, 14.5) {
		for _, orEqual := range []bool{false, true} {
			at, behind := z.CountBelow(score, !orEqual), z.CountBelow(score, orEqual)
			for _, n := range []int{0, 1, 10, 100, len(want) + 1} {
				requireEntries(t, z.Append([]Entry{before}, at, n, true), z.AppendFrom([]Entry{before}, score, orEqual, n, true))
				requireEntries(t, z.Append([]Entry{before}, behind-1, n, false), z.AppendFrom([]Entry{before}, score, orEqual, n, false))
			}
		}
	}
}

// requireEntries is require.Equal with a fast path that needs no reflection.
func requireEntries(t *testing.T, want, got []Entry) {
	if !slices.EqualFunc(want, got, sameEntry) {
		t.Helper()
		require.Equal(t, want, got)
	}
}

func sameEntry(a, b Entry) bool { return a.Score == b.Score && string(a.Member) == string(b.Member) }

// checkTree verifies the invariants of every node and the tree's counters.
func checkTree(t *testing.T, tr *tree) {
	seen := tree{names: tr.names}
	if tr.root != nil {
		checkNode(t, tr.root, &seen)
	}
	require.Equal(t, [2]int{seen.leaves, seen.branches}, [2]int{tr.leaves, tr.branches},
		"the leaf and branch counts must match the tree")
	require.Equal(t, seen.leafBytes, tr.leafBytes, "the accounted leaf bytes must match the tree")
}

// checkNode verifies the subtree at r and adds its node counts and bytes to seen.
func checkNode(t *testing.T, r *node, seen *tree) {
	require.Positive(t, r.size())
	if r.height == 0 {
		seen.leaves++
		seen.leafBytes += r.bytes()
		return
	}
	seen.branches++
	b := r.branch()
	for i, k := range b.kids[:b.count] {
		require.Equal(t, k.cell(0), b.cell(i))
		require.Equal(t, k.size(), b.counts[i])
		require.Equal(t, r.height-1, k.height)
		checkNode(t, k, seen)
	}
}

func TestModel(t *testing.T) {
	dstest.Each(t, testenv.Short[uint64](200, 50), 2000, runModel)
}

func FuzzModel(f *testing.F) {
	f.Add(dstest.Random(1, 200))
	f.Fuzz(runModel)
}

// TestBigModel uses enough members for the tree to have branch nodes, then removes most of them.
func TestBigModel(t *testing.T) {
	r := rand.New(rand.NewPCG(5, 5))
	z, m := new(ZSet), twin{}
	for _, share := range []int{9, 5, 1} { // insertions per ten operations
		for range 15_000 {
			member := nameOf(r.IntN(10_000))
			if r.IntN(10) < share {
				m[member] = float64(r.IntN(3000))
				z.Put([]byte(member), m[member], DefaultLimits())
			} else {
				z.Remove([]byte(member))
				delete(m, member)
			}
		}
		check(t, z, m)
	}
}

func TestCountLexBelow(t *testing.T) {
	for _, lim := range []Limits{DefaultLimits(), {}} {
		z := new(ZSet)
		for _, m := range []string{"b", "d", "", "dd"} {
			z.Put([]byte(m), 3, lim)
		}
		for member, want := range map[string][2]int{"": {0, 1}, "a": {1, 1}, "b": {1, 2}, "d": {2, 3}, "d\x00": {3, 3}, "dd": {3, 4}, "z": {4, 4}} {
			require.Equal(t, want[0], z.CountLexBelow([]byte(member), false), "%q", member)
			require.Equal(t, want[1], z.CountLexBelow([]byte(member), true), "%q", member)
		}
	}
}

// TestSignOfZero checks that 0 and -0 are the same score, so a member keeps its original sign.
func TestSignOfZero(t *testing.T) {
	z, minus := new(ZSet), math.Copysign(0, -1)
	z.Put([]byte("a"), minus, Limits{})
	z.Put([]byte("a"), 0, Limits{})
	score, _ := z.Score([]byte("a"))
	require.True(t, math.Signbit(score))
	require.True(t, math.Signbit(z.ByRank(0).Score))
}

// TestRankIsNotLinear checks that the number of nodes examined by a rank query grows logarithmically.
func TestRankIsNotLinear(t *testing.T) {
	big := testenv.Long(1_000_000, 100_000)
	for name, place := range map[string]func(i, n int) int{
		"in order":    func(i, _ int) int { return i },
		"backwards":   func(i, n int) int { return n - i },
		"all over":    func(i, n int) int { return i * 7919 % n },
		"same scores": func(int, int) int { return 1 },
	} {
		t.Run(name, func(t *testing.T) {
			small, large := visits(1000, place), visits(big, place)
			t.Logf("1,000 members: %d nodes, %d members: %d nodes", small, big, large)
			require.LessOrEqual(t, large, 6*fanout)
			require.LessOrEqual(t, large, 8*small)
		})
	}
}

// visits builds a set of n members and returns the maximum number of nodes examined by a sample of rank queries.
func visits(n int, place func(i, n int) int) (most int) {
	b := newBig()
	member := func(i int) []byte { return fmt.Appendf(nil, "%08d", i) }
	for i := range n {
		b.put(member(i), float64(place(i, n)))
	}
	for i := 0; i < n; i += 1 + n/500 {
		s, seen := searchKey{score: float64(place(i, n)), member: member(i)}, 0
		w, _ := b.order.descend(nil, s)
		for _, at := range w {
			seen += int(at.branch.count)
		}
		most = max(most, seen+1)
	}
	return most
}

// TestNamesOfEveryLength uses members of equal score with lengths around the inline limit, some of them prefixes of
// others. It removes them using slices that alias the set's own memory.
func TestNamesOfEveryLength(t *testing.T) {
	z, m := new(ZSet), twin{}
	for n := range 300 {
		for _, c := range []byte{0, 'a', 0xff} {
			member := append(bytes.Repeat([]byte{'a'}, n), c)
			m[string(member)] = 1
			z.Put(member, 1, Limits{})
		}
	}
	check(t, z, m)
	for left := z.Len(); left > 0; left -= 9 {
		for at := range 9 {
			e := z.ByRank((left - at) / 2)
			delete(m, string(e.Member))
			require.True(t, z.Remove(e.Member))
		}
		if left%90 == 0 {
			check(t, z, m)
		}
	}
	check(t, z, m)
	require.Zero(t, z.Len())
}

// TestLeafMemoryPerMember checks that leaves are not left half empty by splits, and are full after ordered
// insertion.
func TestLeafMemoryPerMember(t *testing.T) {
	const n = 60_000
	for name, c := range map[string]struct {
		place func(i int) int
		most  float64
	}{"all over": {func(i int) int { return i * 7919 % n }, 31}, "in order": {func(i int) int { return i }, 28}, "backwards": {func(i int) int { return n - i }, 28}} {
		b := newBig()
		for i := range n {
			b.put(fmt.Appendf(nil, "%016d", i), float64(c.place(i)))
		}
		require.Less(t, float64(b.order.bytes())/n, c.most, "%s: too many node bytes per member", name)
	}
}

// scanned adapts a ZSet to dstest.Scanner.
type scanned struct{ *ZSet }

func (s scanned) Add(name []byte)    { s.Put(name, 1, DefaultLimits()) }
func (s scanned) Remove(name []byte) { s.ZSet.Remove(name) }
func (s scanned) Scan(cursor uint64, emit func(name []byte)) uint64 {
	return s.ZSet.Scan(cursor, 3, func(e Entry) { emit(e.Member) })
}

func TestScanGuarantees(t *testing.T) {
	dstest.CheckScan(t, func() dstest.Scanner { return scanned{new(ZSet)} })
}

func TestScanContinuesInSmallEncoding(t *testing.T) {
	large := new(ZSet)
	large.grow()
	dstest.CheckScanAcrossEncodings(t, scanned{large}, scanned{new(ZSet)})
}

func TestAtIsUniform(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	for _, lim := range []Limits{DefaultLimits(), {}} {
		z, counts := new(ZSet), map[string]int{}
		for i := range 50 {
			z.Put(fmt.Appendf(nil, "m%d", i), float64(i), lim)
		}
		for range 5000 {
			counts[string(z.At(dstest.RandomSlot(r, z)).Member)]++
		}
		dstest.Uniform(t, counts, 50)
	}
}

// TestLeavesAreWellFilled inserts and removes in orders that would leave leaves nearly empty if merging considered
// only one neighbor or if every full leaf were split at its end.
func TestLeavesAreWellFilled(t *testing.T) {
	testenv.Slow(t)
	name := func(i int) []byte { return fmt.Appendf(nil, "member:%08d", i) }
	perMember := func(z *ZSet) int64 { return z.Bytes() / int64(z.Len()) }

	t.Run("descending inserts above existing members", func(t *testing.T) {
		z := New(1000, 0, Limits{})
		for i := range 600 { // full leaves
			z.Put(name(i), float64(i), Limits{})
		}
		for i := range 50_000 {
			z.Put(name(1000+i), float64(1e6-i), Limits{})
		}
		require.Less(t, perMember(z), int64(100))
	})
	t.Run("thinned from the old end", func(t *testing.T) {
		for _, keep := range []int{20, 40, 63, 100} {
			z := New(1000, 0, Limits{})
			for i := range 100_000 {
				z.Put(name(i), float64(i), Limits{})
			}
			for i := range 100_000 {
				if i%keep != 0 {
					z.Remove(name(i))
				}
			}
			require.Less(t, z.big.order.bytes()/int64(z.Len()), int64(60), keep)
		}
	})
}

func TestDescendingInsertFillsBranches(t *testing.T) {
	testenv.Slow(t)
	up, down := newBig(), newBig()
	for i := range 300_000 {
		m := fmt.Appendf(nil, "%08d", i)
		up.put(m, float64(i))
		down.put(m, float64(-i))
	}
	require.LessOrEqual(t, down.order.branches, up.order.branches*5/4)
}

func TestSplitAt(t *testing.T) {
	require.Equal(t, fanout, splitAt(fanout, false, false))
	require.Equal(t, fanout/2, splitAt(fanout, false, true))
	require.Equal(t, 1, splitAt(1, true, true))
}

func TestLeavesShrinkAsTheyEmpty(t *testing.T) {
	b := newBig()
	for i := range maxLeafEntries {
		b.put(fmt.Appendf(nil, "%08d", i), float64(i))
	}
	for i := range maxLeafEntries - 3 {
		b.remove(fmt.Appendf(nil, "%08d", i))
	}
	require.EqualValues(t, leafCapacities[0], b.order.root.capacity)
}
