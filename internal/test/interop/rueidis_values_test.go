package interop

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redis/rueidis"
	"github.com/stretchr/testify/require"
)

func rueidisStrings(t *testing.T, c rueidis.Client) {
	ctx := testContext(t)
	require.True(t, rueidis.IsRedisNil(c.Do(ctx, c.B().Get().Key("k").Build()).Error()))
	expect(t, "OK")(c.Do(ctx, c.B().Set().Key("k").Value("v").Nx().ExSeconds(100).Build()).ToString())
	expect(t, "v")(c.Do(ctx, c.B().Set().Key("k").Value("w").Xx().Get().Keepttl().Build()).ToString())
	require.True(t, rueidis.IsRedisNil(c.Do(ctx, c.B().Set().Key("k").Value("x").Nx().Build()).Error()))
	expect(t, int64(100))(c.Do(ctx, c.B().Ttl().Key("k").Build()).AsInt64())
	expect(t, int64(3))(c.Do(ctx, c.B().Append().Key("k").Value("ww").Build()).AsInt64())
	expect(t, "ww")(c.Do(ctx, c.B().Getrange().Key("k").Start(1).End(-1).Build()).ToString())
	expect(t, "www")(c.Do(ctx, c.B().Getdel().Key("k").Build()).ToString())
	expect(t, int64(5))(c.Do(ctx, c.B().Incrby().Key("n").Increment(5).Build()).AsInt64())
	expect(t, 5.25)(c.Do(ctx, c.B().Incrbyfloat().Key("n").Increment(0.25).Build()).AsFloat64())
	expect(t, "OK")(c.Do(ctx, c.B().Mset().KeyValue().KeyValue("a", "1").KeyValue("b", "2").Build()).ToString())
	expect(t, []string{"1", "", "2"})(c.Do(ctx, c.B().Mget().Key("a", "none", "b").Build()).AsStrSlice())
	expect(t, map[string]string{"a": "1", "b": "2"})(rueidisMGet(t, c, "a", "b"))
}

// rueidisMGet reads keys with rueidis.MGet, which sends one command per cluster slot.
func rueidisMGet(t *testing.T, c rueidis.Client, keys ...string) (map[string]string, error) {
	got, err := rueidis.MGet(c, testContext(t), keys)
	all := map[string]string{}
	for k, m := range got {
		v, err := m.ToString()
		require.NoError(t, err)
		all[k] = v
	}
	return all, err
}

func rueidisBitmaps(t *testing.T, c rueidis.Client) {
	ctx := testContext(t)
	expect(t, int64(0))(c.Do(ctx, c.B().Setbit().Key("a").Offset(7).Value(1).Build()).AsInt64())
	expect(t, int64(1))(c.Do(ctx, c.B().Getbit().Key("a").Offset(7).Build()).AsInt64())
	expect(t, int64(1))(c.Do(ctx, c.B().Bitop().Not().Destkey("b").Key("a").Build()).AsInt64())
	expect(t, int64(7))(c.Do(ctx, c.B().Bitcount().Key("b").Start(0).End(-1).Bit().Build()).AsInt64())
	expect(t, int64(7))(c.Do(ctx, c.B().Bitpos().Key("b").Bit(0).Start(0).End(-1).Build()).AsInt64())
	expect(t, []int64{0, 3})(c.Do(ctx, c.B().Bitfield().Key("f").Set("u2", 6, 3).OverflowSat().Incrby("u2", 6, 9).Build()).AsIntSlice())
	expect(t, []int64{3})(c.Do(ctx, c.B().BitfieldRo().Key("f").Get().Get("u8", 0).Build()).AsIntSlice())
}

func rueidisHyperLogLogs(t *testing.T, c rueidis.Client) {
	ctx := testContext(t)
	expect(t, true)(c.Do(ctx, c.B().Pfadd().Key("a").Element("x", "y").Build()).AsBool())
	expect(t, true)(c.Do(ctx, c.B().Pfadd().Key("b").Element("y", "z").Build()).AsBool())
	expect(t, int64(3))(c.Do(ctx, c.B().Pfcount().Key("a", "b").Build()).AsInt64())
	expect(t, "OK")(c.Do(ctx, c.B().Pfmerge().Destkey("a").Sourcekey("b").Build()).ToString())
	expect(t, int64(3))(c.Do(ctx, c.B().Pfcount().Key("a").Build()).AsInt64())
}

func rueidisLists(t *testing.T, c rueidis.Client) {
	ctx := testContext(t)
	expect(t, int64(3))(c.Do(ctx, c.B().Rpush().Key("l").Element("a", "b", "a").Build()).AsInt64())
	expect(t, int64(4))(c.Do(ctx, c.B().Linsert().Key("l").Before().Pivot("b").Element("x").Build()).AsInt64())
	expect(t, []string{"a", "x", "b", "a"})(c.Do(ctx, c.B().Lrange().Key("l").Start(0).Stop(-1).Build()).AsStrSlice())
	expect(t, []int64{0, 3})(c.Do(ctx, c.B().Lpos().Key("l").Element("a").Count(0).Build()).AsIntSlice())
	expect(t, "a")(c.Do(ctx, c.B().Lmove().Source("l").Destination("m").Left().Right().Build()).ToString())
	expect(t, rueidis.KeyValues{Key: "l", Values: []string{"x", "b"}})(c.Do(ctx, c.B().Lmpop().Numkeys(2).Key("none", "l").Left().Count(2).Build()).AsLMPop())
	expect(t, []string{"a"})(c.Do(ctx, c.B().Rpop().Key("l").Count(7).Build()).AsStrSlice())
	require.True(t, rueidis.IsRedisNil(c.Do(ctx, c.B().Rpop().Key("l").Build()).Error()))
}

func rueidisSets(t *testing.T, c rueidis.Client) {
	ctx := testContext(t)
	expect(t, int64(3))(c.Do(ctx, c.B().Sadd().Key("a").Member("1", "2", "3").Build()).AsInt64())
	expect(t, int64(2))(c.Do(ctx, c.B().Sadd().Key("b").Member("3", "x").Build()).AsInt64())
	expect(t, []string{"3"})(c.Do(ctx, c.B().Sinter().Key("a", "b").Build()).AsStrSlice())
	expect(t, true)(c.Do(ctx, c.B().Sismember().Key("a").Member("1").Build()).AsBool())
	expect(t, []int64{1, 0})(c.Do(ctx, c.B().Smismember().Key("a").Member("1", "9").Build()).AsIntSlice())
	expect(t, int64(4))(c.Do(ctx, c.B().Sunionstore().Destination("u").Key("a", "b").Build()).AsInt64())
	got, err := c.Do(ctx, c.B().Smembers().Key("u").Build()).AsStrSlice()
	require.NoError(t, err)
	require.ElementsMatch(t, []string{"1", "2", "3", "x"}, got)
	got, err = c.Do(ctx, c.B().Spop().Key("u").Count(9).Build()).AsStrSlice()
	require.NoError(t, err)
	require.Len(t, got, 4)
}

func rueidisZSets(t *testing.T, c rueidis.Client) {
	ctx := testContext(t)
	expect(t, int64(2))(c.Do(ctx, c.B().Zadd().Key("z").Gt().ScoreMember().ScoreMember(1, "a").ScoreMember(2.5, "b").Build()).AsInt64())
	expect(t, 3.5)(c.Do(ctx, c.B().Zadd().Key("z").Incr().ScoreMember().ScoreMember(1, "b").Build()).AsFloat64())
	expect(t, []rueidis.ZScore{{Member: "a", Score: 1}, {Member: "b", Score: 3.5}})(c.Do(ctx, c.B().Zrange().Key("z").Min("0").Max("-1").Withscores().Build()).AsZScores())
	expect(t, []string{"b"})(c.Do(ctx, c.B().Zrange().Key("z").Min("(1").Max("+inf").Byscore().Build()).AsStrSlice())
	expect(t, int64(1))(c.Do(ctx, c.B().Zrank().Key("z").Member("b").Build()).AsInt64())
	expect(t, []rueidis.ZScore{{Member: "a", Score: 2}, {Member: "b", Score: 7}})(c.Do(ctx, c.B().Zunion().Numkeys(1).Key("z").Weights(2).Withscores().Build()).AsZScores())
	expect(t, rueidis.KeyZScores{Key: "z", Values: []rueidis.ZScore{{Member: "b", Score: 3.5}}})(c.Do(ctx, c.B().Zmpop().Numkeys(1).Key("z").Max().Build()).AsZMPop())
	expect(t, rueidis.ZScore{Member: "a", Score: 1})(c.Do(ctx, c.B().Zpopmin().Key("z").Build()).AsZScore())
	require.True(t, rueidis.IsRedisNil(c.Do(ctx, c.B().Zscore().Key("z").Member("a").Build()).Error()))
}

func rueidisHashes(t *testing.T, c rueidis.Client) {
	ctx := testContext(t)
	expect(t, int64(2))(c.Do(ctx, c.B().Hset().Key("h").FieldValue().FieldValue("f", "1").FieldValue("g", "2").Build()).AsInt64())
	expect(t, map[string]string{"f": "1", "g": "2"})(c.Do(ctx, c.B().Hgetall().Key("h").Build()).AsStrMap())
	expect(t, []string{"1", "", "2"})(c.Do(ctx, c.B().Hmget().Key("h").Field("f", "none", "g").Build()).AsStrSlice())
	expect(t, int64(11))(c.Do(ctx, c.B().Hincrby().Key("h").Field("f").Increment(10).Build()).AsInt64())
	expect(t, 2.5)(c.Do(ctx, c.B().Hincrbyfloat().Key("h").Field("g").Increment(0.5).Build()).AsFloat64())
	expect(t, map[string]string{"f": "11", "g": "2.5"})(c.Do(ctx, c.B().Hgetall().Key("h").Build()).AsStrMap())
	expect(t, int64(2))(c.Do(ctx, c.B().Hdel().Key("h").Field("f", "g").Build()).AsInt64())
	expect(t, map[string]string{})(c.Do(ctx, c.B().Hgetall().Key("h").Build()).AsStrMap())
}

func rueidisKeys(t *testing.T, c rueidis.Client) {
	ctx := testContext(t)
	expect(t, "OK")(c.Do(ctx, c.B().Set().Key("k").Value("v").Build()).ToString())
	expect(t, true)(c.Do(ctx, c.B().Pexpire().Key("k").Milliseconds(time.Hour.Milliseconds()).Nx().Build()).AsBool())
	expect(t, int64(3600))(c.Do(ctx, c.B().Ttl().Key("k").Build()).AsInt64())
	expect(t, "string")(c.Do(ctx, c.B().Type().Key("k").Build()).ToString())
	expect(t, "embstr")(c.Do(ctx, c.B().ObjectEncoding().Key("k").Build()).ToString())
	expect(t, true)(c.Do(ctx, c.B().Copy().Source("k").Destination("c").Build()).AsBool())
	expect(t, []string{"c"})(c.Do(ctx, c.B().Keys().Pattern("[a-c]").Build()).AsStrSlice())
	expect(t, int64(2))(c.Do(ctx, c.B().Unlink().Key("k", "c", "none").Build()).AsInt64())
	expect(t, map[string]string{"maxmemory": "0"})(c.Do(ctx, c.B().ConfigGet().Parameter("maxmemory").Build()).AsStrMap())
}

func rueidisScans(t *testing.T, c rueidis.Client) {
	ctx := testContext(t)
	var want []string
	var calls rueidis.Commands
	for i := range 500 {
		m := fmt.Sprintf("m%d", i)
		want = append(want, m)
		calls = append(calls, c.B().Set().Key(m).Value("v").Build(), c.B().Hset().Key("h").FieldValue().FieldValue(m, "v").Build())
	}
	for _, r := range c.DoMulti(ctx, calls...) {
		require.NoError(t, r.Error())
	}
	slices.Sort(want)
	var keys, fields []string
	err := rueidis.NewScanner(func(cursor uint64) (rueidis.ScanEntry, error) {
		return c.Do(ctx, c.B().Scan().Cursor(cursor).Match("m*").Count(20).Build()).AsScanEntry()
	}).Iter()
	for k := range err {
		keys = append(keys, k)
	}
	require.Equal(t, want, dedup(keys))
	pairs := rueidis.NewScanner(func(cursor uint64) (rueidis.ScanEntry, error) {
		return c.Do(ctx, c.B().Hscan().Key("h").Cursor(cursor).Build()).AsScanEntry()
	}).Iter2()
	for f, v := range pairs {
		require.Equal(t, "v", v)
		fields = append(fields, f)
	}
	require.Equal(t, want, dedup(fields))
}

func rueidisBinary(t *testing.T, c rueidis.Client) {
	ctx := testContext(t)
	large := strings.Repeat(everyByte(), 16<<10) // 4 MiB
	expect(t, "OK")(c.Do(ctx, c.B().Set().Key(everyByte()).Value(large).Build()).ToString())
	got, err := c.Do(ctx, c.B().Get().Key(everyByte()).Build()).ToString()
	require.NoError(t, err)
	requireEqualLarge(t, large, got)
}

func rueidisGeo(t *testing.T, c rueidis.Client) {
	ctx := testContext(t)
	expect(t, int64(2))(c.Do(ctx, c.B().Geoadd().Key("g").LongitudeLatitudeMember().LongitudeLatitudeMember(13.361389, 38.115556, "Palermo").
		LongitudeLatitudeMember(15.087269, 37.502669, "Catania").Build()).AsInt64())
	expect(t, 166.2742)(c.Do(ctx, c.B().Geodist().Key("g").Member1("Palermo").Member2("Catania").Km().Build()).AsFloat64())
	got, err := c.Do(ctx, c.B().Geosearch().Key("g").Frommember("Palermo").Byradius(200).Km().Desc().Withcoord().Withdist().Withhash().Build()).AsGeosearch()
	require.NoError(t, err)
	require.Len(t, got, 2)
	require.Equal(t, rueidis.GeoLocation{Name: "Catania", Longitude: 15.08726745843887329, Latitude: 37.50266842333162032, Dist: 166.2742, GeoHash: 3479447370796909}, got[0])
}
