package appendlog

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

// TestTailBufferIsPreallocated on the disk from the beginning, and when it has grown: it is no hole,
// for which there may be no room when a record comes.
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
