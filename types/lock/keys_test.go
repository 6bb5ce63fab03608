package lock

import (
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/cluster"
)

func TestSlotKeysAreInTheKeysSlot(t *testing.T) {
	keys := []string{"", "{", "}", "{}", "}{", "{}{a}", "a{b}c", "{{a}}", "a}b{", "\x00\xff"}
	for i := range 300_000 {
		keys = append(keys, "k"+strconv.Itoa(i))
	}
	counters := map[string]bool{}
	for _, key := range keys {
		counter, waiting := slotKeys(key)
		slot := cluster.KeySlot([]byte(key))
		if cluster.KeySlot([]byte(counter)) != slot || cluster.KeySlot([]byte(waiting)) != slot {
			t.Fatalf("%q and %q are not both in the slot of %q", counter, waiting, key)
		}
		counters[counter] = true
	}
	require.Len(t, counters, cluster.Count)
}

// TestSlotKeyNames pins the names, on which all versions that share a store must agree.
func TestSlotKeyNames(t *testing.T) {
	counter, waiting := slotKeys("job:{7}")
	require.Equal(t, "reside:lock:{7}:token", counter)
	require.Equal(t, "reside:lock:{7}:waiting:job:{7}", waiting)
}
