package engine

import (
	"bytes"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/testenv"
)

// TestCompactionKeepsKeys writes and deletes keys in waves, so that heaps and object slots are compacted many
// times. Lock-free reads run throughout, and a snapshot is read during some waves.
func TestCompactionKeepsKeys(t *testing.T) {
	testenv.Slow(t)
	const keys = 2000
	r := rand.New(rand.NewPCG(testenv.Seed(t), 0))
	e := newEngine(t, Options{Stripes: 2, Clock: newFakeClock()})
	e.Configure(func(c *Config) { c.MaxMemory = 1 << 40 })
	var stop atomic.Bool
	var readers sync.WaitGroup
	defer readers.Wait()
	defer stop.Store(true)
	readers.Go(func() {
		for n := 0; OptimisticReads && !stop.Load(); n = (n + 1) % keys {
			k := KeyOf(padded(n, 10))
			value, eye, version, seen := e.ReadOptimistic(t.Context(), 0, string(k.B), k.Hash)
			if got := []byte(value); seen == Present {
				if _, ok := e.Validate(eye, version, seen); ok && !bytes.Equal(got, padded(n, len(got))) {
					t.Errorf("key %d has the unexpected value %q", n, got)
				}
			}
		}
	})

	sizes := map[int]int{}
	var parts []*snapshotPart // still to be read
	var read *content
	readSome := func() {
		if more, err := parts[0].step(read); err != nil {
			t.Fatal(err)
		} else if !more {
			parts = parts[1:]
		}
	}
	wave := func(percent, size int) {
		for i, n := range r.Perm(keys) {
			if len(parts) > 0 && i%4 == 0 {
				readSome()
			}
			apply(t, e, n, func(tx *Tx, k Key) error {
				if r.IntN(100) >= percent {
					delete(sizes, n)
					return errOf(tx.Delete(k))
				}
				if len(parts) > 0 {
					return nil
				}
				sizes[n] = size + r.IntN(size)
				return tx.PutString(k, padded(n, sizes[n]), int64(n%2)*(farFuture+int64(n)))
			})
		}
	}
	for range testenv.Short(8, 1) {
		wave(100, 700+r.IntN(400)) // mostly objects
		before := e.dumpAll()
		cut, err := e.TrySnapshot()
		require.NoError(t, err)
		parts, read = cut.parts, new(content)
		wave(20, 10) // only deletes while the snapshot is read; the other keys must not move
		for len(parts) > 0 {
			readSome()
		}
		cut.Close()
		require.True(t, before == read.String(), "compaction must not change the snapshot")
		wave(100, 700+r.IntN(400))
		wave(20, 10+r.IntN(1000))
		checkAccounts(t, e)
		require.EqualValues(t, len(sizes), e.Len(0))
		for n, size := range sizes {
			apply(t, e, n, func(tx *Tx, k Key) error {
				ent, err := tx.LookupNoEffects(k)
				if ent == nil || !bytes.Equal(ent.Bytes(), padded(n, size)) {
					t.Errorf("key %d is missing or has changed", n)
				}
				return err
			})
		}
	}
}

// TestHeapStaysCompactWithoutLimit overwrites all keys in turn, so that the freed blocks are of no use to the new values.
func TestHeapStaysCompactWithoutLimit(t *testing.T) {
	const keys = 2000
	for name, sizes := range map[string][]int{
		"growing":   {30, 60, 90, 120, 150, 180, 210, 240, 270, 300},
		"shrinking": {2500, 1500, 800, 300, 100},
		"drifting":  {300, 2500, 800, 1600},
	} {
		t.Run(name, func(t *testing.T) {
			e := newEngine(t, Options{Stripes: 1})
			value := make([]byte, maxPackedValue)
			compacted := int64(0) // the sum of the bytes in use at the start of each compaction
			written := int64(0)
			wasCompacting := false
			for step, size := range sizes {
				for n := range keys {
					apply(t, e, n, func(tx *Tx, k Key) error { return tx.PutString(k, value[:size], 0) })
					written += int64(size)

					heap := &e.stripes[0].spaces[0].keys.heap
					if heap.Compacting() && !wasCompacting {
						compacted += heap.Used()
					}
					wasCompacting = heap.Compacting()
					if step > 0 && heap.Reserved() > heap.Used()*5/4+3*64<<10 {
						t.Fatalf("at %d bytes: %d bytes are reserved for %d", size, heap.Reserved(), heap.Used())
					}
				}
			}
			require.Less(t, compacted, 5*written)
		})
	}
}
