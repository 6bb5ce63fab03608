package engine

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/ds/dict"
	"github.com/residedb/reside/internal/ds/dstest"
	"github.com/residedb/reside/internal/test/testenv"
)

// putIn adds a string key to x, as a packed entry if it fits and otherwise as an object.
func putIn(x *index, name []byte, hash uint64, value []byte) {
	if len(name) <= maxPackedKey && len(value) <= maxPackedValue {
		_, e := x.add(hash, packedSpec{kind: String, key: name, valueLen: len(value)})
		e.setValue(value)
		return
	}
	x.addObject(newLongString(Key{B: name, Hash: hash}, packedSpec{}, value, false))
}

// takeFrom removes a key from x and reports whether it existed.
func takeFrom(x *index, name []byte, hash uint64) bool {
	at, e := x.find(name, hash)
	if e != nil {
		x.remove(at)
	}
	return e != nil
}

// runIndex runs a program on an index and on a Go map. With a weak hash function most keys are neighbors, so
// removing one moves others.
func runIndex(t *testing.T, program []byte, hash func([]byte) uint64) {
	var x index
	twin := map[string]string{}
	for p := dstest.NewProgram(program); p.More(); {
		name := p.Word()
		value, had := twin[string(name)]
		_, e := x.find(name, hash(name))
		require.Equal(t, had, e != nil)
		require.True(t, e == x.get(&Key{B: name, Hash: hash(name)}))
		switch {
		case !had:
			v := bytes.Repeat(p.Word(), 1+p.Int(2)*p.Int(300))
			putIn(&x, name, hash(name), v)
			twin[string(name)] = string(v)
		case p.Int(10) < 6:
			require.Equal(t, value, string(e.Bytes()))
			require.True(t, takeFrom(&x, name, hash(name)))
			delete(twin, string(name))
		}
		require.Equal(t, len(twin), x.len())
	}
	n := 0
	for e := range x.all() {
		require.Equal(t, twin[string(e.Key())], string(e.Bytes()))
		n++
	}
	require.Len(t, twin, n, "iteration must visit each entry once")
}

func TestIndexMatchesMap(t *testing.T) {
	for seed := range uint64(testenv.Short(50, 10)) {
		runIndex(t, dstest.Random(seed, 2000), dict.Hash)
		runIndex(t, dstest.Random(seed, 2000), func(b []byte) uint64 { return dict.Hash(b) & 3 })
	}
}

// scanned adapts an index to dstest.Scanner.
type scanned struct{ index }

func (s *scanned) Add(name []byte) {
	if _, e := s.find(name, dict.Hash(name)); e == nil {
		putIn(&s.index, name, dict.Hash(name), nil)
	}
}

func (s *scanned) Remove(name []byte) { takeFrom(&s.index, name, dict.Hash(name)) }

func (s *scanned) Scan(cursor uint64, emit func(name []byte)) uint64 {
	return s.scan(cursor, 3, func(e *Entry) { emit(bytes.Clone(e.Key())) })
}

func TestIndexScanGuarantees(t *testing.T) {
	testenv.Sequential(t)
	dstest.CheckScan(t, func() dstest.Scanner { return new(scanned) })
}

func TestIndexPicksAreUniform(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	var s scanned
	for i := range byte(200) {
		s.Add([]byte{i})
	}
	for i := range byte(100) {
		s.Remove([]byte{2 * i})
	}
	counts := map[string]int{}
	for range 10_000 {
		counts[string(s.pick(r).Key())]++
	}
	dstest.Uniform(t, counts, 100)
}

// TestDeleteCompactsHeap deletes most keys and checks that the heap shrinks and that the remaining keys keep their
// values and TTLs.
func TestDeleteCompactsHeap(t *testing.T) {
	testenv.SkipShort(t, "weighs memory")
	const n = 100_000
	e := newEngine(t, Options{Stripes: 1})
	hour := e.Now() + 3_600_000
	for i := range n {
		putUntil(t, e, fmt.Sprint(i), hour+int64(i))
	}
	heap := &e.stripes[0].spaces[0].keys.heap
	full := heap.Reserved()
	for i := range n {
		if i%20 != 0 {
			k := key("%d", i)
			tx := e.BeginKey(k)
			there, err := tx.Delete(k)
			tx.Commit()
			require.True(t, there && err == nil)
		}
	}
	checkAccounts(t, e)
	require.Less(t, heap.Reserved(), full/5)
	for i := 0; i < n; i += 20 {
		tx := e.BeginKey(key("%d", i))
		ent, _ := tx.LookupNoEffects(key("%d", i))
		require.Equal(t, "value", string(ent.Bytes()))
		require.Equal(t, hour+int64(i), ent.Deadline())
		tx.Commit()
	}
}

// TestMemoryPerKey bounds the Go heap used per key as the table grows, and checks that the accounted memory is
// close to it.
func TestMemoryPerKey(t *testing.T) {
	testenv.SkipShort(t, "weighs memory")
	keys := testenv.Short(240_000, 120_000) // the table doubles once during the second half
	for _, c := range []struct {
		value    int
		deadline bool
		atMost   float64
	}{{16, false, 60}, {64, false, 110}, {16, true, 90}, {64, true, 140}} {
		// All engines stay open to the end. A closed one could be freed in the middle of the next measurement.
		e := newEngine(t, Options{Stripes: 4})
		t.Run(fmt.Sprint(c), func(t *testing.T) {
			var at int64
			before, worst := heapInUse(), 0.0
			for i := range keys {
				k := key("key:%012d", i)
				if c.deadline {
					at = e.Now() + 3_600_000 + int64(i*7919%100_000)
				}
				tx := e.BeginKey(k)
				if err := tx.PutString(k, make([]byte, c.value), at); err != nil {
					t.Fatal(err)
				}
				tx.Commit()
				if i > keys/2 && i%(keys/12) == 0 {
					worst = max(worst, float64(heapInUse()-before)/float64(i+1))
				}
			}
			t.Logf("%.1f bytes, accounted for %.1f", worst, float64(e.Memory())/float64(e.Len(0)))
			require.Less(t, worst, c.atMost)
			require.InDelta(t, 1, float64(e.Memory())/float64(e.Len(0))/worst, 0.15)
		})
	}
}

// TestStringsThatGrowAndShrink takes a string through every representation, and back by rollback.
func TestStringsThatGrowAndShrink(t *testing.T) {
	e := newEngine(t, Options{})
	k, long := key("k"), key("%s", bytes.Repeat([]byte("k"), 300))
	sizes := []int{0, 5, 6, 60, 100, maxPackedValue, maxPackedValue + 1, 5000, 200, 5000, 0}
	for _, name := range []Key{k, long} {
		for i, n := range sizes {
			value := bytes.Repeat([]byte{byte('a' + i)}, n)
			for _, deadline := range []int64{0, e.Now() + 100_000, e.Now() + 200_000, 0} {
				before, details := e.Dump(), e.details()
				for _, commit := range []bool{false, true} {
					tx := e.Begin(Plan{Keys: []Key{name}, Undo: true})
					require.NoError(t, tx.PutString(name, value, deadline))
					if commit {
						tx.Commit()
						break
					}
					_, err := tx.WriteString(name, n+3, []byte("more"))
					require.NoError(t, err)
					_, err = tx.SetDeadline(name, e.Now()+300_000)
					require.NoError(t, err)
					ent, err := tx.LookupNoEffects(name)
					require.NoError(t, err)
					require.Equal(t, string(value)+"\x00\x00\x00more", string(ent.Bytes()))
					tx.Rollback()
					require.Equal(t, before, e.Dump())
					require.Equal(t, details, e.details())
				}
				tx := e.BeginKey(name)
				ent, err := tx.LookupNoEffects(name)
				require.NoError(t, err)
				require.Equal(t, string(value), string(ent.Bytes()))
				require.Equal(t, deadline, ent.Deadline())
				tx.Commit()
				checkAccounts(t, e)
			}
		}
	}
}

func TestSetManyFastCompactsHeap(t *testing.T) {
	testenv.Sequential(t)
	e := newEngine(t, Options{Stripes: 1})
	putUntil(t, e, "first", 0) // the fast path does not create a database
	heap := &e.stripes[0].spaces[0].keys.heap

	// The fast path declines a key whose 32-bit tag another key has, and the hash seed differs in each process.
	var keys []Key
	tags := map[uint32]bool{uint32(key("first").Hash): true}
	for i := range 20_000 {
		if k := key("%d", i); !tags[uint32(k.Hash)] {
			tags[uint32(k.Hash)] = true
			keys = append(keys, k)
		}
	}
	setAll := func(value []byte) {
		for _, k := range keys {
			_, ok := e.SetManyFast(t.Context(), []Pair{{k, value}}, 0)
			require.True(t, ok)
		}
	}
	setAll(make([]byte, 200))
	full := heap.Reserved()
	setAll([]byte("v"))
	require.Less(t, heap.Reserved(), full/2)
	checkAccounts(t, e)
}
