package engine

import (
	"testing"
	"unsafe"

	"github.com/stretchr/testify/require"
)

// TestOneTransactionTouchesFewCacheLines verifies the documented memory layout of a stripe and its Tx.
func TestOneTransactionTouchesFewCacheLines(t *testing.T) {
	const line = 64
	var s stripe
	require.LessOrEqual(t, unsafe.Offsetof(s.stats)+unsafe.Offsetof(s.stats.expired), uintptr(line),
		"the fields that a fast path writes must fit in one cache line")
	if pointerSize < 8 {
		return // the remaining fields are arranged for 64-bit pointers
	}
	require.Zero(t, unsafe.Offsetof(s.tx)%line)
	require.LessOrEqual(t, unsafe.Offsetof(s.tx.now), uintptr(line),
		"the fields that a write modifies must fit in one cache line")
	require.Zero(t, unsafe.Sizeof(s)%line, "the size of a stripe must be a multiple of the cache line size")
}
