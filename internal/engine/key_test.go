package engine

import (
	"strconv"
	"testing"

	"github.com/cespare/xxhash/v2"
	"github.com/stretchr/testify/require"
)

// TestHashResistsChosenCollisions finds keys whose xxhash values collide in the low 32 bits, as an attacker could,
// and checks that their tags differ.
func TestHashResistsChosenCollisions(t *testing.T) {
	seen := map[uint32]string{}
	pairs, same := 0, 0
	for i := 0; pairs < 8; i++ {
		k := strconv.Itoa(i)
		h := uint32(xxhash.Sum64String(k))
		if other, ok := seen[h]; ok {
			pairs++
			if (HashOf([]byte(k))^HashOf([]byte(other)))&tagBits == 0 {
				same++
			}
		}
		seen[h] = k
	}
	require.Less(t, same, 2)
}

// TestStripesAreTheSameInEveryProcess pins the stripe bits of the hash. A snapshot has one part per stripe, which
// is loaded under one lock.
func TestStripesAreTheSameInEveryProcess(t *testing.T) {
	for key, stripe := range map[string]uint64{"": 0x1199719, "a": 0x4130da57, "a key": 0x31fbb912, "a longer key": 0x75e2211f, "a key of more than 16 bytes": 0xcd76a777} {
		require.Equal(t, stripe, HashOf([]byte(key))>>32, "%q: %#x", key, HashOf([]byte(key))>>32)
	}
}
