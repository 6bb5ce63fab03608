package wal

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/persist"
)

func TestEraseTailLeavesOnlyLaterRecords(t *testing.T) {
	k := newTailFixture(t, Options{})
	old := bytes.Repeat([]byte("old value "), 1000)
	for range 3 { // overflows the buffer, so that it grows
		for range 200 {
			r := persist.Record{Position: k.last() + 1, Effects: old}
			k.truth = append(k.truth, r)
			k.log.Keep(r)
		}
		k.append()
	}
	require.Greater(t, len(k.log.tailBuf.blocks), minBlocks)

	// These records share a reused block with old values, and exist nowhere else.
	k.append()
	require.Equal(t, 3, k.keep(3, 0))
	k.save()

	files := k.files()
	for name, content := range files {
		require.False(t, bytes.Contains(content, []byte("old value")), name)
	}
	require.Equal(t, k.last(), k.replayFiles(files))
	k.keep(1, 0)
	require.Equal(t, k.last(), k.replayFiles(k.files()))
}
