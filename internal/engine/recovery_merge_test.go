package engine

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// TestMergeRestartsForBlockedClient merges a key on which a client is blocked. The client's other key is in a stripe
// that comes earlier in the lock order, and is busy.
func TestMergeRestartsForBlockedClient(t *testing.T) {
	e := newEngine(t, Options{Stripes: 2})
	keys := make([]Key, 2)
	for i := range 64 {
		k := key("k%d", i)
		keys[e.stripe(k.Hash).index] = k
	}
	e.Begin(Plan{Keys: keys}).Park(&Waiter{Keys: keys, Kind: List, Try: func(*Tx) error { return ErrEmpty }})
	src := e.NewTemp()
	putUntil(t, src, string(keys[1].B), 0)

	// A wait for a mutex cannot be observed. If the stripe is released too early, the test passes.
	busy := e.BeginKey(keys[0])
	time.AfterFunc(200*time.Millisecond, func() { busy.Commit() })
	_, err := e.Merge(t.Context(), src, MergeOptions{})
	require.NoError(t, err)
	require.True(t, exists(t, e, keys[1]))
}
