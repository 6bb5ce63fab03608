package packed

import (
	"bytes"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestWithBacklensConvertsBothWays(t *testing.T) {
	// listpackOf returns a listpack that twice has an element of the given size and backlen, followed by an integer.
	listpackOf := func(size int, backlen string) []byte {
		element := AppendElement(nil, bytes.Repeat([]byte("x"), size-5))[:size]
		elements := bytes.Repeat(slices.Concat(element, []byte(backlen), AppendInt(nil, 7)), 2)
		return slices.Concat(AppendHead(nil, ListpackHeader+len(elements), 4), elements, []byte{listpackEnd})
	}
	for size, forms := range map[int][2]string{
		1<<14 - 2: {"\x7f\xfe", "\x7f\xfe"},
		1<<14 - 1: {"\x00\xff\xff", "\x7f\xff"},
		1 << 14:   {"\x01\x80\x80", "\x01\x80\x80"},
		1<<21 - 1: {"\x00\xff\xff\xff", "\x7f\xff\xff"},
	} {
		for _, from := range forms {
			for i, to := range forms {
				given := listpackOf(size, from)
				got, reason := WithBacklens(given, i == 1)
				require.Empty(t, reason)
				require.True(t, bytes.Equal(listpackOf(size, to), got), "size %d, from %x to %x", size, from, to)
				require.True(t, bytes.Equal(listpackOf(size, from), given), "the argument must not change")
			}
		}
	}

	_, reason := WithBacklens(listpackOf(minAmbiguous, "\x7f\xfe"), false)
	require.Contains(t, reason, "invalid backlen")
}
