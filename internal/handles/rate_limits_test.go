package handles

import (
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestAlternationIsFoundAmongManyBuckets(t *testing.T) {
	limits := new(Registry).RateLimits()
	now := time.Unix(1e9, 0)
	for range 100 {
		for key := range 20_000 {
			b := Bucket{Key: strconv.Itoa(key)}
			if limits.Alternates(b, 1, now) || limits.Alternates(b, 3, now) {
				return
			}
		}
		now = now.Add(time.Minute)
	}
	t.Fatal("the alternation was not found")
}

func TestPrefixesAreBounded(t *testing.T) {
	limits := new(Registry).RateLimits()
	for i := range 2 * maxPrefixes {
		use := limits.Declare(Bucket{Prefix: strconv.Itoa(i)}, 1)
		require.Equal(t, i >= maxPrefixes, use.Mixed())
	}
	require.Len(t, limits.prefixes, maxPrefixes)
}
