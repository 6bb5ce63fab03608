package engine

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// TestPauseExpiry checks that expired keys are hidden but not deleted, unless overwritten, until every pause has
// ended.
func TestPauseExpiry(t *testing.T) {
	clock := newFakeClock()
	e := newEngine(t, Options{Clock: clock})
	for _, name := range []string{"a", "b", "c"} {
		putUntil(t, e, name, clock.ms()+1000)
	}
	thaw, other := e.PauseExpiry(), e.PauseExpiry()
	e.Configure(func(c *Config) { c.MaxMemory, c.Policy = 1, AllKeysRandom })
	require.NoError(t, e.Evict())
	clock.advance(time.Minute)
	e.ExpireDue()
	for range 10 {
		require.False(t, exists(t, e, key("a")))
		change(t, e, func(tx *Tx) error {
			drawn, err := tx.RandomEntry(0)
			require.Nil(t, drawn)
			return err
		})
	}
	require.EqualValues(t, 3, e.Len(0))
	change(t, e, func(tx *Tx) error { // overwrite with another type
		_, err := tx.ListPush(key("a"), true, []byte("v"))
		return err
	})
	require.True(t, exists(t, e, key("a")))
	require.EqualValues(t, 3, e.Len(0))
	checkAccounts(t, e)
	thaw()
	clock.advance(time.Minute)
	require.EqualValues(t, 3, e.Len(0))
	e.Configure(func(c *Config) { c.MaxMemory = 0 })
	other()
	clock.advance(time.Second)
	require.EqualValues(t, 1, e.Len(0))
}
