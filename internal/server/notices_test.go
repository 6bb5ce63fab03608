package server

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// TestQueueOfNoticesKeepsItsMemory, though short batches come between long ones.
func TestQueueOfNoticesKeepsItsMemory(t *testing.T) {
	var n notices
	require.Zero(t, testing.AllocsPerRun(100, func() {
		for _, count := range []int64{100, 100, 1, 1} {
			for range count {
				n.add(notice{}, true)
			}
			n.giveBack(n.take(count))
		}
	}))
}
