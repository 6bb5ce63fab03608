package geohash_test

import (
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/ds/geohash"
)

func TestValid(t *testing.T) {
	require.True(t, geohash.Point{Lon: -180, Lat: geohash.MaxLat}.Valid())
	require.False(t, geohash.Point{Lon: 180.1}.Valid())
	require.False(t, geohash.Point{Lat: 90}.Valid())
}

// TestNarrow checks that Narrow keeps every point within the radius and excludes most points beyond it.
func TestNarrow(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	list := randomPoints(r, 2000)
	far, left := 0, 0
	for _, center := range randomPoints(r, 300) {
		a, _ := anyArea(r, center)
		narrow, radius := a, r.Float64()*1e6
		narrow.Narrow(radius)
		for _, p := range list {
			at, meters, in := a.Find(p.Score())
			_, _, still := narrow.Find(p.Score())
			switch {
			case !in:
				require.False(t, still, "%v around %v", at, center)
			case meters <= radius:
				require.True(t, still, "%v around %v", at, center)
			default:
				far++
				if still {
					left++
				}
			}
		}
	}
	require.Less(t, left, far/4)
}

// TestZeroRadiusCircle checks that a circle of radius zero contains its center but not the next score.
func TestZeroRadiusCircle(t *testing.T) {
	p := geohash.Point{Lon: 13.4, Lat: 52.5}
	score := p.Score()
	a := geohash.Circle(geohash.At(score), 0, 1)
	_, meters, ok := a.Find(score)
	require.True(t, ok)
	require.Zero(t, meters)
	_, _, ok = a.Find(score + 1)
	require.False(t, ok)
	ranges := a.AppendRanges(nil)
	require.Contains(t, ranges, geohash.Range{From: score, To: score + 1})
}
