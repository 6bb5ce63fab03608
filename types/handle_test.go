package types_test

import (
	"testing"
	"unsafe"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/types"
)

// TestHandlesFitRegisters: five words would go through memory whenever one is handed on.
func TestHandlesFitRegisters(t *testing.T) {
	const most = 4 * unsafe.Sizeof(uintptr(0))
	if unsafe.Sizeof(uintptr(0)) < 8 {
		t.Skip("a hash has two words here")
	}
	require.LessOrEqual(t, unsafe.Sizeof(types.String[string]{}), most)
	require.LessOrEqual(t, unsafe.Sizeof(types.Counter{}), most)
	require.LessOrEqual(t, unsafe.Sizeof(types.Bitmap{}), most)
	require.LessOrEqual(t, unsafe.Sizeof(types.HyperLogLog[int]{}), most)
	require.LessOrEqual(t, unsafe.Sizeof(types.Geo[int]{}), most)
	require.LessOrEqual(t, unsafe.Sizeof(types.Stream[int]{}), most)
	require.LessOrEqual(t, unsafe.Sizeof(types.List[int]{}), most)
	require.LessOrEqual(t, unsafe.Sizeof(types.Set[int]{}), most)
	require.LessOrEqual(t, unsafe.Sizeof(types.ZSet[int]{}), most)
	require.LessOrEqual(t, unsafe.Sizeof(types.Hash[string, []byte]{}), most)
}
