package durable

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/test/testenv"
)

func TestBatchHoldsRecordsOfAllSizes(t *testing.T) {
	random := testenv.Rand(t, 0)
	var b batch
	for range 3 {
		var want [][]byte
		size := 0
		for i := range 200 {
			effects := bytes.Repeat([]byte{byte(i)}, random.IntN(1<<random.IntN(19)))
			want = append(want, bytes.Clone(effects))
			size += len(effects)

			r := engine.Record{Seq: int64(i), Effects: effects}
			b.add(&r)
			if !r.Large() {
				clear(effects) // the engine reuses this buffer
			}
		}

		require.Equal(t, size, b.size)
		require.Len(t, b.records, len(want))
		for i, r := range b.records {
			require.EqualValues(t, i, r.Position)
			require.True(t, bytes.Equal(want[i], r.Effects), "record %d must be intact", i)
		}
		b.clear()
		require.LessOrEqual(t, cap(b.block), maxBlockBytes)
	}
}

// TestLongBatchesReuseMemory covers the batches that accumulate behind a slow disk.
func TestLongBatchesReuseMemory(t *testing.T) {
	const size, rounds = 8 << 20, 10
	r := engine.Record{Effects: make([]byte, 4<<10)}
	var b batch
	allocated := testenv.Allocated(func() {
		for range rounds {
			for b.size < size {
				b.add(&r)
			}
			b.clear()
		}
	})

	// With the race detector, a sync.Pool drops a quarter of its items.
	require.Less(t, allocated, int64(size*rounds/2))
}
