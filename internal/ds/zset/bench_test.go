package zset

import (
	"testing"

	"github.com/residedb/reside/internal/ds/dstest"
)

func BenchmarkScore(b *testing.B) {
	dstest.Compare(b, func(members [][]byte) func([]byte) {
		z := new(ZSet)
		for _, m := range members {
			z.Put(m, 1, DefaultLimits())
		}
		return func(m []byte) { z.Score(m) }
	}, dstest.MapLookup(1.0))
}
