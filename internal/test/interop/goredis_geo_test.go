package interop

import (
	"testing"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"
)

// addSicily adds three locations in Sicily to the geospatial index "g".
func addSicily(t *testing.T, c *redis.Client) {
	requireReply(t, c.GeoAdd(t.Context(), "g", &redis.GeoLocation{Name: "Palermo", Longitude: 13.361389, Latitude: 38.115556},
		&redis.GeoLocation{Name: "Catania", Longitude: 15.087269, Latitude: 37.502669}, &redis.GeoLocation{Name: "Etna", Longitude: 14.9934, Latitude: 37.751}), 3)
}

func goRedisGeo(t *testing.T, c *redis.Client) {
	ctx := testContext(t)
	addSicily(t, c)
	requireReply(t, c.GeoDist(ctx, "g", "Palermo", "Catania", "km"), 166.2742)
	requireNil(t, c.GeoDist(ctx, "g", "Palermo", "none", "km"))
	requireReply(t, c.GeoHash(ctx, "g", "Palermo", "none"), []string{"sqc8b49rny0", ""})
	requireReply(t, c.GeoPos(ctx, "g", "Palermo", "none"), []*redis.GeoPos{{Longitude: 13.36138933897018433, Latitude: 38.11555639549629859}, nil})

	query := redis.GeoSearchQuery{Longitude: 15, Latitude: 37, Radius: 200, RadiusUnit: "km", Sort: "ASC"}
	requireReply(t, c.GeoSearch(ctx, "g", &query), []string{"Catania", "Etna", "Palermo"})
	query.Count, query.CountAny, query.Sort = 1, true, ""
	requireReply(t, c.GeoSearch(ctx, "g", &query), []string{"Palermo"})
	box := redis.GeoSearchQuery{Member: "Etna", BoxWidth: 100, BoxHeight: 100, BoxUnit: "km", Sort: "DESC"}
	got, err := c.GeoSearchLocation(ctx, "g", &redis.GeoSearchLocationQuery{GeoSearchQuery: box, WithCoord: true, WithDist: true, WithHash: true}).Result()
	require.NoError(t, err)
	require.Len(t, got, 2)
	require.Equal(t, redis.GeoLocation{Name: "Catania", Longitude: 15.08726745843887329, Latitude: 37.50266842333162032, Dist: 28.8322, GeoHash: 3479447370796909}, got[0])
	requireReply(t, c.GeoSearchStore(ctx, "g", "near", &redis.GeoSearchStoreQuery{GeoSearchQuery: box, StoreDist: true}), 2)
	requireReply(t, c.ZRange(ctx, "near", 0, -1), []string{"Etna", "Catania"})
}

func goRedisGeoRadius(t *testing.T, c *redis.Client) {
	ctx := testContext(t)
	addSicily(t, c)
	got, err := c.GeoRadius(ctx, "g", 15, 37, &redis.GeoRadiusQuery{Radius: 100, Unit: "km", WithDist: true, Sort: "ASC"}).Result()
	require.NoError(t, err)
	require.Equal(t, []redis.GeoLocation{{Name: "Catania", Dist: 56.4413}, {Name: "Etna", Dist: 83.533}}, got)
	got, err = c.GeoRadiusByMember(ctx, "g", "Etna", &redis.GeoRadiusQuery{Radius: 100, Unit: "km", Count: 1}).Result()
	require.NoError(t, err)
	require.Equal(t, []redis.GeoLocation{{Name: "Etna"}}, got)
	requireReply(t, c.GeoRadiusStore(ctx, "g", 15, 37, &redis.GeoRadiusQuery{Radius: 100, Unit: "km", Store: "near"}), 2)
	requireReply(t, c.GeoRadiusByMemberStore(ctx, "g", "Palermo", &redis.GeoRadiusQuery{Radius: 1, Unit: "km", StoreDist: "near"}), 1)
	requireReply(t, c.ZScore(ctx, "near", "Palermo"), 0)
}
