package engine

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/ds/stream"
	"github.com/residedb/reside/internal/test/testenv"
)

// farFuture is an expiration time that no test reaches.
const farFuture = 1 << 42

// padded returns the decimal digits of i, left-padded with 'x' to at least size bytes.
func padded(i, size int) []byte {
	digits := strconv.Itoa(i)
	b := make([]byte, max(size-len(digits), 0), max(size, len(digits)))
	for i := range b {
		b[i] = 'x'
	}
	return append(b, digits...)
}

// valueType holds the functions that add element i to, and remove it from, a value of one type.
type valueType struct {
	name        string
	add, remove func(tx *Tx, k Key, i, size int) error
}

func collectionTypes() []valueType {
	field := func(i int) []byte { return padded(i, 6) }
	putField := func(tx *Tx, k Key, i, size int) error { return errOf(tx.HashPut(k, field(i), padded(i, size))) }
	putVolatile := func(tx *Tx, k Key, i, size int) error {
		return errors.Join(putField(tx, k, i, size), tx.HashDeadline(k, farFuture+int64(i), field(i)))
	}
	deleteField := func(tx *Tx, k Key, i, _ int) error { return errOf(tx.HashDelete(k, field(i))) }
	return []valueType{
		{
			"list",
			func(tx *Tx, k Key, i, size int) error { return errOf(tx.ListPush(k, true, padded(i, size))) },
			func(tx *Tx, k Key, _, _ int) error { return errOf(tx.ListPop(k, false, 1)) },
		},
		{
			"set", // an intset if size is 0
			func(tx *Tx, k Key, i, size int) error { return errOf(tx.SetAdd(k, padded(i, size))) },
			func(tx *Tx, k Key, i, size int) error { return errOf(tx.SetRemove(k, padded(i, size))) },
		},
		{
			"zset",
			func(tx *Tx, k Key, i, size int) error { return zput(tx, k, padded(i, size), float64(i*7919%10007)) },
			func(tx *Tx, k Key, i, size int) error { return errOf(tx.ZSetRemove(k, padded(i, size))) },
		},
		{
			"stream",
			func(tx *Tx, k Key, i, size int) error {
				return tx.StreamAdd(k, stream.ID{Ms: uint64(i + 1)}, []byte("f"), padded(i, size))
			},
			func(tx *Tx, k Key, i, _ int) error { return errOf(tx.StreamDelete(k, stream.ID{Ms: uint64(i + 1)})) },
		},
		{"hash", putField, deleteField},
		{"hash with field TTLs", putVolatile, deleteField},
		{"hash with persisted fields", putVolatile, func(tx *Tx, k Key, i, _ int) error { return tx.HashDeadline(k, 0, field(i)) }},
	}
}

// keyTypes returns value types that have one element per key.
func keyTypes() []valueType {
	deleteKey := func(tx *Tx, k Key, _, _ int) error { return errOf(tx.Delete(k)) }
	putHash := func(tx *Tx, k Key, _, size int) error { return errOf(tx.HashPut(k, []byte("f"), padded(0, size))) }
	return []valueType{
		{"string", func(tx *Tx, k Key, _, size int) error { return tx.PutString(k, padded(0, size), 0) }, deleteKey},
		{"string with TTL", func(tx *Tx, k Key, _, size int) error { return tx.PutString(k, padded(0, size), farFuture) }, deleteKey},
		{"appended string", func(tx *Tx, k Key, _, size int) error {
			return errors.Join(errOf(tx.WriteString(k, 0, padded(0, size))), errOf(tx.WriteString(k, size, []byte("more"))))
		}, deleteKey},
		{"hash", putHash, deleteKey},
		{"hash with TTL", func(tx *Tx, k Key, i, size int) error {
			return errors.Join(putHash(tx, k, i, size), errOf(tx.SetDeadline(k, farFuture)))
		}, deleteKey},
	}
}

// heapMeter measures the live heap of an engine. The engine has few stripes, so that a megabyte fills them as a
// much larger store fills the default number.
type heapMeter struct {
	t     *testing.T
	e     *Engine
	empty int64
}

func newScale(t *testing.T) *heapMeter {
	e := New(Options{Stripes: 4, Seed: 1, Clock: newFakeClock()})
	e.Configure(func(c *Config) { c.MaxMemory = 1 << 40 })
	return &heapMeter{t, e, heapInUse()}
}

// check fails the test unless the accounted memory is within 25 percent of the live heap.
func (s *heapMeter) check(when string) {
	s.t.Helper()
	heap := heapInUse() - s.empty
	ratio := float64(s.e.Memory()) / float64(heap)

	// The unused ends of the slab chunks matter only in a store far below a megabyte, as those of packed collections are.
	const unusedEnds = 32 << 10
	if float64(s.e.Memory()) < 0.75*float64(heap-unusedEnds) || ratio > 1.25 {
		s.t.Errorf("%s: %d bytes are accounted, %.2f times the live heap", when, s.e.Memory(), ratio)
	} else {
		s.t.Logf("%s: %.2f", when, ratio)
	}
}

func (s *heapMeter) close() {
	counted, accounted := s.e.Recount()
	s.e.Close()
	require.Equal(s.t, counted, accounted)
}

// apply runs f on key number n in a transaction of its own.
func apply(t testing.TB, e *Engine, n int, f func(tx *Tx, k Key) error) {
	k := KeyOf(padded(n, 10))
	tx := e.BeginKey(k)
	err := f(tx, k)
	tx.Commit()
	if err != nil {
		t.Fatal(err)
	}
}

// edit calls f for each of n elements of each key, except for every keep-th element if keep is not 0.
func (s *heapMeter) edit(keys, n, size, keep int, f func(tx *Tx, k Key, i, size int) error) {
	for key := range keys {
		apply(s.t, s.e, key, func(tx *Tx, k Key) (err error) {
			for i := 0; i < n && err == nil; i++ {
				if keep == 0 || i%keep != 0 {
					err = f(tx, k, i, size)
				}
			}
			return err
		})
	}
}

func TestAccountingOfCollections(t *testing.T) {
	testenv.SkipShort(t, "weighs memory")
	for _, typ := range collectionTypes() {
		for _, c := range []struct{ keys, elements, size int }{
			{3000, 1, 0}, {3000, 3, 9}, {1000, 12, 33}, {1000, 100, 0}, {200, 100, 17}, // compact encodings
			{1000, 2, 70}, {60, 600, 10}, {1, 40_000, 0}, {1, 20_000, 40}, {10, 20, 17_000}, {10, 10, 33_000},
		} {
			t.Run(fmt.Sprintf("%s/%d keys of %d elements of %d bytes", typ.name, c.keys, c.elements, c.size), func(t *testing.T) {
				s := newScale(t)
				defer s.close()
				s.edit(c.keys, c.elements, c.size, 0, typ.add)
				s.check("grown")
				if c.elements > 1 {
					s.edit(c.keys, c.elements, c.size, 3, typ.remove)
					s.check("a third left")
				}
			})
		}
	}
}

func TestAccountingOfKeys(t *testing.T) {
	testenv.SkipShort(t, "weighs memory")
	for _, typ := range keyTypes() {
		for _, c := range []struct{ keys, size int }{{60_000, 1}, {20_000, 100}, {4000, 1025}, {2000, 4097}, {300, 32_769}} {
			t.Run(fmt.Sprintf("%s/%d keys of %d bytes", typ.name, c.keys, c.size), func(t *testing.T) {
				s := newScale(t)
				defer s.close()
				s.edit(c.keys, 1, c.size, 0, typ.add)
				s.check("grown")
				order, left := rand.New(rand.NewPCG(1, 1)).Perm(c.keys), c.keys
				s.empty += int64(len(order)) * strconv.IntSize / 8
				for _, percent := range []int{70, 50, 30, 10} {
					for ; left > c.keys*percent/100; left-- {
						apply(t, s.e, order[left-1], func(tx *Tx, k Key) error { return typ.remove(tx, k, 0, 0) })
					}
					s.check(fmt.Sprintf("%d%% left", percent))
				}
				require.Len(t, order, c.keys) // keeps order alive
			})
		}
	}
}

// TestAccountingAfterLargeDelete frees most keys in one commit, with no later write that could compact the rest.
func TestAccountingAfterLargeDelete(t *testing.T) {
	testenv.SkipShort(t, "weighs memory")
	const keys = 40_000
	for _, typ := range keyTypes() {
		t.Run(typ.name, func(t *testing.T) {
			s := newScale(t)
			defer s.close()
			s.edit(keys, 1, 100, 0, typ.add)
			change(t, s.e, func(tx *Tx) (err error) {
				for i := 0; i < keys && err == nil; i++ {
					if i%20 != 0 {
						err = errOf(tx.Delete(KeyOf(padded(i, 10))))
					}
				}
				return err
			})
			s.check("5% left")
		})
	}
}

// drift is a workload whose value size changes from one bound to the other in equal steps.
type drift struct {
	policy   Policy
	typ      valueType
	from, to int
}

func (d drift) String() string {
	return fmt.Sprintf("%v, %s of %d to %d bytes", d.policy, d.typ.name, d.from, d.to)
}

// run writes new keys to a store with the given limit, half of the limit in each step.
// The engine has a fake clock.
func (d drift) run(t testing.TB, e *Engine, limit int64, steps int, afterStep func(size int)) {
	e.Configure(func(c *Config) { c.MaxMemory, c.Policy = limit, d.policy })
	n := int(e.Len(0) + e.Stats().Evicted) // after the keys of earlier runs
	for step := range steps {
		size := d.from + (d.to-d.from)*step/(steps-1)
		for written := int64(0); written < limit/2; n++ {
			if err := e.Evict(); err != nil {
				t.Fatal(err)
			}
			written -= e.Memory()
			apply(t, e, n, func(tx *Tx, k Key) error { return d.typ.add(tx, k, 0, size) })
			written += e.Memory()
		}
		e.clock.(*fakeClock).advance(time.Second)
		afterStep(size)
	}
}

func TestAccountingWhileSizesDrift(t *testing.T) {
	testenv.SkipShort(t, "weighs memory")
	types := keyTypes()
	for _, d := range []drift{
		{AllKeysLRU, types[0], 10, 240},
		{AllKeysLRU, types[0], 1000, 10},
		{AllKeysRandom, types[0], 10, 2000},
		{AllKeysLFU, types[0], 2000, 10},
		{VolatileTTL, types[1], 10, 500},
		{AllKeysRandom, types[3], 1, 3000},
	} {
		t.Run(d.String(), func(t *testing.T) {
			s := newScale(t)
			defer s.close()
			d.run(t, s.e, 1<<20, 16, func(size int) { s.check(fmt.Sprint("at ", size)) })
		})
	}
}
