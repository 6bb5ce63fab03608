package interop

import (
	"testing"

	"github.com/redis/rueidis"
	"github.com/stretchr/testify/require"
)

// rueidisEntry returns a stream entry with the single field "f".
func rueidisEntry(id, value string) rueidis.XRangeEntry {
	return rueidis.XRangeEntry{ID: id, FieldValues: map[string]string{"f": value}}
}

func rueidisStreams(t *testing.T, c rueidis.Client) {
	ctx := testContext(t)
	expect(t, "1-1")(c.Do(ctx, c.B().Xadd().Key("s").Id("1-1").FieldValue().FieldValue("f", "a").Build()).ToString())
	expect(t, "1-2")(c.Do(ctx, c.B().Xadd().Key("s").Maxlen().Almost().Threshold("9").Id("1-*").FieldValue().FieldValue("f", "b").Build()).ToString())
	require.True(t, rueidis.IsRedisNil(c.Do(ctx, c.B().Xadd().Key("none").Nomkstream().Id("*").FieldValue().FieldValue("f", "a").Build()).Error()))
	expect(t, int64(2))(c.Do(ctx, c.B().Xlen().Key("s").Build()).AsInt64())
	expect(t, []rueidis.XRangeEntry{rueidisEntry("1-1", "a"), rueidisEntry("1-2", "b")})(c.Do(ctx, c.B().Xrange().Key("s").Start("-").End("+").Build()).AsXRange())
	expect(t, []rueidis.XRangeEntry{rueidisEntry("1-2", "b")})(c.Do(ctx, c.B().Xrevrange().Key("s").End("+").Start("-").Count(1).Build()).AsXRange())
	expect(t, map[string][]rueidis.XRangeEntry{"s": {rueidisEntry("1-2", "b")}})(c.Do(ctx, c.B().Xread().Streams().Key("s", "none").Id("1-1", "0").Build()).AsXRead())
	require.True(t, rueidis.IsRedisNil(c.Do(ctx, c.B().Xread().Block(1).Streams().Key("s").Id("$").Build()).Error()))

	waiting := make(chan rueidis.RedisResult)
	go func() { waiting <- c.Do(ctx, c.B().Xread().Block(0).Streams().Key("s").Id("$").Build()) }()
	awaitBlocked(t, rueidisInfo(c), 1)
	expect(t, "2-0")(c.Do(ctx, c.B().Xadd().Key("s").Id("2-0").FieldValue().FieldValue("f", "c").Build()).ToString())
	expect(t, map[string][]rueidis.XRangeEntry{"s": {rueidisEntry("2-0", "c")}})((<-waiting).AsXRead())

	expect(t, int64(1))(c.Do(ctx, c.B().Xdel().Key("s").Id("1-1", "9-9").Build()).AsInt64())
	expect(t, int64(1))(c.Do(ctx, c.B().Xtrim().Key("s").Minid().Threshold("2").Build()).AsInt64())
	info, err := c.Do(ctx, c.B().XinfoStream().Key("s").Build()).AsMap()
	require.NoError(t, err)
	first, last := info["first-entry"], info["last-generated-id"]
	expect(t, rueidisEntry("2-0", "c"))(first.AsXRangeEntry())
	expect(t, "2-0")(last.ToString())
}

func rueidisGroups(t *testing.T, c rueidis.Client) {
	ctx := testContext(t)
	expect(t, "OK")(c.Do(ctx, c.B().XgroupCreate().Key("s").Group("g").Id("0").Mkstream().Build()).ToString())
	waiting := make(chan rueidis.RedisResult)
	go func() {
		waiting <- c.Do(ctx, c.B().Xreadgroup().Group("g", "a").Count(2).Block(0).Streams().Key("s").Id(">").Build())
	}()
	awaitBlocked(t, rueidisInfo(c), 1)
	for _, id := range []string{"1-1", "1-2", "2-0"} {
		expect(t, id)(c.Do(ctx, c.B().Xadd().Key("s").Id(id).FieldValue().FieldValue("f", id).Build()).ToString())
	}
	expect(t, map[string][]rueidis.XRangeEntry{"s": {rueidisEntry("1-1", "1-1")}})((<-waiting).AsXRead())
	expect(t, map[string][]rueidis.XRangeEntry{"s": {rueidisEntry("1-2", "1-2"), rueidisEntry("2-0", "2-0")}})(
		c.Do(ctx, c.B().Xreadgroup().Group("g", "b").Streams().Key("s").Id(">").Build()).AsXRead())
	expect(t, int64(1))(c.Do(ctx, c.B().Xack().Key("s").Group("g").Id("1-2").Build()).AsInt64())

	expect(t, []rueidis.XRangeEntry{rueidisEntry("1-1", "1-1")})(
		c.Do(ctx, c.B().Xclaim().Key("s").Group("g").Consumer("b").MinIdleTime("0").Id("1-1", "1-2").Retrycount(7).Build()).AsXRange())
	pending, err := c.Do(ctx, c.B().Xpending().Key("s").Group("g").Start("-").End("+").Count(9).Consumer("b").Build()).ToArray()
	require.NoError(t, err)
	require.Len(t, pending, 2)
	one, err := pending[0].ToArray()
	require.NoError(t, err)
	expect(t, "1-1")(one[0].ToString())
	expect(t, "b")(one[1].ToString())
	expect(t, int64(7))(one[3].AsInt64())
	claimed, err := c.Do(ctx, c.B().Xautoclaim().Key("s").Group("g").Consumer("a").MinIdleTime("0").Start("0").Count(1).Build()).ToArray()
	require.NoError(t, err)
	expect(t, "2-0")(claimed[0].ToString())
	expect(t, []rueidis.XRangeEntry{rueidisEntry("1-1", "1-1")})(claimed[1].AsXRange())

	groups, err := c.Do(ctx, c.B().XinfoGroups().Key("s").Build()).ToArray()
	require.NoError(t, err)
	group, err := groups[0].AsMap()
	require.NoError(t, err)
	lag, read := group["lag"], group["entries-read"]
	expect(t, int64(0))(lag.AsInt64())
	expect(t, int64(3))(read.AsInt64())
	consumers, err := c.Do(ctx, c.B().XinfoConsumers().Key("s").Group("g").Build()).ToArray()
	require.NoError(t, err)
	require.Len(t, consumers, 2)
	expect(t, int64(1))(c.Do(ctx, c.B().XgroupDelconsumer().Key("s").Group("g").Consumername("b").Build()).AsInt64())
	expect(t, int64(1))(c.Do(ctx, c.B().XgroupDestroy().Key("s").Group("g").Build()).AsInt64())
	err = c.Do(ctx, c.B().Xreadgroup().Group("g", "a").Streams().Key("s").Id(">").Build()).Error()
	require.ErrorContains(t, err, "NOGROUP")
}

func rueidisGeoRadius(t *testing.T, c rueidis.Client) {
	ctx := testContext(t)
	expect(t, int64(2))(c.Do(ctx, c.B().Geoadd().Key("g").Ch().LongitudeLatitudeMember().LongitudeLatitudeMember(13.361389, 38.115556, "Palermo").
		LongitudeLatitudeMember(15.087269, 37.502669, "Catania").Build()).AsInt64())
	expect(t, []rueidis.GeoLocation{{Name: "Catania", Dist: 56.4413}, {Name: "Palermo", Dist: 190.4424}})(
		c.Do(ctx, c.B().Georadius().Key("g").Longitude(15).Latitude(37).Radius(200).Km().Withdist().Asc().Build()).AsGeosearch())
	expect(t, []string{"Palermo"})(c.Do(ctx, c.B().GeoradiusbymemberRo().Key("g").Member("Palermo").Radius(10).M().Build()).AsStrSlice())
	expect(t, int64(1))(c.Do(ctx, c.B().Georadiusbymember().Key("g").Member("Catania").Radius(1).Mi().Store("near").Build()).AsInt64())
	expect(t, []string{"Catania"})(c.Do(ctx, c.B().Zrange().Key("near").Min("0").Max("-1").Build()).AsStrSlice())
}
