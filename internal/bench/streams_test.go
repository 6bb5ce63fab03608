package bench

import (
	"testing"

	"github.com/residedb/reside/types"
)

// BenchmarkStreamOfStructs measures the calls that convert structs to and from a stream's entries.
func BenchmarkStreamOfStructs(b *testing.B) {
	const page = 100
	stream := types.NewStream[pageView](memoryStore(b), "stream")
	view := newVisit(42, 1).Views[0]
	for range page {
		noError(stream.Add(background, view))
	}

	b.Run("call=AddCapped", func(b *testing.B) {
		b.ReportAllocs()
		for b.Loop() {
			noError(stream.AddCapped(background, 1000, view))
		}
	})
	b.Run("call=Range100", func(b *testing.B) {
		b.ReportAllocs()
		for b.Loop() {
			must(len(noError(stream.Range(background, types.EntryID{}, types.LastID, page))) == page)
		}
	})
}
