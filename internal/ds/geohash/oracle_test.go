package geohash_test

import (
	"cmp"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/ds/geohash"
	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/internal/test/testenv"
)

// location is a member of the geo set under test.
type location struct {
	name  string
	score float64
}

// randomPoints returns n points, many of them near the poles, the 180th meridian or each other, and some on the
// edges of the map.
func randomPoints(r *rand.Rand, n int) (list []geohash.Point) {
	for _, lon := range []float64{-180, 0, 180} {
		for _, lat := range []float64{-geohash.MaxLat, 0, geohash.MaxLat} {
			list = append(list, geohash.Point{Lon: lon, Lat: lat})
		}
	}
	for len(list) < n {
		p := geohash.Point{Lon: 360*r.Float64() - 180, Lat: 170*r.Float64() - 85}
		switch r.IntN(5) {
		case 0:
			p.Lon = math.Copysign(180-r.Float64()/10, p.Lon)
		case 1:
			p.Lat = math.Copysign(geohash.MaxLat-r.Float64()/2, p.Lat)
		case 2:
			p = geohash.Point{Lon: 13 + r.Float64()/50, Lat: 52 + r.Float64()/50}
		}
		list = append(list, p)
	}
	return list
}

func text(f float64) string { return strconv.FormatFloat(f, 'g', -1, 64) }

// fill adds n random locations to a real server and returns them.
func fill(t *testing.T, c *oracle.Client, r *rand.Rand, n int) (list []location) {
	for i, p := range randomPoints(r, n) {
		name := fmt.Sprint("p", i)
		v, err := c.Do("GEOADD", "k", text(p.Lon), text(p.Lat), name)
		require.NoError(t, err)
		require.Equal(t, ":1", v.String())
		list = append(list, location{name, p.Score()})
	}
	return list
}

func startOracle(t *testing.T) (*oracle.Client, *rand.Rand) {
	seed := testenv.Seed(t)
	c, err := oracle.Dial(oracle.StartRedis(t), 2)
	require.NoError(t, err)
	t.Cleanup(c.Close)
	return c, rand.New(rand.NewPCG(seed, 0))
}

func number(t *testing.T, text string) float64 {
	f, err := strconv.ParseFloat(text, 64)
	require.NoError(t, err)
	return f
}

// position parses the GEOPOS reply for one member.
func position(t *testing.T, v oracle.Value) geohash.Point {
	at := v.Elems[0].Elems
	return geohash.Point{Lon: number(t, at[0].Text), Lat: number(t, at[1].Text)}
}

// rounded returns p rounded to 17 decimal places, as Redis prints it.
func rounded(p geohash.Point) geohash.Point {
	cut := func(f float64) float64 {
		f, _ = strconv.ParseFloat(strconv.FormatFloat(f, 'f', 17, 64), 64)
		return f
	}
	return geohash.Point{Lon: cut(p.Lon), Lat: cut(p.Lat)}
}

// TestPointsMatchRedis compares scores, positions, geohashes and distances with a real server.
func TestPointsMatchRedis(t *testing.T) {
	c, r := startOracle(t)
	list := fill(t, c, r, 2000)
	for i, p := range list {
		v, err := c.Do("ZSCORE", "k", p.name)
		require.NoError(t, err)
		require.Equal(t, number(t, v.Text), p.score, p.name)
		v, err = c.Do("GEOPOS", "k", p.name)
		require.NoError(t, err)
		require.Equal(t, position(t, v), rounded(geohash.At(p.score)), p.name)
		v, err = c.Do("GEOHASH", "k", p.name)
		require.NoError(t, err)
		hash := geohash.Text(p.score)
		require.Equal(t, v.Elems[0].Text, string(hash[:]), p.name)
		other := list[(i+1)%len(list)]
		v, err = c.Do("GEODIST", "k", p.name, other.name)
		require.NoError(t, err)
		require.InDelta(t, number(t, v.Text), geohash.Distance(geohash.At(p.score), geohash.At(other.score)), 0.0001, "%s %s", p.name, other.name)
	}
}

// tolerance returns the allowed relative difference from Redis's distance. The C library sometimes misrounds the
// last digit of a sine, and the error grows as the two points approach opposite sides of the earth.
func tolerance(meters float64) float64 {
	half := meters / 2 / 6372797.560856
	return 2e-15 + 1e-15*math.Abs(math.Tan(half))/half
}

// TestDistancesMatchRedis compares distances at full precision, which STOREDIST exposes.
func TestDistancesMatchRedis(t *testing.T) {
	c, r := startOracle(t)
	list, centers := fill(t, c, r, 2000), randomPoints(r, 15)
	same := 0
	for _, center := range centers {
		_, err := c.Do("GEORADIUS", "k", text(center.Lon), text(center.Lat), "30000000", "m", "STOREDIST", "far")
		require.NoError(t, err)
		v, err := c.Do("ZRANGE", "far", "0", "-1", "WITHSCORES")
		require.NoError(t, err)
		far := map[string]float64{}
		for i := 0; i < len(v.Elems); i += 2 {
			far[v.Elems[i].Text] = number(t, v.Elems[i+1].Text)
		}
		for _, p := range list {
			meters := geohash.Distance(center, geohash.At(p.score))
			if want, ok := far[p.name]; ok && want != meters {
				require.InEpsilon(t, want, meters, tolerance(want), "%s from %v", p.name, center)
			} else {
				same++
			}
		}
	}
	// If C misrounds the cosine of a center, most distances from that center differ in the last digit.
	require.Greater(t, same, len(centers)*len(list)*9/10)
}

// anyArea returns a random area around center and the GEOSEARCH arguments that describe it.
func anyArea(r *rand.Rand, center geohash.Point) (a geohash.Area, words []string) {
	unit := []string{"m", "km", "ft", "mi"}[r.IntN(4)]
	meters := map[string]float64{"m": 1, "km": 1000, "ft": 0.3048, "mi": 1609.34}[unit]
	size := func() float64 { return math.Round(math.Exp(r.Float64()*17)) / meters } // up to 24,000 km
	if r.IntN(2) == 0 {
		width, height := size(), size()
		return geohash.Box(center, width, height, meters), []string{"BYBOX", text(width), text(height), unit}
	}
	radius := size()
	return geohash.Circle(center, radius, meters), []string{"BYRADIUS", text(radius), unit}
}

// search returns the names of the locations in a, in the order of a scan of its score ranges.
func search(list []location, a geohash.Area) (names []string) {
	for _, part := range a.AppendRanges(nil) {
		for _, p := range list {
			if _, _, in := a.Find(p.score); in && part.From <= p.score && p.score < part.To {
				names = append(names, p.name)
			}
		}
	}
	return names
}

// TestAreasMatchRedis checks that a search finds the same members as a real server, in the same order.
func TestAreasMatchRedis(t *testing.T) {
	c, r := startOracle(t)
	list := fill(t, c, r, 2000)
	slices.SortFunc(list, func(a, b location) int {
		return cmp.Or(cmp.Compare(a.score, b.score), cmp.Compare(a.name, b.name))
	})
	some := 0
	for _, center := range randomPoints(r, 1500) {
		a, words := anyArea(r, center)
		line := append([]string{"GEOSEARCH", "k", "FROMLONLAT", text(center.Lon), text(center.Lat)}, words...)
		v, err := c.Do(line...)
		require.NoError(t, err)
		var want []string
		for _, kid := range v.Elems {
			want = append(want, kid.Text)
		}
		require.Equal(t, want, search(list, a), line)
		if len(want) > 0 {
			some++
		}
	}
	require.Greater(t, some, 500)
}

// TestOutOfRangeScores checks that scores that are not valid geohashes decode to the same positions as in Redis.
func TestOutOfRangeScores(t *testing.T) {
	c, _ := startOracle(t)
	for _, score := range []float64{-1, 0.5, -0.5, 1 << 52, 1 << 53, 1 << 54, 1 << 62, 1 << 63, 1 << 64, 1.5e19, -1 << 63, -1e19, 1e300, -1e300, math.Inf(1), math.Inf(-1), 123456789} {
		_, err := c.Do("ZADD", "odd", text(score), "m")
		require.NoError(t, err)
		v, err := c.Do("GEOPOS", "odd", "m")
		require.NoError(t, err)
		require.Equal(t, position(t, v), rounded(geohash.At(score)), score)
	}
}
