package wal

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

// TestTailBufferIsPreallocated checks that the file is not sparse, initially or after growing. Writing a record to
// a hole could fail on a full disk.
func TestTailBufferIsPreallocated(t *testing.T) {
	k := newTailFixture(t, Options{})
	for blocks := minBlocks; blocks <= 4*minBlocks; blocks *= 2 {
		info, err := os.Stat(filepath.Join(k.dir, tailBufferName(history)))
		require.NoError(t, err)
		require.EqualValues(t, tailHeaderSize+blocks*tailBlockSize, info.Size())
		require.GreaterOrEqual(t, info.Sys().(*syscall.Stat_t).Blocks*512, info.Size())
		for k.keep(1, tailBlockSize/2-100) > 0 {
		}
		k.append()
		k.append()
	}
}
