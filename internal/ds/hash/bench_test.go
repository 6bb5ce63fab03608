package hash

import (
	"testing"

	"github.com/residedb/reside/internal/ds/dstest"
)

func BenchmarkGet(b *testing.B) {
	dstest.Compare(b, func(members [][]byte) func([]byte) {
		h := new(Hash)
		for _, m := range members {
			h.Put(m, m, DefaultLimits())
		}
		return func(m []byte) { h.Get(m) }
	}, dstest.MapLookup("value"))
}
