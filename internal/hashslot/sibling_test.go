package hashslot

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestSiblingIsInTheKeysSlot(t *testing.T) {
	for _, key := range []string{"", "k", "{", "}", "{}", "}{", "{}{a}", "a{b}c", "{{a}}", "a}b{", "a{b", "\x00\xff"} {
		name := Sibling(key, ":x")
		require.True(t, strings.HasPrefix(name, key+":x"), name)
		require.Equal(t, KeySlot([]byte(key)), KeySlot([]byte(name)), name)
	}
	require.Equal(t, "7:x{7}", Sibling("7", ":x"))
	require.Equal(t, "{7}:x", Sibling("{7}", ":x"))
}
