package lock

import (
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/effect"
	"github.com/residedb/reside/internal/engine/protected"
	"github.com/residedb/reside/internal/hashslot"
)

func TestSlotKeysAreInTheKeysSlot(t *testing.T) {
	keys := []string{"", "{", "}", "{}", "}{", "{}{a}", "a{b}c", "{{a}}", "a}b{", "\x00\xff"}
	for i := range 300_000 {
		keys = append(keys, "k"+strconv.Itoa(i))
	}
	counters := map[string]bool{}
	for _, key := range keys {
		counters[inOneSlot(t, "", key).counter] = true
	}
	require.Len(t, counters, hashslot.Count)
	for _, prefix := range []string{"shop:", "}", "{shop}:", "{{a}"} {
		for _, key := range keys[:100] {
			inOneSlot(t, prefix, key)
		}
	}
}

// inOneSlot returns the names of a lock, and fails the test unless those that a server needs are in one slot.
func inOneSlot(t *testing.T, prefix, key string) names {
	n := newNames(prefix, key)
	for _, name := range []string{n.counter, n.waiting, n.queue, n.turn()} {
		if hashslot.KeySlot([]byte(name)) != hashslot.KeySlot([]byte(prefix+key)) {
			t.Fatalf("%q is not in the slot of %q", name, prefix+key)
		}
	}
	return n
}

// TestSlotKeyNames pins the names, on which all versions that share a store must agree.
func TestSlotKeyNames(t *testing.T) {
	for _, p := range []string{"", "shop:"} {
		n := newNames(p, "job:{7}")
		require.Equal(t, names{
			prefix: p, key: p + "job:{7}", counter: p + "reside:lock:{7}:token",
			floor:   p + "reside:lock:{floor4}:token",
			waiting: p + "reside:lock:{7}:waiting:job:{7}", queue: p + "reside:lock:{7}:queue:job:{7}",
		}, n)
		require.Equal(t, p+"reside:lock:{7}:turn:job:{7}", n.turn())
		for _, name := range []string{n.waiting, n.queue, n.turn()} {
			require.True(t, protected.IsAuxiliary([]byte(name)), "expected DeleteMatching to spare %s", name)
		}
		for _, name := range []string{n.counter, n.floor} {
			require.True(t, protected.Match([]byte(name), effect.String), "expected %s not to be evictable", name)
		}
	}
}
