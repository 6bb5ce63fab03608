package packed

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// TestElements checks that elements round-trip and can be located from either end.
func TestElements(t *testing.T) {
	for _, text := range []string{"", "a", "0", "127", "128", "-1", "-4096", "4095", "4096", "-32768", "32768", "-8388608", "8388608", "-2147483648", "2147483648",
		"9223372036854775807", "-9223372036854775808", "9223372036854775808", "01", strings.Repeat("x", 63), strings.Repeat("x", 64),
		strings.Repeat("x", 4095), strings.Repeat("x", 4096), strings.Repeat("x", 16377), strings.Repeat("x", 16378), strings.Repeat("x", 3000000)} {
		b := AppendElement([]byte("before"), []byte(text))
		require.Len(t, b, 6+ListpackSize([]byte(text)))
		e, size, reason := Next(b[6:])
		require.Empty(t, reason)
		require.Equal(t, len(b)-6, size)
		require.Equal(t, size, Last(b))
		require.Equal(t, text, string(e.Append(nil)))
		require.True(t, e.Equal([]byte(text)))
		require.False(t, e.Equal([]byte(text+"0")))
		for i := range min(size, 20) {
			_, _, reason := Next(b[6 : 6+i])
			require.NotEmpty(t, reason)
		}
	}
}

// TestValkeyBackLength decodes an element at the size where Valkey's back length is one byte shorter than Redis's.
func TestValkeyBackLength(t *testing.T) {
	b := append([]byte("\xf0\xfa\x3f\x00\x00"+strings.Repeat("v", 16378)), 0x7f, 0xff)
	e, size, reason := Next(b)
	require.Empty(t, reason)
	require.Equal(t, len(b), size)
	require.Len(t, e.Bytes, 16378)
	require.Equal(t, size, Last(b))
}
