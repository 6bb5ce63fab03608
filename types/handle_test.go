package types_test

import (
	"testing"
	"unsafe"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/types"
)

// TestHandlesFitRegisters checks that handles are at most four words. Larger values are passed through memory.
func TestHandlesFitRegisters(t *testing.T) {
	const maxSize = 4 * unsafe.Sizeof(uintptr(0))
	if unsafe.Sizeof(uintptr(0)) < 8 {
		t.Skip("the key's hash takes two words on 32-bit platforms")
	}
	require.LessOrEqual(t, unsafe.Sizeof(types.String[string]{}), maxSize)
	require.LessOrEqual(t, unsafe.Sizeof(types.Counter{}), maxSize)
	require.LessOrEqual(t, unsafe.Sizeof(types.Bitmap{}), maxSize)
	require.LessOrEqual(t, unsafe.Sizeof(types.HyperLogLog[int]{}), maxSize)
	require.LessOrEqual(t, unsafe.Sizeof(types.Geo[int]{}), maxSize)
	require.LessOrEqual(t, unsafe.Sizeof(types.Stream[int]{}), maxSize)
	require.LessOrEqual(t, unsafe.Sizeof(types.List[int]{}), maxSize)
	require.LessOrEqual(t, unsafe.Sizeof(types.Set[int]{}), maxSize)
	require.LessOrEqual(t, unsafe.Sizeof(types.ZSet[int]{}), maxSize)
	require.LessOrEqual(t, unsafe.Sizeof(types.Hash[string, []byte]{}), maxSize)
}
