package engine

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/ds/slab"
)

// TestSnapshotOfOverflowBlocks overwrites short strings that did not fit in their stripe's chunks. A snapshot shares
// such blocks instead of copying them.
func TestSnapshotOfOverflowBlocks(t *testing.T) {
	defer func(old int) { slab.MaxUnit = old }(slab.MaxUnit)
	slab.MaxUnit = 1 // one chunk

	e := newEngine(t, Options{Stripes: 1})
	setAll := func(value string) {
		change(t, e, func(tx *Tx) error {
			for i := range 5000 {
				require.NoError(t, tx.PutString(key("key%d", i), []byte(value), 0))
			}
			return nil
		})
	}
	setAll("before the snapshot")
	want := e.dumpAll()

	snapshot, err := e.Snapshot(t.Context(), nil)
	require.NoError(t, err)
	defer snapshot.Close()
	setAll("during the snapshot")

	var got content
	require.NoError(t, snapshot.Visit(t.Context(), &got))
	require.True(t, want == got.String(), "the snapshot should have the earlier values")
	checkAccounts(t, e)
}
