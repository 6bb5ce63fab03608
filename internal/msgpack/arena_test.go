package msgpack

import (
	"testing"
	"unsafe"

	"github.com/stretchr/testify/require"
)

func TestDecodedStringsShareAllocation(t *testing.T) {
	type flat struct{ A, B, C string }
	type nested struct {
		Flat flat
		List [2]string
		Last int64
	}
	want := nested{flat{"one", "two", "three"}, [2]string{"four", "five"}, 6}
	b, err := AppendValue(nil, want, Store)
	require.NoError(t, err)
	first, err := Value[nested](b)
	require.NoError(t, err)
	second, err := Value[nested](b)
	require.NoError(t, err)
	clear(b)
	require.Equal(t, want, first)

	follows := func(a, b string) bool {
		return uintptr(unsafe.Pointer(unsafe.StringData(a)))+uintptr(len(a)) == uintptr(unsafe.Pointer(unsafe.StringData(b)))
	}
	require.True(t, follows(first.Flat.C, first.List[0]))
	require.True(t, follows(first.List[0], first.List[1]))
	require.False(t, follows(first.List[1], second.Flat.A), "two calls must not share an allocation")

	b, err = AppendValue(nil, want.Flat, Store)
	require.NoError(t, err)
	require.EqualValues(t, 1, testing.AllocsPerRun(10, func() { first.Flat, _ = Value[flat](b) }))
}
