package values

import (
	"context"
	"encoding/json"
	"net/netip"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/interop/backend"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

var noon = time.Date(2026, 7, 1, 12, 0, 0, 0, time.UTC)

func testSpellingsAreFound(t *testing.T, ctx context.Context, db store.DB, prefix string) {
	check := func(name string, f func(t *testing.T, key string)) {
		t.Run(name, func(t *testing.T) { f(t, prefix+name) })
	}
	for name, c := range map[string]struct {
		codec  types.Codec[grantV1]
		user   string
		stored string
	}{
		"JSON":        {types.JSON[grantV1]{}, "<a&b>", `\u003ca\u0026b\u003e`},
		"JSONPointer": {&types.JSON[grantV1]{}, "&", `\u0026`},
		"JSONInText":  {types.Text[grantV1]{}, "a&\u2028", `a\u0026\u2028`},
		"InvalidUTF8": {types.JSON[grantV1]{}, "a&\xff", `a&\ufffd`},
		"BothEscapes": {types.JSON[grantV1]{}, "a&\ufffd", `a\u0026\ufffd`},
	} {
		check(name, func(t *testing.T, key string) {
			requireSpelling(t, ctx, db, key, c.codec, grantV1{User: c.user}, `{"User":"`+c.stored+`","Role":""}`)
		})
	}
	for name, c := range map[string]struct {
		codec  types.Codec[float64]
		x      float64
		stored string
	}{
		"Million":     {nil, 1e6, "1000000"},
		"Fraction":    {types.Strict[float64]{}, 1234567.5, "1234567.5"},
		"Small":       {nil, 1e-5, "0.00001"},
		"Int64":       {nil, 1 << 60, "1152921504606846976"},
		"FloatInText": {types.Text[float64]{}, -2e6, "-2000000"},
		"FloatInJSON": {types.JSON[float64]{}, 1e-7, "0.0000001"},
	} {
		check(name, func(t *testing.T, key string) { requireSpelling(t, ctx, db, key, c.codec, c.x, c.stored) })
	}
	east := noon.In(time.FixedZone("", 3600))
	for name, c := range map[string]struct {
		codec  types.Codec[time.Time]
		at     time.Time
		stored []byte
	}{
		"LocalTime":  {nil, noon, must(noon.Local().MarshalBinary())},
		"UTC":        {nil, noon.Local(), must(noon.MarshalBinary())},
		"TimeInText": {types.Text[time.Time]{}, east, must(noon.MarshalText())},
		"TimeInJSON": {types.JSON[time.Time]{}, east, must(noon.MarshalJSON())},
	} {
		check(name, func(t *testing.T, key string) { requireSpelling(t, ctx, db, key, c.codec, c.at, string(c.stored)) })
	}

	must(types.NewSet[string](db, prefix).Add(ctx, "0.10000000149011612", "2026-07-01T12:00:00Z"))
	require.True(t, must(types.NewSet[float32](db, prefix).Contains(ctx, 0.1)))
	require.True(t, must(types.NewSetCodec(db, prefix, types.Text[*time.Time]{}).Contains(ctx, &east)))
}

// requireSpelling checks the calls for v in collections that have the encoding stored.
func requireSpelling[T any](t *testing.T, ctx context.Context, db store.DB, key string, c types.Codec[T], v T, stored string) {
	rawSet, set := types.NewSet[string](db, key), types.NewSetCodec(db, key, c)
	must(rawSet.Add(ctx, stored))
	require.Len(t, must(set.Members(ctx)), 1)
	require.True(t, must(set.Contains(ctx, v)))
	require.Equal(t, []bool{true, true}, must(set.ContainsEach(ctx, v, v)))
	require.Zero(t, must(set.Add(ctx, v)))
	require.True(t, must(set.Move(ctx, set, v)))
	other := types.NewSetCodec(db, key+"other", c)
	must(other.Add(ctx, v))
	require.True(t, must(other.Move(ctx, set, v)))
	require.Equal(t, []string{stored}, must(rawSet.Members(ctx)))
	require.True(t, must(set.Move(ctx, other, v)))
	require.EqualValues(t, 1, must(other.Remove(ctx, v)))
	require.False(t, must(other.Contains(ctx, v)))

	zset, geo := types.NewZSetCodec(db, key, c), types.NewGeoCodec(db, key, c)
	must(types.NewZSet[string](db, key).Add(ctx, stored, 1))
	require.False(t, must(zset.Add(ctx, v, 2)))
	require.InDelta(t, 3, must(zset.Incr(ctx, v, 1)), 0)
	require.Equal(t, []types.Maybe[float64]{{V: 3, OK: true}}, must(zset.Scores(ctx, v)))
	require.True(t, found(zset.Score(ctx, v)))
	require.True(t, found(zset.Rank(ctx, v)))
	require.Zero(t, must(geo.Add(ctx, types.Location[T]{Member: v})))
	require.True(t, found(geo.Position(ctx, v)))
	require.True(t, found(geo.Hash(ctx, v)))
	require.True(t, found(geo.Distance(ctx, v, v)))
	require.Len(t, must(geo.SearchAround(ctx, v, types.Circle(10))), 1)
	require.EqualValues(t, 1, must(zset.Remove(ctx, v)))

	rawHash, hash := types.NewHash[string, int](db, key), types.NewHashCodec[T, int](db, key, c, nil)
	must(rawHash.Set(ctx, stored, 1))
	require.False(t, must(hash.Set(ctx, v, 2)))
	require.False(t, must(hash.SetIfAbsent(ctx, v, 9)))
	require.EqualValues(t, 3, must(hash.Add(ctx, v, 1)))
	require.NoError(t, hash.Update(ctx, v, func(n *int) error {
		*n++
		return nil
	}))
	require.Equal(t, []types.Pair[string, int]{{Key: stored, Value: 4}}, must(rawHash.Entries(ctx)))
	require.True(t, found(hash.Get(ctx, v)))
	require.True(t, must(hash.Has(ctx, v)))
	require.EqualValues(t, 1, must(hash.Size(ctx, v)))
	require.Equal(t, []types.Maybe[int]{{V: 4, OK: true}}, must(hash.GetMany(ctx, v)))
	require.EqualValues(t, 1, must(hash.Remove(ctx, v)))

	rawList, list := types.NewList[string](db, key), types.NewListCodec(db, key, c)
	must(rawList.PushBack(ctx, stored))
	require.True(t, found(list.InsertAfter(ctx, v, v)))
	require.Equal(t, []int64{0, 1}, must(list.Positions(ctx, v, types.FindOptions{})))
	require.EqualValues(t, 1, must(list.Remove(ctx, 1, v)))
	require.NotContains(t, must(rawList.Range(ctx, 0, -1)), stored)
	must(rawList.PushBack(ctx, stored))
	require.EqualValues(t, 2, must(list.Remove(ctx, 0, v)))
}

func found[T any](_ T, ok bool, err error) bool { return must(ok, err) }

func testTwinsCountOnce(t *testing.T, ctx context.Context, db store.DB, prefix string) {
	times := types.NewSet[time.Time](db, prefix+"times")
	require.EqualValues(t, 2, must(times.Add(ctx, noon, noon.Add(time.Hour), noon.Local())))
	must(types.NewSet[[]byte](db, prefix+"times").Add(ctx, must(noon.Local().MarshalBinary())))
	require.EqualValues(t, 1, must(times.Remove(ctx, noon.Local(), noon)))
	require.EqualValues(t, 1, must(times.Len(ctx)))

	hash := types.NewHash[float64, int](db, prefix+"hash")
	raw := types.NewHash[string, int](db, prefix+"hash")
	must(raw.Set(ctx, "1000000", 1))
	require.EqualValues(t, 2, must(hash.SetMany(ctx, []types.Pair[float64, int]{{Key: 5}, {Key: 1e6}, {Key: 6}}...)))
	must(raw.Set(ctx, "1e+06", 2))
	require.EqualValues(t, 2, must(hash.Remove(ctx, 5, 1e6)))
	require.Equal(t, []string{"6"}, must(raw.Fields(ctx)))
}

func testOtherZonesAreMembersOfTheirOwn(t *testing.T, ctx context.Context, db store.DB, prefix string) {
	type pair = types.Pair[time.Time, string]
	type maybe = types.Maybe[string]
	east, west := noon.In(time.FixedZone("", 7*60)), noon.In(time.FixedZone("", -7*60))
	hash := types.NewHash[time.Time, string](db, prefix)

	require.EqualValues(t, 2, must(hash.SetMany(ctx, pair{Key: east, Value: "east"}, pair{Key: west, Value: "west"})))
	require.EqualValues(t, 1, must(hash.Remove(ctx, noon, west)))
	must(hash.Set(ctx, noon, "UTC"))
	require.Equal(t, []maybe{{V: "east", OK: true}, {V: "UTC", OK: true}}, must(hash.GetMany(ctx, east, west)))
	require.EqualValues(t, 1, must(hash.Remove(ctx, east)))
	require.Equal(t, []string{"UTC"}, must(hash.Values(ctx)))
}

func testLossyJSONMatchesOnlyItself(t *testing.T, ctx context.Context, db store.DB, prefix string) {
	withID := func(n int64) map[string]any { return map[string]any{"id": 1790000000000000000 + n} }
	codec := types.JSON[map[string]any]{}
	list := types.NewListCodec(db, prefix+"list", codec)
	must(list.PushBack(ctx, withID(1), withID(2)))
	require.Zero(t, must(list.Remove(ctx, 0, withID(3))))
	require.EqualValues(t, 1, must(list.Remove(ctx, 1, withID(2))))
	remaining := must(types.NewList[string](db, prefix+"list").Range(ctx, 0, -1))
	require.Equal(t, []string{`{"id":1790000000000000001}`}, remaining)

	must(types.NewSet[string](db, prefix).Add(ctx, remaining...))
	set := types.NewSetCodec(db, prefix, codec)
	require.True(t, must(set.Contains(ctx, withID(1))))
	require.False(t, must(set.Contains(ctx, withID(2))))
	require.ErrorContains(t, errorOf(set.Remove(ctx, must(set.Members(ctx))...)), "json.RawMessage")
}

func testForeignTextIsNotMissed(t *testing.T, ctx context.Context, db store.DB, prefix string) {
	const foreign = `{"Role": "admin", "User": "ada"}`
	ada, bob := grantV1{"ada", "admin"}, grantV1{User: "bob"}
	must(types.NewSet[string](db, prefix).Add(ctx, foreign))
	set := types.NewSetCodec(db, prefix, types.JSON[grantV1]{})
	require.Equal(t, []grantV1{ada}, must(set.Members(ctx)))
	require.ErrorIs(t, errorOf(set.Contains(ctx, ada)), types.ErrDecode)
	require.ErrorContains(t, errorOf(set.Remove(ctx, ada)), "ConvertMembers")
	require.EqualValues(t, 1, must(set.Add(ctx, bob)))

	// A codec that only embeds a built-in one has its own rules.
	require.False(t, must(types.NewSetCodec(db, prefix, struct{ types.JSON[grantV1] }{}).Contains(ctx, ada)))

	must(types.NewSet[string](db, prefix+"int").Add(ctx, "007"))
	require.ErrorIs(t, errorOf(types.NewSetCodec(db, prefix+"int", types.Text[int]{}).Remove(ctx, 7)), types.ErrDecode)

	must(types.NewList[string](db, prefix+"list").PushBack(ctx, "not JSON", foreign))
	list := types.NewListCodec(db, prefix+"list", types.JSON[grantV1]{})
	require.EqualValues(t, 1, must(list.Remove(ctx, 1, ada)))
	require.Zero(t, must(list.Remove(ctx, 1, ada)))
}

func testConvertSpellings(t *testing.T, s *store.Store) {
	ctx := t.Context()
	codec := types.JSON[grantV1]{}
	fill := func(members ...types.Scored[string]) types.ZSet[string] {
		raw := types.NewZSet[string](s, "spellings")
		must(raw.Delete(ctx))
		must(raw.AddMany(ctx, members...))
		return raw
	}
	at := func(score float64, member string) types.Scored[string] {
		return types.Scored[string]{Member: member, Score: score}
	}
	all := types.ByRank(0, -1)

	own := at(1, `{"User":"&","Role":""}`)
	raw := fill(own, at(1, `{"User":"\u0026","Role":""}`), at(1, `{"User": "&"}`))
	require.EqualValues(t, 2, must(types.ConvertMembersCodec(ctx, s, raw.Key(), codec)))
	require.Equal(t, []types.Scored[string]{own}, must(raw.Range(ctx, all)))

	fill(own, at(2, `{"User":"\u0026","Role":""}`))
	require.ErrorContains(t, errorOf(types.ConvertMembersCodec(ctx, s, raw.Key(), codec)), "different score")

	fill(at(1, `{"User":"&","Fax":1}`))
	require.ErrorContains(t, errorOf(types.ConvertMembersCodec(ctx, s, raw.Key(), codec)), "a field that the type lacks")
	must(types.ConvertMembersCodec(ctx, s, raw.Key(), struct{ types.JSON[grantV1] }{}))
	require.Equal(t, []types.Scored[string]{own}, must(raw.Range(ctx, all)))

	fill(at(1, `{"ID": 9007199254740993}`))
	require.ErrorContains(t, errorOf(types.ConvertMembersCodec(ctx, s, raw.Key(), types.JSON[any]{})), "rounded")

	fill(at(1, "1000000"), at(1, "1e+06"))
	must(types.ConvertMembers[float64](ctx, s, raw.Key()))
	require.Equal(t, []types.Scored[string]{at(1, "1e+06")}, must(raw.Range(ctx, all)))

	binary := func(at time.Time) string { return string(must(at.MarshalBinary())) }
	single := at(2, binary(noon.Add(time.Hour).Local()))
	fill(at(1, binary(noon)), at(1, binary(noon.Local())), single)
	require.EqualValues(t, 1, must(types.ConvertMembers[time.Time](ctx, s, raw.Key())))
	require.Equal(t, []types.Scored[string]{at(1, binary(noon)), single}, must(raw.Range(ctx, all)))
	fill(at(1, binary(noon)), at(2, binary(noon.Local())))
	require.ErrorIs(t, errorOf(types.ConvertMembers[time.Time](ctx, s, raw.Key())), types.ErrDecode)
}

func testConcurrentAdditionsLeaveNoTwin(t *testing.T, s *store.Store) {
	const n = 100
	hash := types.NewHash[time.Time, int](s, "concurrent")
	for i := range n {
		var wg sync.WaitGroup
		var errs [2]error
		for j, zone := range []*time.Location{time.UTC, time.Local} {
			wg.Go(func() { _, errs[j] = hash.Add(t.Context(), noon.Add(time.Duration(i)).In(zone), 1) })
		}
		wg.Wait()
		require.Zero(t, errs)
	}
	require.EqualValues(t, n, must(hash.Len(t.Context())))
}

// A remote transaction does not download such a set.
func testSpellingsInLargeSet(t *testing.T, s *store.Store) {
	ctx := t.Context()
	members := make([]string, 5000)
	for i := range members {
		members[i] = strconv.Itoa(1e6 + i)
	}
	must(types.NewSet[string](s, "{large}spellings").Add(ctx, members...))
	set := types.NewSet[float64](s, "{large}spellings")
	require.EqualValues(t, 1, must(set.Add(ctx, 1e6, 2e6)))
	require.EqualValues(t, 1, must(set.Remove(ctx, 1e6+1)))
	require.True(t, must(set.Move(ctx, types.NewSet[float64](s, "{large}moved"), 1e6+3)))
	require.NoError(t, s.View(ctx, func(ctx context.Context, tx *store.Tx) error {
		require.Equal(t, []bool{false, true}, must(set.In(tx).ContainsEach(ctx, 1e6+1, 1e6+2)))
		return nil
	}))
}

func TestOtherWriterDoesNotStarveTimeMembers(t *testing.T) {
	server := backend.Redis(t)
	client := redis.NewClient(&redis.Options{Addr: server.Addrs[0]})
	defer func() { _ = client.Close() }()
	ctx, cancel := context.WithCancel(t.Context())
	var writers sync.WaitGroup
	defer writers.Wait()
	defer cancel()
	for range 4 {
		writers.Go(func() {
			for ctx.Err() == nil {
				client.HIncrBy(ctx, "busy", "other", 1)
			}
		})
	}

	s := server.Open(t)
	hash := types.NewHash[time.Time, int](s, "busy")
	must(hash.Add(ctx, noon, 1))
	retries := s.Stats().Remote.Retries
	require.LessOrEqual(t, retries, int64(4))
	for range 20 {
		must(hash.Add(ctx, noon.Local(), 1))
		require.False(t, must(hash.Has(ctx, noon.Add(time.Hour))))
	}
	require.Equal(t, retries, s.Stats().Remote.Retries)
	require.Equal(t, []types.Maybe[int]{{V: 21, OK: true}}, must(hash.GetMany(ctx, noon)))
}

func TestTimeMembersNeedNoFurtherPermission(t *testing.T) {
	for _, denied := range []string{"-@transaction", "-dump", "-smismember"} {
		server := backend.Redis(t)
		set := types.NewSet[time.Time](server.Open(t), "times")
		must(set.Add(t.Context(), noon))
		client := redis.NewClient(&redis.Options{Addr: server.Addrs[0]})
		defer func() { _ = client.Close() }()
		require.NoError(t, client.Do(t.Context(), "ACL", "SETUSER", "default", denied).Err())

		require.False(t, must(set.Contains(t.Context(), noon.Add(1))), denied)
		require.EqualValues(t, 1, must(set.Add(t.Context(), noon.Add(1))), denied)
	}
}

func TestMembersOfGoRedisAreFound(t *testing.T) {
	ctx := t.Context()
	b := backend.Redis(t)
	client := redis.NewClient(&redis.Options{Addr: b.Addrs[0]})
	defer func() { _ = client.Close() }()
	s := b.Open(t)

	grant := grantV1{User: "a&b"}
	require.NoError(t, client.SAdd(ctx, "set", must(json.Marshal(grant)), 1e21, float32(0.3), noon).Err())
	require.EqualValues(t, 1, must(types.NewSetCodec(s, "set", types.JSON[grantV1]{}).Remove(ctx, grant)))
	require.EqualValues(t, 1, must(types.NewSet[float64](s, "set").Remove(ctx, 1e21)))
	require.EqualValues(t, 1, must(types.NewSet[float32](s, "set").Remove(ctx, 0.3)))
	east := noon.In(time.FixedZone("", 3600))
	require.EqualValues(t, 1, must(types.NewSetCodec(s, "set", types.Text[time.Time]{}).Remove(ctx, east)))
}

// A filter that an earlier release has filled must still know its elements.
func TestBloomFilterHashesTheBytesOfAMarshaler(t *testing.T) {
	s := store.New(store.Options{})
	defer func() { require.NoError(t, s.Close()) }()
	addr := netip.MustParseAddr("10.0.0.1")
	filter := types.NewBloomFilter[any](s, "seen")
	_, err := filter.Add(t.Context(), addr)
	require.NoError(t, err)
	for _, element := range []any{addr, addr.AsSlice()} {
		found, err := filter.Contains(t.Context(), element)
		require.NoError(t, err)
		require.True(t, found, "%T", element)
	}
}
