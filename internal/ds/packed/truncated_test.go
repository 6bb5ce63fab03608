package packed

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"
)

// TestNextRejectsTruncatedElement includes prefixes whose last bytes look like a valid back length.
func TestNextRejectsTruncatedElement(t *testing.T) {
	check := func(whole []byte) {
		for n := range whole {
			_, _, reason := Next(whole[:n])
			require.NotEmpty(t, reason, "the first %d bytes of %q must be rejected", n, whole)
		}
	}
	for n := range 200 {
		check(AppendInt(nil, int64(n)))
		check(AppendInt(nil, int64(n)<<56))
		check(AppendElement(nil, bytes.Repeat([]byte{byte(n + 1)}, n)))
		check(AppendElement(nil, bytes.Repeat([]byte{byte(n + 2)}, n)))
	}
}
