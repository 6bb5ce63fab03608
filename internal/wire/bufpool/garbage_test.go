package bufpool

import (
	"runtime"
	"testing"
	"unsafe"
	"weak"

	"github.com/stretchr/testify/require"
)

func TestMakeReusesBufferOfSimilarSizeOnce(t *testing.T) {
	b := Make(100_000)
	Discard(b)
	require.Equal(t, 100_001, cap(Make(100_001)))
	require.Equal(t, 79_000, cap(Make(79_000)))
	require.Same(t, unsafe.SliceData(b), unsafe.SliceData(Make(80_000)))
	require.NotSame(t, unsafe.SliceData(b), unsafe.SliceData(Make(80_000)))
}

func TestOneCollectionFreesHugeBuffer(t *testing.T) {
	b := Get(MaxSize + 1)
	first := weak.Make(unsafe.SliceData(b))
	Put(b)
	runtime.GC()
	require.Nil(t, first.Value())
	require.Equal(t, MaxSize+1, cap(Get(MaxSize+1)))
}
