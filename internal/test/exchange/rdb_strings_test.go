package exchange

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/oracle"
)

// fillStrings creates the types that are stored as strings or sorted sets: HyperLogLogs (sparse, dense, and without
// a cached cardinality), bitmaps and geospatial indexes.
func fillStrings(t testing.TB, c *oracle.Client) {
	for _, n := range []int{0, 1, 500, 30_000} {
		words := []string{"PFADD", fmt.Sprint("hll", n)}
		for i := range n {
			words = append(words, fmt.Sprint("element ", i))
		}
		do(t, c, words...)
		if n > 1 {
			do(t, c, "PFCOUNT", words[1])
		}
	}
	do(t, c, "PFMERGE", "hll merged", "hll1", "hll500")
	for i := range 50 {
		do(t, c, "SETBIT", "bits", fmt.Sprint(i*i*i), "1")
		do(t, c, "GEOADD", "places", fmt.Sprint(i*7%360-180), fmt.Sprint(i*11%170-85), fmt.Sprint("place ", i))
	}
	do(t, c, "SETBIT", "far bit", "3000000", "1")
	do(t, c, "BITFIELD", "bits", "SET", "i37", "#9", "-123456789")
}

// requireStringsAlike checks that two servers reply identically to commands on the keys created by fillStrings.
func requireStringsAlike(t testing.TB, a, b *oracle.Client) {
	t.Helper()
	for _, line := range []string{
		"PFCOUNT hll0", "PFCOUNT hll1", "PFCOUNT hll500", "PFCOUNT hll30000", "PFCOUNT hll500 hll30000", "PFADD hll500 x y z", "PFADD hll30000 x y z",
		"BITCOUNT bits", "BITPOS bits 0", "BITFIELD_RO bits GET i37 #9 GET u63 1", "BITPOS far|bit 1", "BITOP XOR both bits far|bit", "BITCOUNT both",
		"GEOHASH places place|0 place|49 nowhere", "GEODIST places place|3 place|4 km", "GEORADIUS_RO places 10 10 4000 km WITHDIST WITHHASH ASC",
	} {
		words := strings.Fields(line)
		for i := range words {
			words[i] = strings.ReplaceAll(words[i], "|", " ")
		}
		got := do(t, b, words...)
		require.NotEqual(t, byte('-'), got.Kind, "%s: %s", line, got)
		require.Equal(t, do(t, a, words...), got, line)
	}
}
