package bitmap

import (
	"bytes"
	"math/bits"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"
)

// TestOpsMatchBytewiseReference checks the SIMD and portable implementations for every short length and one long
// length, at unaligned addresses. The surrounding bytes must not change.
func TestOpsMatchBytewiseReference(t *testing.T) {
	r, lengths := rand.NewChaCha8([32]byte{}), []int{600_001}
	for n := range 300 {
		lengths = append(lengths, n)
	}
	for _, n := range lengths {
		around, src, at := make([]byte, n+100), make([]byte, n), n%7
		_, _ = r.Read(around)
		_, _ = r.Read(src)
		both, either, not, ones := bytes.Clone(around), bytes.Clone(around), bytes.Clone(around), 0
		for i, c := range src {
			both[at+i] &= c
			either[at+i] |= c
			not[at+i] ^= 0xff
			ones += bits.OnesCount8(around[at+i])
		}
		makes := func(want []byte, ops ...func(dst, src []byte)) {
			for _, op := range ops {
				got := bytes.Clone(around)
				op(got[at:at+n], src)
				require.True(t, bytes.Equal(want, got), n)
			}
		}
		makes(both, And, and)
		makes(either, Or, or)
		makes(not, func(b, _ []byte) { Invert(b) })
		require.EqualValues(t, ones, Count(around[at:at+n]), n)
		require.EqualValues(t, ones, count(around[at:at+n]), n)
		require.EqualValues(t, 8*n, Count(bytes.Repeat([]byte{0xff}, n)))
	}
}
