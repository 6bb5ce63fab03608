package values

import (
	"context"
	"errors"
	"fmt"
	"math"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/interop/backend"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

// A test uses keys that begin with prefix. db is a store or a transaction.
type test func(t *testing.T, ctx context.Context, db store.DB, prefix string)

func TestValues(t *testing.T) {
	tests := map[string]test{
		"StrandedMembersFail":     testStrandedMembersFail,
		"MixedMembersAreRepaired": testMixedMembersAreRepaired,
		"ReturnedMembersAreFound": testReturnedMembersAreFound,
		"SpellingsAreFound":       testSpellingsAreFound,
		"OtherZones":              testOtherZonesAreMembersOfTheirOwn,
		"LossyJSON":               testLossyJSONMatchesOnlyItself,
		"TwinsCountOnce":          testTwinsCountOnce,
		"ForeignTextIsNotMissed":  testForeignTextIsNotMissed,
		"ListSearch":              testListSearch,
		"ListSearchKeepsOrder":    testListSearchKeepsOrder,
		"ErrorHasRemovedBytes":    testErrorHasRemovedBytes,
		"HashAdd":                 testHashAdd,
		"StructSet":               testStructSet,
		"StructAdd":               testStructAdd,
	}
	backend.Each(t, func(t *testing.T, b backend.Backend) {
		s := b.Open(t)
		for name, test := range tests {
			t.Run(name, func(t *testing.T) { test(t, t.Context(), s, "{"+name+"}") })
			t.Run(name+"InTransaction", func(t *testing.T) {
				require.NoError(t, s.Update(t.Context(), func(ctx context.Context, tx *store.Tx) error {
					test(t, ctx, tx, "{"+name+"}tx")
					return nil
				}))
			})
		}
		t.Run("ConvertMembers", func(t *testing.T) { testConvertMembers(t, s) })
		t.Run("ConvertSpellings", func(t *testing.T) { testConvertSpellings(t, s) })
		t.Run("ConcurrentAdditionsLeaveNoTwin", func(t *testing.T) { testConcurrentAdditionsLeaveNoTwin(t, s) })
		t.Run("SpellingsInLargeSet", func(t *testing.T) { testSpellingsInLargeSet(t, s) })
		t.Run("LargeCollectionInTransaction", func(t *testing.T) { testLargeCollectionInTransaction(t, s) })
	})
}

type (
	grantV1 struct{ User, Role string }
	grantV2 struct{ User, Role, Scope string }
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func errorOf[T any](_ T, err error) error          { return err }
func errorOf2[T, U any](_ T, _ U, err error) error { return err }

func testStrandedMembersFail(t *testing.T, ctx context.Context, db store.DB, prefix string) {
	old := grantV1{"ada", "admin"}
	must(types.NewSet[grantV1](db, prefix+"set").Add(ctx, old))
	must(types.NewGeo[grantV1](db, prefix+"zset").Add(ctx, types.Location[grantV1]{Member: old}))
	must(types.NewHash[grantV1, int](db, prefix+"hash").Set(ctx, old, 1))

	m := grantV2{User: "ada", Role: "admin"}
	set := types.NewSet[grantV2](db, prefix+"set")
	other := types.NewSet[grantV2](db, prefix+"other")
	zset := types.NewZSet[grantV2](db, prefix+"zset")
	geo := types.NewGeo[grantV2](db, prefix+"zset")
	hash := types.NewHash[grantV2, int](db, prefix+"hash")
	must(other.Add(ctx, m))
	for name, err := range map[string]error{
		"Members":      errorOf(set.Members(ctx)),
		"Contains":     errorOf(set.Contains(ctx, m)),
		"ContainsEach": errorOf(set.ContainsEach(ctx, m)),
		"Set.Remove":   errorOf(set.Remove(ctx, m)),
		"Set.Add":      errorOf(set.Add(ctx, m)),
		"Move from":    errorOf(set.Move(ctx, other, m)),
		"Move to":      errorOf(other.Move(ctx, set, m)),
		"Inter":        errorOf(other.Inter(ctx, set)),
		"InterLen":     errorOf(other.InterLen(ctx, 0, set)),
		"StoreUnion":   errorOf(other.StoreUnion(ctx, other, set)),
		"Range":        errorOf(zset.Range(ctx, types.ByRank(0, -1))),
		"Score":        errorOf2(zset.Score(ctx, m)),
		"Scores":       errorOf(zset.Scores(ctx, m)),
		"Rank":         errorOf2(zset.Rank(ctx, m)),
		"Incr":         errorOf(zset.Incr(ctx, m, 1)),
		"ZSet.Add":     errorOf(zset.Add(ctx, m, 1)),
		"ZSet.Remove":  errorOf(zset.Remove(ctx, m)),
		"Diff":         errorOf(types.NewZSet[grantV2](db, prefix+"none").Diff(ctx, set)),
		"Position":     errorOf2(geo.Position(ctx, m)),
		"Geo.Add":      errorOf(geo.Add(ctx, types.Location[grantV2]{Member: m})),
		"Entries":      errorOf(hash.Entries(ctx)),
		"Get":          errorOf2(hash.Get(ctx, m)),
		"GetMany":      errorOf(hash.GetMany(ctx, m)),
		"Has":          errorOf(hash.Has(ctx, m)),
		"Size":         errorOf(hash.Size(ctx, m)),
		"Hash.Set":     errorOf(hash.Set(ctx, m, 1)),
		"SetIfAbsent":  errorOf(hash.SetIfAbsent(ctx, m, 1)),
		"Hash.Add":     errorOf(hash.Add(ctx, m, 1)),
		"Hash.Remove":  errorOf(hash.Remove(ctx, m)),
	} {
		require.ErrorIs(t, err, types.ErrDecode, name)
		require.ErrorContains(t, err, `msgpack:",omitempty"`, name)
	}
	require.Equal(t, []int64{1, 1, 1}, []int64{must(set.Len(ctx)), must(zset.Len(ctx)), must(hash.Len(ctx))})

	// The remedy keeps the encoding.
	type grantV3 struct {
		User  string
		Scope string `msgpack:",omitempty"`
		Role  string
	}
	remedied := types.NewSet[grantV3](db, prefix+"set")
	require.EqualValues(t, 1, must(remedied.Add(ctx, grantV3{"ada", "", "admin"}, grantV3{"ada", "eu", "admin"})))
	require.False(t, must(remedied.Contains(ctx, grantV3{})))
	require.EqualValues(t, 2, must(remedied.Remove(ctx, must(remedied.Members(ctx))...)))
}

// testMixedMembersAreRepaired starts from the twins that earlier versions have allowed.
func testMixedMembersAreRepaired(t *testing.T, ctx context.Context, db store.DB, prefix string) {
	before := types.NewZSet[grantV1](db, prefix+"a")
	after := types.NewZSet[grantV2](db, prefix+"a")
	must(before.Add(ctx, grantV1{"ada", "admin"}, 1))
	must(types.NewZSet[grantV2](db, prefix+"b").Add(ctx, grantV2{"ada", "admin", ""}, 2))
	raw := types.NewZSet[string](db, prefix+"a")
	must(raw.StoreUnion(ctx, types.CombineOptions{}, raw, types.NewZSet[string](db, prefix+"b")))

	found, err := after.Range(ctx, types.ByRank(0, -1))
	require.ErrorIs(t, err, types.ErrDecode)
	require.Len(t, found, 1)
	require.InDelta(t, 3, must(after.Incr(ctx, found[0].Member, 1)), 0)
	require.EqualValues(t, 1, must(before.Remove(ctx, grantV1{"ada", "admin"})))
	require.True(t, must(after.Add(ctx, grantV2{User: "bob"}, 1)))
}

func requireFound[T any](t *testing.T, ctx context.Context, db store.DB, key string, members ...T) {
	t.Helper()
	set := types.NewSet[T](db, key)
	must(set.Add(ctx, members...))
	returned := must(set.Members(ctx))
	require.EqualValues(t, len(members), must(set.Remove(ctx, returned...)), "%T", members)

	list := types.NewList[T](db, key)
	must(list.PushBack(ctx, members...))
	for _, element := range must(list.Range(ctx, 0, -1)) {
		require.EqualValues(t, 1, must(list.Remove(ctx, 1, element)), "%T", members)
	}
}

func testReturnedMembersAreFound(t *testing.T, ctx context.Context, db store.DB, prefix string) {
	noon := time.Date(2026, 7, 1, 12, 0, 0, 0, time.FixedZone("CEST", 2*60*60))
	requireFound(t, ctx, db, prefix, noon, noon.Add(1).UTC(), noon.Add(2).In(time.FixedZone("", 0)))
	requireFound(t, ctx, db, prefix, noon.In(time.FixedZone("LMT", -17762)), noon.Add(1).In(time.FixedZone("LMT", 3208)))
	requireFound[any](t, ctx, db, prefix, 7, 200, -200, int64(8), uint8(9), int32(10), "a", 1.5, noon, []any{1}, map[string]any{"n": 1})
	requireFound(t, ctx, db, prefix, struct{ V any }{7})
	requireFound(t, ctx, db, prefix, 0, 10, 1.5, 1e6, 1e100, math.Inf(1))

	type reversed struct{ Z, A int }
	require.ErrorIs(t, errorOf(types.NewSet[any](db, prefix).Add(ctx, reversed{})), types.ErrEncode)

	must(types.NewSet[string](db, prefix).Add(ctx, "007"))
	require.ErrorIs(t, errorOf(types.NewSet[int](db, prefix).Members(ctx)), types.ErrDecode)
	require.ErrorIs(t, errorOf(types.NewSet[uint](db, prefix).Members(ctx)), types.ErrDecode)
	must(types.NewSet[string](db, prefix+"float").Add(ctx, "1.5e3"))
	require.ErrorIs(t, errorOf(types.NewSet[float64](db, prefix+"float").Members(ctx)), types.ErrDecode)
}

func testListSearch(t *testing.T, ctx context.Context, db store.DB, prefix string) {
	before := types.NewList[grantV1](db, prefix)
	list := types.NewList[grantV2](db, prefix)
	ada, bob, eve := grantV2{User: "ada"}, grantV2{User: "bob"}, grantV2{User: "eve"}
	must(list.PushBack(ctx, bob))
	must(before.PushBack(ctx, grantV1{User: "ada"}))
	must(list.PushBack(ctx, bob))

	require.Equal(t, []int64{1}, must(list.Positions(ctx, ada, types.FindOptions{})))
	require.Empty(t, must(list.Positions(ctx, eve, types.FindOptions{})))
	require.NoError(t, errorOf2(list.InsertAfter(ctx, ada, eve)))
	require.Equal(t, []grantV2{bob, ada, eve, bob}, must(list.Range(ctx, 0, -1)))
	require.EqualValues(t, 1, must(list.Remove(ctx, -5, ada)))

	must(before.PushFront(ctx, grantV1{User: "bob"}))
	require.Equal(t, []int64{0, 1, 3}, must(list.Positions(ctx, bob, types.FindOptions{})))
	require.EqualValues(t, 3, must(list.Remove(ctx, 0, bob)))

	must(types.NewList[struct{ Name, Role string }](db, prefix).PushBack(ctx, struct{ Name, Role string }{Name: "ada"}))
	require.ErrorContains(t, errorOf(list.Remove(ctx, 0, ada)), "alias:Name")
}

func testListSearchKeepsOrder(t *testing.T, ctx context.Context, db store.DB, prefix string) {
	ada, bob, eve := grantV2{User: "ada"}, grantV2{User: "bob"}, grantV2{User: "eve"}
	before := types.NewList[grantV1](db, prefix)
	list := types.NewList[grantV2](db, prefix)
	must(before.PushBack(ctx, grantV1{User: "ada"}))
	must(list.PushBack(ctx, bob, ada))
	must(before.PushBack(ctx, grantV1{User: "ada"}))
	must(list.PushBack(ctx, ada))

	require.Equal(t, []int64{0}, must(list.Positions(ctx, ada, types.FindOptions{Count: 1})))
	require.Equal(t, []int64{3, 2}, must(list.Positions(ctx, ada, types.FindOptions{Rank: -2, Count: 2})))
	require.Equal(t, []int64{2}, must(list.Positions(ctx, ada, types.FindOptions{Rank: 2, MaxLen: 3})))
	require.NoError(t, errorOf2(list.InsertAfter(ctx, ada, eve)))
	require.EqualValues(t, 1, must(list.Remove(ctx, 1, ada)))
	require.Equal(t, []grantV2{eve, bob, ada, ada, ada}, must(list.Range(ctx, 0, -1)))
	require.EqualValues(t, 2, must(list.Remove(ctx, -2, ada)))
	require.Equal(t, []grantV2{eve, bob, ada}, must(list.Range(ctx, 0, -1)))

	for _, n := range []int{1_000_000, 1_234_567, -1_234_567} {
		must(types.NewList[int](db, prefix+"numbers").PushBack(ctx, n))
		require.EqualValues(t, 1, must(types.NewList[float64](db, prefix+"numbers").Remove(ctx, 0, float64(n))))
	}
}

func testConvertMembers(t *testing.T, s *store.Store) {
	type tagV1 struct{ V any }
	type tagV2 struct {
		V    any
		Note string `json:"-"`
	}
	ctx := t.Context()
	must(types.NewSet[tagV1](s, "{convert}set").Add(ctx, tagV1{7}, tagV1{int64(7)}))
	must(types.NewSet[[]byte](s, "{convert}set").Add(ctx, []byte("\x82\xa1V\x07\xa4Note\xa0")))
	must(types.NewZSet[tagV1](s, "{convert}zset").Add(ctx, tagV1{7}, 5))
	must(types.NewHash[tagV1, int](s, "{convert}hash").SetMany(ctx, []types.Pair[tagV1, int]{{Key: tagV1{7}, Value: 5}, {}}...))
	must(s.Expire(ctx, "{convert}zset", time.Hour))
	_, ttlErr := types.NewHash[tagV1, int](s, "{convert}hash").ExpireFields(ctx, time.Hour, 0, tagV1{7})

	for key, want := range map[string]int64{"{convert}set": 2, "{convert}zset": 1, "{convert}hash": 2, "{convert}none": 0} {
		require.Equal(t, want, must(types.ConvertMembers[tagV2](ctx, s, key)), key)
		require.Zero(t, must(types.ConvertMembers[tagV2](ctx, s, key)), key)
	}
	seven := tagV2{V: 7}
	require.ElementsMatch(t, []tagV2{seven, {V: int64(7)}}, must(types.NewSet[tagV2](s, "{convert}set").Members(ctx)))
	zset := types.NewZSet[tagV2](s, "{convert}zset")
	require.InDelta(t, 6, must(zset.Incr(ctx, seven, 1)), 0)
	_, hasTTL, err := zset.TTL(ctx)
	require.NoError(t, err)
	require.True(t, hasTTL)
	hash := types.NewHash[tagV2, int](s, "{convert}hash")
	require.EqualValues(t, 6, must(hash.Add(ctx, seven, 1)))
	if !errors.Is(ttlErr, errors.ErrUnsupported) {
		ttls := must(hash.FieldTTLs(ctx, seven, tagV2{}))
		require.Equal(t, []bool{true, false}, []bool{ttls[0].OK, ttls[1].OK})
	}

	// A type must name the stored fields that it lacks.
	type renamed struct {
		W    any `msgpack:",omitempty"`
		Note string
	}
	for _, convert := range []func(context.Context, *store.Store, string) (int64, error){
		types.ConvertMembers[struct{ Note string }], types.ConvertMembers[struct{}], types.ConvertMembers[renamed],
	} {
		require.ErrorContains(t, errorOf(convert(ctx, s, "{convert}set")), `msgpack:"-,alias:V"`)
		require.Len(t, must(types.NewSet[tagV2](s, "{convert}set").Members(ctx)), 2)
	}
	type tagV3 struct {
		_    struct{} `msgpack:"-,alias:V"`
		Note string
	}
	require.EqualValues(t, 2, must(types.ConvertMembers[tagV3](ctx, s, "{convert}set")))
	require.Len(t, must(types.NewSet[tagV3](s, "{convert}set").Members(ctx)), 1)

	// Without its field V, both fields of the hash would be the same.
	require.ErrorContains(t, errorOf(types.ConvertMembers[tagV3](ctx, s, hash.Key())), "different score or value")
	require.ErrorIs(t, errorOf(types.ConvertMembers[int](ctx, s, hash.Key())), types.ErrDecode)
	require.Len(t, must(hash.Entries(ctx)), 2)

	must(types.NewSet[string](s, "{convert}numbers").Add(ctx, "007", "1000000", "1.5"))
	require.EqualValues(t, 2, must(types.ConvertMembers[float64](ctx, s, "{convert}numbers")))
	require.ElementsMatch(t, []float64{7, 1e6, 1.5}, must(types.NewSet[float64](s, "{convert}numbers").Members(ctx)))
	for text, convert := range map[string]func(context.Context, *store.Store, string) (int64, error){
		"9007199254740993":  types.ConvertMembers[float64],
		"-9007199254740993": types.ConvertMembers[float64],
		"16777217":          types.ConvertMembers[float32],
		"0.123456789012":    types.ConvertMembers[float32],
		"5":                 types.ConvertMembers[*int64],
	} {
		raw := types.NewSet[string](s, "{convert}"+text)
		must(raw.Add(ctx, text))
		require.ErrorIs(t, errorOf(convert(ctx, s, raw.Key())), types.ErrDecode, text)
		require.Equal(t, []string{text}, must(raw.Members(ctx)))
	}
	must(types.NewSet[string](s, "{convert}exact").Add(ctx, "0.10", "-16777216", "00"))
	require.EqualValues(t, 3, must(types.ConvertMembers[float32](ctx, s, "{convert}exact")))
	must(types.NewList[int](s, "{convert}list").PushBack(ctx, 1))
	require.ErrorIs(t, errorOf(types.ConvertMembers[int](ctx, s, "{convert}list")), store.ErrWrongType)
}

func testErrorHasRemovedBytes(t *testing.T, ctx context.Context, db store.DB, prefix string) {
	removed := func(err error) *types.DecodeError {
		t.Helper()
		var bad *types.DecodeError
		require.ErrorAs(t, err, &bad)
		require.NotContains(t, fmt.Sprintf("%v %+v %#v", err, bad, bad), "0x73, 0x65", "the bytes must not be printed")
		return bad
	}
	secrets := [][]byte{[]byte("secret"), []byte("second")}

	must(types.NewList[string](db, prefix+"list").PushBack(ctx, "secret", "1", "second", "secret"))
	numbers, err := types.NewList[int](db, prefix+"list").PopFrontN(ctx, 3)
	require.Equal(t, []int{1}, numbers)
	require.Equal(t, secrets, removed(err).Stored())
	require.Equal(t, []int{0, 2}, removed(err).Indexes())
	require.Equal(t, secrets[:1], removed(errorOf2(types.NewList[grantV1](db, prefix+"list").PopBack(ctx))).Stored())

	must(types.NewZSet[string](db, prefix+"zset").AddMany(ctx, []types.Scored[string]{{Member: "secret", Score: 1}, {Member: "second", Score: 2}}...))
	err = errorOf(types.NewZSet[grantV1](db, prefix+"zset").PopMinN(ctx, 2))
	require.Equal(t, secrets, removed(err).Stored())
	require.Equal(t, []float64{1, 2}, removed(err).Scores())

	must(types.NewSet[string](db, prefix+"set").Add(ctx, "secret"))
	require.Equal(t, secrets[:1], removed(errorOf2(types.NewSet[bool](db, prefix+"set").Pop(ctx))).Stored())

	text := types.NewString[string](db, prefix+"string")
	require.NoError(t, text.Set(ctx, "secret"))
	require.Equal(t, secrets[:1], removed(errorOf2(types.NewString[int](db, text.Key()).Swap(ctx, 1))).Stored())
	require.NoError(t, text.Set(ctx, "secret"))
	withJSON := types.NewStringCodec(db, text.Key(), types.JSON[int]{})
	require.Equal(t, secrets[:1], removed(errorOf2(withJSON.GetDelete(ctx))).Stored())
}

// requireRange checks that Add reaches least and greatest, but nothing beyond.
func requireRange[V any](t *testing.T, ctx context.Context, h types.Hash[string, V], least, greatest int64) {
	t.Helper()
	require.ErrorIs(t, errorOf(h.Add(ctx, "low", least-1)), store.ErrOverflow)
	require.False(t, must(h.Has(ctx, "low")))
	require.Equal(t, least, must(h.Add(ctx, "low", least)))
	require.ErrorIs(t, errorOf(h.Add(ctx, "low", -1)), store.ErrOverflow)
	require.ErrorIs(t, errorOf(h.Add(ctx, "low", math.MinInt64)), store.ErrOverflow)
	require.Equal(t, greatest, must(h.Add(ctx, "high", greatest)))
	require.ErrorIs(t, errorOf(h.Add(ctx, "high", 1)), store.ErrOverflow)
	require.Equal(t, greatest-1, must(h.Add(ctx, "high", -1)))
	require.ErrorIs(t, errorOf(h.Add(ctx, "high", least-greatest)), store.ErrOverflow)
	require.Len(t, must(h.Entries(ctx)), 2)
	must(h.Delete(ctx))
}

func testHashAdd(t *testing.T, ctx context.Context, db store.DB, key string) {
	requireRange(t, ctx, types.NewHash[string, int8](db, key), math.MinInt8, math.MaxInt8)
	requireRange(t, ctx, types.NewHash[string, uint32](db, key), 0, math.MaxUint32)
	requireRange(t, ctx, types.NewHash[string, uint64](db, key), 0, math.MaxInt64)
	requireRange(t, ctx, types.NewHashCodec[string](db, key, nil, types.JSON[uint8]{}), 0, math.MaxUint8)

	require.ErrorIs(t, errorOf(types.NewHash[string, any](db, key).Add(ctx, "f", 1)), types.ErrEncode)
	require.ErrorIs(t, errorOf(types.NewHash[string, *int](db, key).Add(ctx, "f", 1)), types.ErrEncode)
	require.ErrorIs(t, errorOf(types.NewHash[string, bool](db, key).Add(ctx, "f", 1)), types.ErrEncode)
	require.ErrorIs(t, errorOf(types.NewHash[string, int](db, key).AddFloat(ctx, "f", 0.5)), types.ErrEncode)
	text := types.NewHashCodec[string](db, key, nil, types.Text[any]{})
	require.EqualValues(t, 1, must(text.Add(ctx, "f", 1)))
	require.InDelta(t, 1.5, must(text.AddFloat(ctx, "f", 0.5)), 0)
	require.ErrorIs(t, errorOf(types.NewHash[string, uint8](db, key).Add(ctx, "f", 1)), store.ErrNotInteger)
}

// testLargeCollectionInTransaction uses collections that a remote transaction does not download.
func testLargeCollectionInTransaction(t *testing.T, s *store.Store) {
	ctx := t.Context()
	var members []grantV1
	var pairs []types.Pair[grantV1, int]
	for i := range 2000 {
		members = append(members, grantV1{fmt.Sprint(i), fmt.Sprintf("%10000d", i)})
		pairs = append(pairs, types.Pair[grantV1, int]{Key: members[i]})
	}
	set := types.NewSet[grantV1](s, "{large}set")
	hash := types.NewHash[grantV1, int](s, "{large}hash")
	must(set.Add(ctx, members...))
	must(hash.SetMany(ctx, pairs...))

	require.NoError(t, s.Update(ctx, func(ctx context.Context, tx *store.Tx) error {
		require.ErrorIs(t, errorOf(types.NewSet[grantV2](tx, set.Key()).Add(ctx, grantV2{})), types.ErrDecode)
		require.ErrorIs(t, errorOf(types.NewHash[grantV2, int](tx, hash.Key()).Has(ctx, grantV2{})), types.ErrDecode)
		return errors.Join(
			errorOf(set.In(tx).Add(ctx, grantV1{User: "a"})), errorOf(set.In(tx).Add(ctx, grantV1{User: "b"})),
			errorOf(hash.In(tx).Set(ctx, grantV1{User: "a"}, 1)), errorOf(hash.In(tx).Set(ctx, grantV1{User: "b"}, 1)),
		)
	}))
	require.Equal(t, []int64{2002, 2002}, []int64{must(set.Len(ctx)), must(hash.Len(ctx))})
	require.EqualValues(t, 2002, must(types.ConvertMembers[grantV2](ctx, s, set.Key())))
	require.EqualValues(t, 2002, must(types.ConvertMembers[grantV2](ctx, s, hash.Key())))
}
