package zset

import (
	"bytes"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/ds/dstest"
	"github.com/residedb/reside/internal/test/testenv"
)

func newLexSet() *ZSet { return &ZSet{lex: new(lexTree)} }

// numbered returns a set in the lexicographic encoding whose members are numberedMember(0) to numberedMember(n-1).
func numbered(n int) *ZSet {
	z := newLexSet()
	for i := range n {
		z.Put(numberedMember(i), 0, Limits{})
	}
	return z
}

func numberedMember(i int) []byte { return fmt.Appendf(nil, "a member with the number %08d", i) }

// checkLex verifies the invariants of every node, and the accounted memory.
func checkLex(t *testing.T, tree *lexTree) {
	t.Helper()
	c := lexChecker{t: t, leafDepth: -1}
	c.check(&tree.root, 0)
	require.Equal(t, c.bytes, tree.bytes, "the accounted bytes must match the tree")
	require.NotEqual(t, 1, len(tree.root.children), "the root must not have a single child")
}

// A lexChecker walks a tree in order.
type lexChecker struct {
	t         *testing.T
	bytes     int64
	leafDepth int
	previous  []byte // the last member or separator; nil before the first
	mayRepeat bool   // previous is a separator, which the next member may equal
}

func (c *lexChecker) check(n *lexNode, depth int) {
	c.bytes += n.bytes()
	if n.oversized() || (n.count == 0 && depth > 0) {
		c.t.Fatalf("node has %d members, %d children and %d bytes", n.count, len(n.children), len(n.strings))
	}
	if n.isLeaf() {
		if c.leafDepth < 0 {
			c.leafDepth = depth
		}
		if depth != c.leafDepth || n.count != n.strings.len() {
			c.t.Fatalf("leaf at depth %d, want %d, has %d members, want %d", depth, c.leafDepth, n.strings.len(), n.count)
		}
		for i := range n.count {
			c.next(n.strings.at(i), false)
		}
		return
	}
	require.Equal(c.t, countOf(n.children), n.count)
	require.Equal(c.t, len(n.children)-1, n.strings.len())
	for i := range n.children {
		if i > 0 {
			c.next(n.strings.at(i-1), true)
		}
		c.check(&n.children[i], depth+1)
	}
}

func (c *lexChecker) next(s []byte, isSeparator bool) {
	if order := bytes.Compare(c.previous, s); c.previous != nil && (order > 0 || (order == 0 && !c.mayRepeat)) {
		c.t.Fatalf("%.40q does not sort after %.40q", s, c.previous)
	}
	c.previous = s
	c.mayRepeat = isSeparator
}

// visited returns the entries of v.
func visited(v *Visit) (all []Entry) {
	defer v.Close()
	for more := true; more; {
		more = v.Read(batch)
		v.Each(func(e Entry) { all = append(all, Entry{e.Score, bytes.Clone(e.Member)}) })
	}
	return all
}

func cloneEntries(z *ZSet) []Entry {
	all := z.Append(nil, 0, z.Len(), true)
	for i := range all {
		all[i].Member = bytes.Clone(all[i].Member)
	}
	return all
}

// lexMember returns a member with few distinct bytes. Some have a long common prefix, or a suffix that fills a leaf.
func lexMember(p *dstest.Program) []byte {
	member := bytes.Repeat([]byte{'p'}, []int{0, 0, 0, 0, 0, 9, 300, lexBranchBytes / 3}[p.Int(8)])
	for range p.Int(9) {
		member = append(member, "\x00a\xff"[p.Int(3)])
	}
	return append(member, make([]byte, []int{0, 0, 0, 20, 20, 100, 500, lexLeafBytes + 1}[p.Int(8)])...)
}

// runLexModel runs a program on a set in the lexicographic encoding and on one in the general encoding.
func runLexModel(t *testing.T, program []byte) {
	lex, general := newLexSet(), &ZSet{big: newBig()}
	p := dstest.NewProgram(program)
	var visit *Visit
	var visitWant []Entry

	// The sets grow during the first half of the program, and shrink afterwards.
	const bytesPerStep = 10
	for step := 0; p.More(); step++ {
		adds := 70
		if step > len(program)/bytesPerStep/2 {
			adds = 10
		}
		member := lexMember(p)
		switch op := p.Int(100); {
		case op < adds:
			_, want := general.Put(member, 0, Limits{})
			_, got := lex.Put(member, 0, Limits{})
			require.True(t, want == got)
		case op < 85 && general.Len() > 0:
			rank := p.Int(min(general.Len(), 1<<16))
			last := min(rank+p.Int(2), general.Len()-1)
			general.RemoveRange(rank, last)
			lex.RemoveRange(rank, last)
		case op < 90:
			require.True(t, general.Remove(member) == lex.Remove(member))
		case op < 98:
			compareReads(t, general, lex, member, lexMember(p), p.Int(40), p.Int(2) == 0)
		case p.Int(20) > 0:
			high := append(bytes.Repeat([]byte{0xff}, 9), member...)
			list := [][]byte{high, append(slices.Clip(high), 0), member}
			for _, m := range list[:len(list)-len(lex.AppendSorted(list, 1))] {
				_, had := general.Put(m, 0, Limits{})
				require.False(t, had)
			}
		case visit == nil:
			visit = lex.Visit(false)
			visitWant = cloneEntries(general)
		default:
			require.Equal(t, len(visitWant), visit.Len())
			requireEntries(t, visitWant, visited(visit))
			visit = nil
			checkLex(t, lex.lex)
			lex = lex.Clone()
		}
		require.True(t, general.Len() == lex.Len())
	}

	if visit != nil {
		requireEntries(t, visitWant, visited(visit))
	}
	want := twin{}
	for _, e := range cloneEntries(general) {
		want[string(e.Member)] = 0
	}
	check(t, lex, want)
	lex.RemoveRange(0, lex.Len()-1)
	require.Zero(t, lex.lex.bytes)
}

// compareReads checks that the reads of two sets agree.
func compareReads(t *testing.T, want, got *ZSet, low, high []byte, n int, flag bool) {
	require.True(t, slices.EqualFunc(want.AppendLex(nil, low, high, n, flag), got.AppendLex(nil, low, high, n, flag), bytes.Equal))
	require.Equal(t, want.CountLexBelow(low, flag), got.CountLexBelow(low, flag))
	for _, score := range []float64{-1, math.Copysign(0, -1), 1} {
		require.Equal(t, want.CountBefore(score, low, flag), got.CountBefore(score, low, flag))
	}
	wantRank, wantOK := want.Rank(low)
	gotRank, gotOK := got.Rank(low)
	require.True(t, wantRank == gotRank && wantOK == gotOK)
	wantFirst, wantSecond := want.FirstTwo()
	gotFirst, gotSecond := got.FirstTwo()
	require.Equal(t, [][]byte{wantFirst, wantSecond}, [][]byte{gotFirst, gotSecond})
}

func TestLexAgainstGeneralEncoding(t *testing.T) {
	dstest.Each(t, testenv.Short[uint64](100, 20), 2000, runLexModel)
	dstest.Each(t, testenv.Short[uint64](6, 2), 300_000, runLexModel)
}

func FuzzLexModel(f *testing.F) {
	f.Add(dstest.Random(1, 2000))
	f.Fuzz(runLexModel)
}

func TestUseLex(t *testing.T) {
	for name, c := range map[string]struct {
		score float64
		want  bool
	}{"zero": {0, true}, "negative zero": {math.Copysign(0, -1), false}, "one": {1, false}} {
		t.Run(name, func(t *testing.T) {
			z, want := new(ZSet), twin{}
			for i := range 3000 {
				want[string(numberedMember(i))] = 0
			}
			want[string(numberedMember(2500))] = c.score
			z.grow()
			for member, score := range want {
				z.Put([]byte(member), score, Limits{})
			}
			z.UseLex()
			require.Equal(t, c.want, z.lex != nil)
			require.Equal(t, "skiplist", z.Encoding())
			check(t, z, want)
		})
	}
}

func TestOtherScoreEndsLex(t *testing.T) {
	z := numbered(1000)
	before := cloneEntries(z)
	visit := z.Visit(false)
	old, had := z.Put(z.ByRank(0).Member, 2, Limits{})
	require.True(t, had)
	require.Zero(t, old)
	requireEntries(t, append(slices.Clone(before[1:]), Entry{2, before[0].Member}), cloneEntries(z))
	requireEntries(t, before, visited(visit))

	z = numbered(1000)
	z.Put([]byte("new"), math.Copysign(0, -1), Limits{})
	score, _ := z.Score([]byte("new"))
	require.True(t, math.Signbit(score))
}

func TestLexRestoresSmallEncoding(t *testing.T) {
	z := numbered(3)
	want := cloneEntries(z)
	z.Restore("listpack")
	require.False(t, z.Large())
	requireEntries(t, want, cloneEntries(z))
}

func TestLexHugeMembers(t *testing.T) {
	z, want := newLexSet(), twin{}
	prefix := bytes.Repeat([]byte{'p'}, 100_000)
	for _, i := range testenv.Rand(t, 0).Perm(200) {
		member := fmt.Appendf(bytes.Clone(prefix[:i%2*len(prefix)]), "p%d", i)
		z.Put(member, 0, Limits{})
		want[string(member)] = 0
	}
	check(t, z, want)
}

func TestLongMemberGetsItsOwnLeaf(t *testing.T) {
	for at := range 10 {
		z := numbered(10)
		z.Put(append(numberedMember(at), make([]byte, 2*lexLeafBytes)...), 0, Limits{})
		checkLex(t, z.lex)
	}
}

func TestLongSeparatorSplitsBranch(t *testing.T) {
	for _, at := range []int{0, 250, 499} {
		z := numbered(500)
		long := append(numberedMember(at), make([]byte, lexBranchBytes)...)
		z.Put(long, 0, Limits{})
		z.Put(append(long, 1), 0, Limits{})
		checkLex(t, z.lex)
	}
}

// TestLexMemory checks the bytes per member, which has 33 of its own, after several patterns of writes.
func TestLexMemory(t *testing.T) {
	const n = 50_000
	perMember := func(z *ZSet) int64 {
		checkLex(t, z.lex)
		return z.Bytes() / int64(z.Len())
	}

	random := newLexSet()
	for i := range n {
		random.Put(numberedMember(i*7919%n), 0, Limits{})
	}
	require.LessOrEqual(t, perMember(random), int64(46), "random insertions")
	ascending := numbered(n)
	require.LessOrEqual(t, perMember(ascending), int64(48), "ascending insertions")

	for _, keep := range []int{2, 10, 30, 200} {
		for _, order := range []int{1, n - 1, 7919} {
			z := ascending.Clone()
			for i := range n {
				if at := int(int64(i) * int64(order) % n); at%keep != 0 {
					z.Remove(numberedMember(at))
				}
			}
			require.LessOrEqual(t, perMember(z), int64(80), "one member in %d remains", keep)
		}
	}
}

// scannedLex adapts a set in the lexicographic encoding to dstest.Scanner.
type scannedLex struct{ scanned }

func newScannedLex() dstest.Scanner  { return scannedLex{scanned{newLexSet()}} }
func (s scannedLex) Add(name []byte) { s.Put(name, 0, Limits{}) }

func TestLexScanGuarantees(t *testing.T) { dstest.CheckScan(t, newScannedLex) }

// A lexScan is a scan in progress.
type lexScan struct {
	cursor uint64
	done   bool
	seen   map[string]int
}

func (s *lexScan) step(t *testing.T, z *ZSet) {
	if s.seen == nil {
		s.seen = map[string]int{}
	}
	n := 0
	s.cursor = z.Scan(s.cursor, 10, func(e Entry) {
		s.seen[string(e.Member)]++
		n++
	})
	s.done = s.cursor == 0
	if (z.lex != nil && n > scanBatch) || s.cursor >= 1<<53 {
		t.Fatalf("step returned %d members and the cursor %d", n, s.cursor)
	}
}

// finish completes the scan, and returns the greatest number of times that it has returned a member.
func (s *lexScan) finish(t *testing.T, z *ZSet) (most int) {
	for !s.done {
		s.step(t, z)
	}
	require.Len(t, s.seen, z.Len())
	for _, n := range s.seen {
		most = max(most, n)
	}
	return most
}

func TestSlowLexScanOutlastsOthers(t *testing.T) {
	z := numbered(30_000)
	var slow lexScan
	slow.step(t, z)
	for range 3 {
		require.Equal(t, 1, new(lexScan).finish(t, z))
	}
	for range 500 {
		new(lexScan).step(t, z)
	}
	require.Equal(t, 1, slow.finish(t, z))
}

func TestLexScanStepCanBeRetried(t *testing.T) {
	z := numbered(100)
	var first, second []Entry
	cursor := z.Scan(0, 10, func(Entry) {})
	z.Scan(cursor, 10, func(e Entry) { first = append(first, e) })
	z.Scan(cursor, 10, func(e Entry) { second = append(second, e) })
	require.Equal(t, numberedMember(scanBatch), first[0].Member)
	require.Equal(t, first, second)
}

func TestLexScanWithUnknownCursorMissesNothing(t *testing.T) {
	const n = 1000
	general := func() *ZSet {
		z := numbered(n)
		z.leaveLex()
		return z
	}
	for name, c := range map[string]struct {
		before *ZSet
		after  func(*ZSet) *ZSet
	}{
		"forgotten": {numbered(n), func(z *ZSet) *ZSet {
			for range 5000 {
				new(lexScan).step(t, z)
			}
			require.LessOrEqual(t, len(z.lex.cursors.positions), maxCursorBytes/positionBytes)
			return z
		}},
		"replaced": {numbered(n), func(*ZSet) *ZSet {
			z := numbered(n)
			new(lexScan).finish(t, z)
			return z
		}},
		"to the general encoding":   {numbered(n), func(*ZSet) *ZSet { return general() }},
		"from the general encoding": {general(), func(*ZSet) *ZSet { return numbered(n) }},
		"to the small encoding": {numbered(n), func(z *ZSet) *ZSet {
			z.shrink()
			return z
		}},
	} {
		t.Run(name, func(t *testing.T) {
			var s lexScan
			for range 20 {
				s.step(t, c.before)
			}
			require.Equal(t, 2, s.finish(t, c.after(c.before)))
		})
	}
}

func TestLexAtIsUniform(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	z, counts := numbered(50), map[string]int{}
	for range 5000 {
		counts[string(z.At(dstest.RandomSlot(r, z)).Member)]++
	}
	dstest.Uniform(t, counts, 50)
}
