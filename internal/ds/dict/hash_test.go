package dict

import (
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/testenv"
)

// TestTagsAreSpread hashes typical and adversarial key patterns. It checks that tags collide no more often than by
// chance and that their top byte is uniform.
func TestTagsAreSpread(t *testing.T) {
	testenv.Slow(t)
	const n = 200_000
	r := rand.New(rand.NewPCG(1, 2))
	for name, key := range map[string]func(i int) string{
		"numbers":             strconv.Itoa,
		"padded":              func(i int) string { return fmt.Sprintf("key:%012d", i) },
		"two ends":            func(i int) string { return fmt.Sprintf("%04d:::::%04d", i%500, i/500) },
		"the first half":      func(i int) string { return fmt.Sprintf("%08x%s", i, "00000000") },
		"the same in reverse": func(i int) string { return fmt.Sprintf("%s%08x", "00000000", i) },
		"bits": func(i int) string {
			b := make([]byte, 16)
			for bit := range 18 {
				b[bit*7/8%16] |= byte(i >> bit & 1 << (bit % 8))
			}
			return string(b) + strings.Repeat("x", i>>18)
		},
		"bytes": func(int) string { return strconv.FormatUint(r.Uint64()|1<<63, 36) },
	} {
		t.Run(name, func(t *testing.T) {
			keys, tags, parts := map[string]bool{}, map[uint32]int{}, make([]int, 256)
			for i := range n {
				k := key(i)
				if keys[k] {
					continue
				}
				keys[k] = true
				tag := uint32(Hash([]byte(k)))
				tags[tag]++
				parts[tag>>24]++
			}
			require.Less(t, len(keys)-len(tags), 30, "too many tag collisions; expected about five")
			for i, c := range parts {
				require.InDelta(t, len(keys)/256, c, float64(len(keys)/256)/4, "number of tags with the top byte %d", i)
			}
		})
	}
}
