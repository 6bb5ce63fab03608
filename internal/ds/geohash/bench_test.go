package geohash_test

import (
	"testing"

	"github.com/residedb/reside/internal/ds/geohash"
)

func BenchmarkDistance(b *testing.B) {
	x, y := geohash.Point{Lon: 13.4, Lat: 52.5}, geohash.Point{Lon: 2.35, Lat: 48.86}
	for b.Loop() {
		geohash.Distance(x, y)
	}
}
