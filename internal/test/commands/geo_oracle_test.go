package commands

import (
	"fmt"
	"math"
	"math/rand/v2"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/internal/test/testenv"
)

// TestGeoSearchMatchesRedis compares GEOSEARCH replies for random areas, orders and counts, on both a
// listpack-encoded and a large sorted set.
func TestGeoSearchMatchesRedis(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	testenv.Slow(t)
	// With the first seed, searching circles smaller than the requested one misses members that the requested
	// circle finds.
	for _, seed := range []uint64{16598986011410361264, testenv.Seed(t)} {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) { compareGeoSearch(t, rand.New(rand.NewPCG(seed, 0))) })
	}
}

func compareGeoSearch(t *testing.T, r *rand.Rand) {
	redis, subject := dial(t, oracle.StartRedis(t), 2), dial(t, newSubject(t).addr, 2)
	defer redis.Close()
	defer subject.Close()
	same := func(line ...string) oracle.Value {
		want, err := redis.Do(line...)
		require.NoError(t, err)
		got, err := subject.Do(line...)
		require.NoError(t, err)
		require.Equal(t, want.String(), got.String(), line)
		return want
	}
	found := 0
	for _, n := range []int{100, 5000} {
		same("DEL", "k")
		for i := range n {
			same("GEOADD", "k", degrees(r, 180), degrees(r, 85.05), fmt.Sprint("m", i))
		}
		for range testenv.Long(1000, 100) {
			line := []string{"GEOSEARCH", "k", "FROMMEMBER", fmt.Sprint("m", r.IntN(n))}
			if r.IntN(2) == 0 {
				line = []string{"GEOSEARCH", "k", "FROMLONLAT", degrees(r, 180), degrees(r, 85.05)}
			}
			found += len(same(append(line, options(r)...)...).Elems)
		}
	}
	require.Greater(t, found, testenv.Long(20_000, 2000))
}

// degrees returns a random angle between -most and most. Half of the results are near 0 and a quarter near the edge
// of the map.
func degrees(r *rand.Rand, most float64) string {
	f := (2*r.Float64() - 1) * most
	switch r.IntN(4) {
	case 0:
		f = math.Copysign(most-r.Float64()/10, f)
	case 1, 2:
		f /= 50
	}
	return strconv.FormatFloat(f, 'f', -1, 64)
}

// options returns random GEOSEARCH arguments: an area of 100 m to 22,000 km, and the order, count and WITH options.
func options(r *rand.Rand) []string {
	size := func() string { return fmt.Sprint(math.Exp(r.Float64()*12.3) / 10) }
	line := []string{"BYRADIUS", size(), "km"}
	if r.IntN(2) == 0 {
		line = []string{"BYBOX", size(), size(), "km"}
	}
	line = append(line, [][]string{nil, {"ASC"}, {"DESC"}}[r.IntN(3)]...)
	if r.IntN(2) == 0 {
		line = append(line, "COUNT", fmt.Sprint(1+r.IntN(20)*r.IntN(20)))
		line = append(line, [][]string{nil, nil, {"ANY"}}[r.IntN(3)]...)
	}
	for _, with := range []string{"WITHDIST", "WITHCOORD", "WITHHASH"} {
		if r.IntN(3) == 0 {
			line = append(line, with)
		}
	}
	return line
}
