package set

import (
	"testing"

	"github.com/residedb/reside/internal/ds/dstest"
)

func BenchmarkContains(b *testing.B) {
	dstest.Compare(b, func(members [][]byte) func([]byte) {
		s := New(members[0], DefaultLimits())
		for _, m := range members {
			s.Add(m, DefaultLimits())
		}
		return func(m []byte) { s.Contains(m) }
	}, dstest.MapLookup(struct{}{}))
}
