package types_test

import (
	"context"
	"math"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/marshal"
	"github.com/residedb/reside/internal/msgpack"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

type (
	geo   = types.Geo[string]
	place = types.Location[string]
)

var (
	palermo = place{Member: "Palermo", At: types.Point{Lon: 13.361389, Lat: 38.115556}}
	catania = place{Member: "Catania", At: types.Point{Lon: 15.087269, Lat: 37.502669}}
	paris   = place{Member: "Paris", At: types.Point{Lon: 2.3522, Lat: 48.8566}}
)

// newCities creates a geospatial index with three cities.
func newCities(t testing.TB, db store.DB) geo {
	t.Helper()
	g := types.NewGeo[string](db, "cities")
	n, err := g.Add(t.Context(), palermo, catania, paris)
	require.NoError(t, err)
	require.EqualValues(t, 3, n)
	return g
}

func geoCalls() map[string]func(context.Context, geo) (any, error) {
	wide := types.Circle(1e6)
	return map[string]func(context.Context, geo) (any, error){
		"Add": func(ctx context.Context, g geo) (any, error) { return g.Add(ctx, place{Member: "m"}) },
		"AddWith": func(ctx context.Context, g geo) (any, error) {
			_, moved, err := g.AddWith(ctx, types.IfPresent, place{Member: "m"})
			return moved, err
		},
		"Remove":   func(ctx context.Context, g geo) (any, error) { return g.Remove(ctx, "m") },
		"Position": func(ctx context.Context, g geo) (any, error) { return dropValue(g.Position(ctx, "m")) },
		"Positions": func(ctx context.Context, g geo) (any, error) {
			list, err := g.Positions(ctx, "m")
			return list != nil && list[0].OK, err
		},
		"Hash":         func(ctx context.Context, g geo) (any, error) { return dropValue(g.Hash(ctx, "m")) },
		"Distance":     func(ctx context.Context, g geo) (any, error) { return dropValue(g.Distance(ctx, "m", "n")) },
		"Search":       func(ctx context.Context, g geo) (any, error) { return g.Search(ctx, types.Point{}, wide) },
		"SearchAround": func(ctx context.Context, g geo) (any, error) { return g.SearchAround(ctx, "m", wide) },
		"StoreSearch":  func(ctx context.Context, g geo) (any, error) { return g.StoreSearch(ctx, g, types.Point{}, wide) },
	}
}

func TestGeoCalls(t *testing.T) {
	methodSuite[geo]{
		calls: geoCalls(), adds: []string{"Add"},
		open: types.NewGeoCodec[string], in: geo.In,
		fill: func(ctx context.Context, g geo) error {
			_, err := g.Add(ctx, place{"m", types.Point{Lon: 1, Lat: 1}}, place{"n", types.Point{Lon: 2, Lat: 2}}, place{"far", types.Point{Lon: 99}})
			return err
		},
		state: func(ctx context.Context, g geo) (members []string, err error) {
			list, err := g.ZSet().Range(ctx, types.ByRank(0, -1))
			for _, m := range list {
				members = append(members, m.Member)
			}
			return members, err
		},
	}.test(t)
}

func TestGeoAdd(t *testing.T) {
	s, ctx := newStore(t), t.Context()
	g := newCities(t, s)
	moved := place{"Paris", types.Point{Lon: 2, Lat: 48}}
	for _, c := range []struct {
		when        types.Condition
		added, move int64
	}{{types.IfAbsent, 1, 0}, {types.IfPresent, 0, 1}, {types.Always, 0, 0}} {
		added, changed, err := g.AddWith(ctx, c.when, moved, place{Member: "new"})
		require.NoError(t, err)
		require.Equal(t, []int64{c.added, c.move}, []int64{added, changed})
	}
	for _, off := range []types.Point{{Lon: 181}, {Lon: -181}, {Lat: 85.06}, {Lat: -90}, {Lon: math.NaN()}, {Lat: math.Inf(1)}} {
		_, err := g.Add(ctx, place{Member: "good"}, place{"off", off})
		require.ErrorIs(t, err, store.ErrInvalidLocation)
		_, err = g.Search(ctx, off, types.Circle(1))
		require.ErrorIs(t, err, store.ErrInvalidLocation)
	}
	n, err := g.Add(ctx)
	require.NoError(t, err)
	require.Zero(t, n)
	n, err = g.ZSet().Len(ctx)
	require.NoError(t, err)
	require.EqualValues(t, 4, n)
}

func TestGeoReads(t *testing.T) {
	s, ctx := newStore(t), t.Context()
	g := newCities(t, s)
	at, ok, err := g.Position(ctx, "Palermo")
	require.NoError(t, err)
	require.True(t, ok)
	require.InDelta(t, palermo.At.Lon, at.Lon, 1e-5)
	require.InDelta(t, palermo.At.Lat, at.Lat, 1e-5)
	list, err := g.Positions(ctx, "no", "Palermo")
	require.NoError(t, err)
	require.Equal(t, []types.Maybe[types.Point]{{}, {V: at, OK: true}}, list)
	hash, ok, err := g.Hash(ctx, "Palermo")
	require.NoError(t, err)
	require.True(t, ok)
	require.Equal(t, "sqc8b49rny0", hash)
	meters, ok, err := g.Distance(ctx, "Palermo", "Catania")
	require.NoError(t, err)
	require.True(t, ok)
	require.InDelta(t, 166274.1516, meters, 0.0001)
	_, ok, err = g.Distance(ctx, "Palermo", "no")
	require.NoError(t, err)
	require.False(t, ok)
}

func namesOf(list []types.Nearby[string]) (names []string) {
	for _, p := range list {
		names = append(names, p.Member)
	}
	return names
}

func TestGeoSearch(t *testing.T) {
	s, ctx := newStore(t), t.Context()
	g := newCities(t, s)
	for name, c := range map[string]struct {
		in   types.Area
		want []string
	}{
		"circle":                  {types.Circle(200 * types.Kilometer), []string{"Palermo", "Catania"}},
		"small circle":            {types.Circle(50 * types.Mile), []string{"Palermo"}},
		"box":                     {types.Box(400*types.Kilometer, 400*types.Kilometer), []string{"Palermo", "Catania"}},
		"flat box":                {types.Box(400*types.Kilometer, 10*types.Foot), []string{"Palermo"}},
		"nearest":                 {types.Circle(1e7).Nearest(0), []string{"Palermo", "Catania", "Paris"}},
		"two nearest":             {types.Circle(1e7).Farthest(1).Nearest(2), []string{"Palermo", "Catania"}},
		"farthest":                {types.Circle(1e7).Farthest(0), []string{"Paris", "Catania", "Palermo"}},
		"limited to the farthest": {types.Circle(1e7).Farthest(1), []string{"Paris"}},
		"any":                     {types.Circle(1e7).Any(1), []string{"Palermo"}},
		"Any without a limit":     {types.Circle(1e6).Any(0), []string{"Palermo", "Catania"}},
	} {
		t.Run(name, func(t *testing.T) {
			around, err := g.SearchAround(ctx, "Palermo", c.in)
			require.NoError(t, err)
			require.Equal(t, c.want, namesOf(around))
			at, _, err := g.Position(ctx, "Palermo")
			require.NoError(t, err)
			list, err := g.Search(ctx, at, c.in)
			require.NoError(t, err)
			require.Equal(t, around, list)
			found := types.NewGeo[string](s, "found")
			n, err := found.StoreSearch(ctx, g, at, c.in)
			require.NoError(t, err)
			require.EqualValues(t, len(c.want), n)
			stored, err := found.Search(ctx, at, types.Circle(1e7))
			require.NoError(t, err)
			require.ElementsMatch(t, list, stored)
		})
	}
	for _, in := range []types.Area{types.Circle(-1), types.Circle(math.NaN()), types.Box(1, -1), types.Box(math.NaN(), 1)} {
		_, err := g.SearchAround(ctx, "Palermo", in)
		require.ErrorIs(t, err, store.ErrInvalidLocation)
		_, err = g.StoreSearch(ctx, g, palermo.At, in)
		require.ErrorIs(t, err, store.ErrInvalidLocation)
	}
	_, err := g.SearchAround(ctx, "Palermo", types.Circle(1).Nearest(-1))
	require.ErrorIs(t, err, store.ErrCount)
	list, err := g.SearchAround(ctx, "no", types.Circle(1))
	require.NoError(t, err)
	require.Empty(t, list)
}

// TestGeoEqualDistanceOrder checks that members at the same distance are returned in the order in which they are
// found.
func TestGeoEqualDistanceOrder(t *testing.T) {
	s, ctx := newStore(t), t.Context()
	g := types.NewGeo[string](s, "g")
	for _, m := range "zyxwvutsrqponmlkjihgfedcba" {
		_, err := g.Add(ctx, place{Member: string(m)})
		require.NoError(t, err)
	}
	for _, in := range []types.Area{types.Circle(10).Nearest(3), types.Box(9, 9).Nearest(3), types.Circle(10).Farthest(3), types.Circle(10).Any(3)} {
		list, err := g.Search(ctx, types.Point{}, in)
		require.NoError(t, err)
		require.Equal(t, []string{"a", "b", "c"}, namesOf(list))
	}
}

// TestGeoOfNumbers checks that Search returns the decodable members together with ErrDecode.
func TestGeoOfNumbers(t *testing.T) {
	s, ctx := newStore(t), t.Context()
	_, err := types.NewGeo[string](s, "g").Add(ctx, place{Member: "7"}, place{Member: "x"})
	require.NoError(t, err)
	list, err := types.NewGeo[int](s, "g").Search(ctx, types.Point{}, types.Circle(10))
	require.ErrorIs(t, err, types.ErrDecode)
	require.Len(t, list, 1)
	require.Equal(t, 7, list[0].Member)
}

// BenchmarkGeoSearch searches an index of 100,000 locations.
func BenchmarkGeoSearch(b *testing.B) {
	s, ctx := newStore(b), b.Context()
	g := types.NewGeo[int](s, "g")
	r := rand.New(rand.NewPCG(1, 2))
	for i := range 100_000 {
		_, err := g.Add(ctx, types.Location[int]{Member: i, At: types.Point{Lon: 10 * r.Float64(), Lat: 45 + 10*r.Float64()}})
		require.NoError(b, err)
	}
	for name, in := range map[string]types.Area{
		"nearest": types.Circle(20 * types.Kilometer).Nearest(10), "nearest far": types.Circle(300 * types.Kilometer).Nearest(10), "all": types.Circle(5 * types.Kilometer),
	} {
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				_, _ = g.Search(ctx, types.Point{Lon: 2 + 6*r.Float64(), Lat: 47 + 6*r.Float64()}, in)
			}
		})
	}
}

// TestStoredFormOfNearby fixes the fields of stream entries, which name the embedded struct in the default encoding.
func TestStoredFormOfNearby(t *testing.T) {
	near := types.Nearby[string]{Location: types.Location[string]{Member: "cafe"}, Distance: 4}
	for isText, want := range map[bool][]string{false: {"Distance", "Place"}, true: {"At", "Distance", "Member"}} {
		var entry marshal.Entry
		v := reflect.ValueOf(&near).Elem()
		require.NoError(t, marshal.LayoutOf(v.Type(), isText).Encode(&entry, v, msgpack.Store))
		var names []string
		for pair := range slices.Chunk(entry.Pairs, 2) {
			names = append(names, string(pair[0]))
		}
		require.ElementsMatch(t, want, names)
	}
}
