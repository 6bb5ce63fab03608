package dict

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/ds/dstest"
	"github.com/residedb/reside/internal/ds/slab"
	"github.com/residedb/reside/internal/test/testenv"
)

// twin is the reference model of a Dict.
type twin map[string]pair

type pair struct {
	value string
	meta  byte
}

// uneven is a hash function biased toward small tags, so that segments differ in size.
func uneven(key []byte) uint64 {
	h := Hash(key)
	return (h >> 32) * (h & (1<<32 - 1)) >> 32
}

// layouts lists the layouts under test.
var layouts = []Layout{{}, {Values: true}, {Meta: 8}, {Meta: 3, Values: true}}

// clash is a hash function that maps all keys to a few tags.
func clash(key []byte) uint64 { return Hash(key) & 0xc0000003 }

// crowd is a hash function whose tags are so close together that most keys overflow their segment.
func crowd(key []byte) uint64 { return Hash(key) | 0xff<<24 }

// runModel runs a program on a dict and on Go's map.
func runModel(t *testing.T, program []byte, l Layout) {
	d, w := &Dict{Layout: l}, twin{}
	hash := Hash
	if l.Hash != nil {
		hash = l.Hash
	}
	for p := dstest.NewProgram(program); p.More(); {
		switch op, k := p.Int(16), p.Word(); {
		case op < 8:
			v := bytes.Repeat(p.Word(), 1+p.Int(3)*p.Int(100))
			put(t, d, w, k, hash(k), v, byte(p.Int(256)))
		case op < 15:
			_, had := w[string(k)]
			require.Equal(t, had, d.Delete(k, hash(k)))
			delete(w, string(k))
		default:
			if d = d.Clone(); d.count > 0 && !d.heap.Compacting() {
				d.heap.StartCompaction()
			}
		}
		require.Equal(t, len(w), d.Len())
	}
	check(t, d, w, hash)
}

func put(t *testing.T, d *Dict, w twin, k []byte, hash uint64, v []byte, m byte) {
	meta, added := d.Put(k, hash, v)
	old, had := w[string(k)]
	require.Equal(t, !had, added)
	require.Len(t, meta, d.Meta)
	if !d.Values {
		v = nil
	}
	if d.Meta > 0 {
		require.Equal(t, old.meta, meta[0], "the metadata must be preserved for an existing key and zero for a new one")
		meta[0] = m
	} else {
		m = 0
	}
	w[string(k)] = pair{string(v), m}
}

// check compares the results of every read method of d with the model w.
func check(t *testing.T, d *Dict, w twin, hash func([]byte) uint64) {
	t.Helper()
	read := func(value, meta []byte) pair {
		p := pair{value: string(value)}
		if d.Meta > 0 {
			p.meta = meta[0]
		}
		return p
	}
	for k, want := range w {
		m := d.Find([]byte(k), hash([]byte(k)))
		value, meta, ok := m.Value(), m.Meta(), m.Found()
		if got := read(value, meta); !ok || got != want {
			require.Equal(t, want, got, "%q", k)
		}
	}
	ok := d.Find([]byte("never there"), hash([]byte("never there"))).Found()
	require.False(t, ok)
	got, n := twin{}, 0
	d.Each(func(k, v, m []byte) bool {
		n++
		got[string(k)] = read(v, m)
		return true
	})
	require.Len(t, w, n, "iteration must visit each entry once")
	require.True(t, maps.Equal(w, got))
	got, n = twin{}, 0
	for cursor, first := uint64(0), true; first || cursor != 0; first = false {
		cursor = d.Scan(cursor, 3, func(k, v, m []byte) {
			n++
			got[string(k)] = read(v, m)
		})
	}
	require.Len(t, w, n, "a scan of an unchanged dict must return each entry once")
	require.True(t, maps.Equal(w, got))
	got, n = twin{}, 0
	for i := range d.Span() {
		if d.Has(i) {
			n++
			k, v, m := d.At(i)
			got[string(k)] = read(v, m)
		}
	}
	require.Len(t, w, n, "each entry must have exactly one index, so that random picks are uniform")
	require.True(t, maps.Equal(w, got))
	require.LessOrEqual(t, d.Span(), 40*(d.Len()+1)+8*maxWords, "the span must not be too large for the number of entries")
	checkSegments(t, d)
}

// checkSegments verifies the invariants documented in segment.go.
func checkSegments(t *testing.T, d *Dict) {
	n, room, segs := 0, 0, 0
	check := func(s *segment) bool {
		segs++
		room += len(s.words)
		require.LessOrEqual(t, len(s.words), maxWords)
		used := 0
		last := uint32(0)
		for i, w := range s.words {
			if w == 0 {
				continue
			}
			used++
			if last > w.tag() || s.home(w.tag()) > i {
				require.Fail(t, "index words are out of order, or a word precedes its home slot")
			}
			last = w.tag()
			for j := s.home(w.tag()); j < i; j++ {
				if s.words[j] == 0 {
					require.Fail(t, "an empty slot lies between an index word and its home slot")
				}
			}
			if d.segmentFor(w.tag()) != s {
				require.Fail(t, "an index word is in the wrong segment")
			}
		}
		require.Equal(t, s.count, used+len(s.overflow))
		n += s.count
		require.LessOrEqual(t, len(s.overflow), d.maxOverflow)
		return true
	}
	if d.count > 0 {
		d.each(check)
		require.Equal(t, segs, max(1, len(d.list)), "the directory and the list must have the same number of segments")
	}
	require.Equal(t, d.count, n)
	require.Equal(t, d.Buckets(), room)
	require.LessOrEqual(t, d.heap.Used(), d.heap.Reserved())
	if d.count == 0 {
		require.Zero(t, d.heap.Reserved())
	}
}

func TestDictMatchesMap(t *testing.T) {
	for i, l := range layouts {
		t.Run(fmt.Sprint(i), func(t *testing.T) {
			for seed := range uint64(40) {
				runModel(t, dstest.Random(seed, 3000), l)
				for _, hash := range []func([]byte) uint64{clash, crowd} {
					l := l
					l.Hash = hash
					runModel(t, dstest.Random(seed, 1000), l)
				}
			}
		})
	}
}

func FuzzDict(f *testing.F) {
	f.Add(dstest.Random(1, 100))
	f.Fuzz(func(t *testing.T, program []byte) {
		for _, l := range layouts {
			runModel(t, program, l)
		}
	})
}

func name(i int) []byte { return binary.BigEndian.AppendUint32([]byte("key"), uint32(i)) }

// TestTagsWithCommonPrefix fills an index with tags that no split can separate. It checks that memory stays bounded
// and that every entry is found.
func TestTagsWithCommonPrefix(t *testing.T) {
	for _, same := range []int{16, 20, 24, 32} {
		var x Index
		for i := range uint64(8000) {
			x.Insert(1<<31|i*0x9e3779b1&0xffffffff>>same, slab.Ref(i+1))
		}
		require.Less(t, x.bytes(), int64(1<<20), same)
		found := 0
		for at := x.First(1 << 31); at.Found(); at = x.Next(at, 1<<31) {
			found++
		}
		if same == 32 {
			require.Equal(t, 8000, found)
		}
		for i := range uint64(8000) {
			hash := 1<<31 | i*0x9e3779b1&0xffffffff>>same
			at := x.First(hash)
			for at.Ref() != slab.Ref(i+1) {
				at = x.Next(at, hash)
			}
			x.Remove(at)
		}
		require.Zero(t, x.Len())
	}
}

func TestGrowAndShrink(t *testing.T) {
	testenv.Slow(t)
	const n = 60_000
	d, w := &Dict{Layout: Layout{Values: true, Meta: 1}}, twin{}
	for i := range n {
		put(t, d, w, name(i), Hash(name(i)), name(i%100), byte(i))
	}
	check(t, d, w, Hash)
	require.Greater(t, len(d.list), 8)
	full := d.Bytes()
	for i := range n {
		if i%20 != 0 {
			require.True(t, d.Delete(name(i), Hash(name(i))))
			delete(w, string(name(i)))
		}
	}
	check(t, d, w, Hash)
	require.Less(t, d.Bytes(), full/5, "deleting entries must release memory")
	for i := range n {
		d.Delete(name(i), Hash(name(i)))
	}
	check(t, d, twin{}, Hash)
}

// TestSegmentsOfDifferentSizes fills and empties a dict with a skewed hash function.
func TestSegmentsOfDifferentSizes(t *testing.T) {
	testenv.Slow(t)
	const n = 30_000
	d, w := &Dict{Layout: Layout{Hash: uneven}}, twin{}
	for i := range n {
		put(t, d, w, name(i), uneven(name(i)), nil, 0)
		if i%5000 == 0 {
			check(t, d, w, uneven)
		}
	}
	for i := range n {
		require.True(t, d.Delete(name(i), uneven(name(i))))
		delete(w, string(name(i)))
		if i%5000 == 0 {
			check(t, d, w, uneven)
		}
	}
}

func TestMemoryOfAnEntry(t *testing.T) {
	testenv.Slow(t)
	for _, c := range []struct {
		l      Layout
		value  int
		atMost float64
	}{{Layout{}, 0, 33}, {Layout{Values: true}, 16, 49}, {Layout{Values: true, Meta: 5}, 16, 53}} {
		d, worst, small := &Dict{Layout: c.l}, 0.0, 0.0
		for i := range 200_000 {
			k := fmt.Appendf(nil, "key:%012d", i)
			d.Put(k, Hash(k), make([]byte, c.value))
			if i > 100_000 {
				worst = max(worst, float64(d.Bytes())/float64(d.Len()))
			} else if i >= 500 {
				small = max(small, float64(d.Bytes())/float64(d.Len()))
			}
		}
		require.Less(t, small, 1.4*c.atMost, "too many bytes per entry with 500 to 100,000 entries")
		require.Less(t, worst, c.atMost, "too many bytes per entry with more than 100,000 entries")
	}
}

// TestGrowthHasNoPause checks that an insertion rebuilds only a small part of a large dict, which therefore grows in
// small steps.
func TestGrowthHasNoPause(t *testing.T) {
	d := &Dict{Layout: Layout{Values: true}}
	var largestStep int64
	for i := range 300_000 {
		k, before := name(i), d.Bytes()
		d.Put(k, Hash(k), k)
		largestStep = max(largestStep, d.Bytes()-before)
	}
	require.Less(t, largestStep, d.Bytes()/20)
}

// TestJoin checks the intersection and difference of dicts of many sizes.
func TestJoin(t *testing.T) {
	for _, hash := range []func([]byte) uint64{Hash, clash, crowd} {
		for _, size := range []struct{ a, b, shared int }{{0, 5, 0}, {5, 0, 0}, {1, 1, 1}, {10, 700, 4}, {700, 10, 4}, {300, 300, 100}, {9000, 20_000, 5000}} {
			if hash(name(1)) != Hash(name(1)) && size.a > 1000 {
				continue // too slow with this many equal tags
			}
			a, b := &Dict{Layout: Layout{Hash: hash}}, &Dict{Layout: Layout{Hash: hash}}
			for i := range size.a {
				a.Put(name(i), hash(name(i)), nil)
			}
			for i := range size.b {
				k := name(size.a - size.shared + i)
				b.Put(k, hash(k), nil)
			}
			for _, shared := range []bool{true, false} {
				got, want := map[string]int{}, map[string]int{}
				for i := range size.a {
					if (i >= size.a-size.shared) == shared {
						want[string(name(i))] = 1
					}
				}
				a.Join(b, shared, func(k []byte) bool { got[string(k)]++; return true })
				require.Equal(t, want, got, "%v, shared: %v", size, shared)
			}
		}
	}
	var none *Dict
	one := new(Dict)
	one.Put(name(1), Hash(name(1)), nil)
	none.Join(one, true, nil)
	one.Join(none, true, nil)
	calls := 0
	one.Join(none, false, func([]byte) bool { calls++; return false })
	require.Equal(t, 1, calls)
}

// BenchmarkMeet intersects two sets of 100,000 keys that share half their keys, with Join and with a lookup per
// key.
func BenchmarkMeet(b *testing.B) {
	const n = 100_000
	x, y := new(Dict), new(Dict)
	for i := range n {
		k := fmt.Appendf(nil, "key:%012d", i)
		x.Put(k, Hash(k), nil)
		k = fmt.Appendf(nil, "key:%012d", i+n/2)
		y.Put(k, Hash(k), nil)
	}
	b.Run("in order", func(b *testing.B) {
		for b.Loop() {
			got := 0
			x.Join(y, true, func([]byte) bool { got++; return true })
			require.Equal(b, n/2, got)
		}
	})
	b.Run("one by one", func(b *testing.B) {
		for b.Loop() {
			got := 0
			x.Each(func(k, _, _ []byte) bool {
				if y.Find(k, Hash(k)).Found() {
					got++
				}
				return true
			})
			require.Equal(b, n/2, got)
		}
	})
}

// scanned adapts a Dict to dstest.Scanner.
type scanned struct{ Dict }

func (s *scanned) Add(name []byte)    { s.Put(name, s.Hash(name), nil) }
func (s *scanned) Remove(name []byte) { s.Delete(name, s.Hash(name)) }
func (s *scanned) Scan(cursor uint64, emit func(name []byte)) uint64 {
	return s.Dict.Scan(cursor, 3, func(name, _, _ []byte) { emit(slices.Clone(name)) })
}

func TestScanGuarantees(t *testing.T) {
	for name, hash := range map[string]func([]byte) uint64{"even": Hash, "crowd": crowd} {
		t.Run(name, func(t *testing.T) {
			dstest.CheckScan(t, func() dstest.Scanner { return &scanned{Dict{Layout: Layout{Hash: hash}}} })
		})
	}
}

// A cursor that was returned before a segment was resized can point into the middle of a bucket.
func TestScanStartsAtCursorInsideBucket(t *testing.T) {
	// The greatest tags all have the last home slot, so most of them are in the overflow list.
	const first, end = 1<<32 - 100, 1 << 32
	var x Index
	for tag := uint64(first); tag < end; tag++ {
		x.Insert(tag, slab.Ref(tag))
	}
	require.NotEmpty(t, x.one.overflow)

	for cursor := uint64(first); cursor < end; cursor++ {
		var tags []uint64
		next := x.Scan(cursor, 1, func(slab.Ref) {}, func(r slab.Ref) { tags = append(tags, uint64(r)) })
		require.Zero(t, next)
		require.Equal(t, cursor, slices.Min(tags))
		require.Len(t, tags, int(end-cursor))
	}
}

func TestScanStepEndsSoonAfterCount(t *testing.T) {
	const size = 10_000 // several segments
	var d Dict
	for i := range size {
		d.Put(name(i), Hash(name(i)), nil)
	}
	for _, n := range []int{1, 7, 128, size} {
		total, steps := 0, 0
		for cursor := uint64(0); steps == 0 || cursor != 0; steps++ {
			seen := 0
			cursor = d.Scan(cursor, n, func(_, _, _ []byte) { seen++ })
			require.Less(t, seen, n+20, "only the last bucket exceeds the count")
			total += seen
		}
		require.Equal(t, size, total)
		require.LessOrEqual(t, steps, size/n+len(d.list), "only the end of a segment cuts a step short")
	}
}

func TestPickIsUniform(t *testing.T) {
	for _, hash := range []func([]byte) uint64{Hash, crowd} {
		r := rand.New(rand.NewPCG(1, 2))
		d := &Dict{Layout: Layout{Hash: hash}}
		for i := range 200 {
			d.Put(name(i), hash(name(i)), nil)
		}
		for i := range 100 {
			d.Delete(name(2*i), hash(name(2*i)))
		}
		counts := map[string]int{}
		for range 10_000 {
			k, _, _ := d.At(dstest.RandomSlot(r, d))
			counts[string(k)]++
		}
		dstest.Uniform(t, counts, 100)
	}
}

// TestNoOpPutDoesNotCompact checks that putting an existing key does not advance heap compaction. The dict's owner
// would not notice the change in memory use.
func TestNoOpPutDoesNotCompact(t *testing.T) {
	var d Dict
	key := func(i int) []byte { return fmt.Appendf(nil, "member-%0100d", i) }
	const n = 30_000
	for i := range n {
		d.Put(key(i), Hash(key(i)), nil)
	}
	for i := 0; !d.heap.Compacting(); i++ {
		d.Delete(key(i), Hash(key(i)))
	}
	before := d.heap.Reserved()
	for range 1000 {
		d.Put(key(n-1), Hash(key(n-1)), nil)
	}
	require.Equal(t, before, d.heap.Reserved())
	for i := range 1000 {
		d.Put(key(n+i), Hash(key(n+i)), nil)
	}
	require.Less(t, d.heap.Reserved(), before)
}

func TestCompactionIsPaced(t *testing.T) {
	moved := 0
	d := Dict{Layout: Layout{Moved: func(_, _ slab.Ref) { moved++ }}}
	key := func(i int) []byte { return fmt.Appendf(nil, "member-%0100d", i) }
	for i := range 200_000 {
		d.Put(key(i), Hash(key(i)), nil)
	}
	order := rand.New(rand.NewPCG(1, 1)).Perm(200_000)
	deleteNext := func() {
		d.Delete(key(order[0]), Hash(key(order[0])))
		order = order[1:]
	}
	for !d.heap.Compacting() {
		deleteNext()
	}

	const batch = 256
	for range batch {
		deleteNext()
	}
	require.Less(t, moved, 2*compactionRatio*batch)
	for range d.Len() / (compactionRatio / 2) {
		deleteNext()
	}
	require.False(t, d.heap.Compacting(), "expected the compaction to end")
}

// TestInsertTagsInOrder fills an index in the scan order of a dict with 8 million keys, so that all tags share a
// prefix. It checks that few words overflow and that lookups do not become linear.
func TestInsertTagsInOrder(t *testing.T) {
	const n, step = 1 << 17, 1 << 9
	var x Index
	longest := 0
	for i := range uint64(n) {
		x.Insert(i*step, slab.Ref(i+1))
		if i%1000 == 0 {
			at := x.First(i * step)
			require.LessOrEqual(t, len(at.segment.words), maxWords)
			require.LessOrEqual(t, slotsRead(&x, i*step), 2*maxLinearProbe)
			longest = max(longest, at.index-at.segment.home(uint32(i*step)))
		}
	}
	require.Greater(t, longest, 10*maxLinearProbe, "expected the input to cause long probe sequences")
	require.Less(t, x.maxOverflow, 200, "too many index words overflowed")
	for i := range uint64(n) {
		if at := x.First(i * step); !at.Found() || at.Ref() != slab.Ref(i+1) {
			t.Fatal(i, "was not found")
		}
	}
}

// slotsRead counts the slots that a lookup or an insertion of hash reads on the way to its own. A slot is read if
// emptying it changes the result of the search.
func slotsRead(x *Index, hash uint64) (n int) {
	at := x.First(hash)
	s := at.segment
	bound := s.lowerBound(uint32(hash))
	for i, w := range s.words {
		s.words[i] = 0
		if x.First(hash) != at || s.lowerBound(uint32(hash)) != bound {
			n++
		}
		s.words[i] = w
	}
	return n
}
