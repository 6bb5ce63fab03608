package values

import (
	"context"
	"encoding/json"
	"fmt"
	"math"
	"net"
	"net/netip"
	"net/url"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/interop/backend"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

// These types are written by MarshalBinary, and each is read in another way.
type (
	byBinary map[string]int
	byText   struct{ s string }
	byScan   struct{ s string }
	byKind   int
)

func (v byBinary) MarshalBinary() ([]byte, error)  { return json.Marshal(map[string]int(v)) }
func (v *byBinary) UnmarshalBinary(b []byte) error { return json.Unmarshal(b, (*map[string]int)(v)) }
func (v byText) MarshalBinary() ([]byte, error)    { return []byte(v.s), nil }
func (v byScan) MarshalBinary() ([]byte, error)    { return []byte("<" + v.s), nil }
func (v byScan) MarshalText() ([]byte, error)      { panic("unused") }
func (v *byScan) UnmarshalText([]byte) error       { panic("unused") }
func (v byKind) MarshalBinary() ([]byte, error)    { return fmt.Appendf(nil, "%03d", int(v)), nil }

func (v *byText) UnmarshalText(b []byte) error {
	v.s = string(b)
	return nil
}

func (v *byScan) ScanRedis(s string) error {
	v.s = strings.TrimPrefix(s, "<")
	return nil
}

type (
	plain[T any] struct {
		F     T   `redis:"f"`
		Other int `redis:"other"`
	}
	optional[T any] struct {
		F     T   `redis:"f,omitempty"`
		Other int `redis:"other"`
	}
)

// A sharedKey is a key that both go-redis and a store use.
type sharedKey struct {
	client *redis.Client
	store  *store.Store
}

// compare checks that Get and Scan return v after Set. It then lets go-redis write v, and returns the fields that each
// has written, and the result of Get.
func compare[T any](t *testing.T, k sharedKey, v T) (ours, theirs map[string]string, got T) {
	ctx := t.Context()
	h := types.NewStruct[T](k.store, "k")
	must(h.Delete(ctx))
	require.NoError(t, h.Set(ctx, v))
	ours = must(k.client.HGetAll(ctx, "k").Result())
	var scanned T
	require.NoError(t, k.client.HGetAll(ctx, "k").Scan(&scanned))
	require.Equal(t, v, scanned)
	require.Equal(t, v, getStruct(t, ctx, h))

	must(h.Delete(ctx))
	require.NoError(t, k.client.HSet(ctx, "k", v).Err())
	return ours, must(k.client.HGetAll(ctx, "k").Result()), getStruct(t, ctx, h)
}

func getStruct[T any](t *testing.T, ctx context.Context, h types.Struct[T]) T {
	v, ok, err := h.Get(ctx)
	require.NoError(t, err)
	require.True(t, ok)
	return v
}

func requireSameFields[T any](t *testing.T, k sharedKey, v T) {
	ours, theirs, got := compare(t, k, v)
	require.Equal(t, theirs, ours, "%T", v)
	require.Equal(t, v, got)
}

// requireSameText checks values of T and the zero value, also with omitempty and through pointers.
func requireSameText[T any](t *testing.T, k sharedKey, values ...T) {
	var zero T
	for _, v := range append(values, zero) {
		requireSameFields(t, k, plain[T]{F: v})
		requireSameFields(t, k, optional[T]{F: v})
		requireSameFields(t, k, plain[*T]{F: &v})
		requireSameFields(t, k, optional[*T]{F: &v})
	}
	requireSameFields(t, k, optional[*T]{})
}

func TestStructSharesKeyWithGoRedis(t *testing.T) {
	b := backend.Redis(t)
	k := sharedKey{redis.NewClient(&redis.Options{Addr: b.Addrs[0]}), b.Open(t)}
	defer func() { _ = k.client.Close() }()

	requireSameText(t, k, "a\x00\xff")
	requireSameText(t, k, true)
	requireSameText(t, k, math.MinInt, math.MaxInt)
	requireSameText[int8](t, k, math.MinInt8)
	requireSameText[int16](t, k, math.MinInt16)
	requireSameText[int32](t, k, math.MinInt32)
	requireSameText[int64](t, k, math.MinInt64)
	requireSameText[uint](t, k, math.MaxUint)
	requireSameText[uint8](t, k, math.MaxUint8)
	requireSameText[uint16](t, k, math.MaxUint16)
	requireSameText[uint32](t, k, math.MaxUint32)
	requireSameText[uint64](t, k, math.MaxUint64)
	requireSameText[float32](t, k, 0.1, math.MaxFloat32)
	requireSameText(t, k, 0.1, 1e21, 5e-324, math.Inf(-1), math.Copysign(0, -1))
	requireSameText(t, k, -time.Hour)
	requireSameText(t, k, time.Unix(1e9, 120).UTC(), time.Unix(1e9, 0).In(time.FixedZone("", -61*60)))
	requireSameText(t, k, byBinary{"a": 1})
	requireSameText(t, k, byText{"a"})
	requireSameText(t, k, byScan{"a"})
	requireSameText(t, k, byKind(7))
	requireSameFields(t, k, plain[*url.URL]{F: must(url.Parse("scheme://host/path"))})
	requireSameFields(t, k, plain[[]byte]{F: []byte{0, 255}})
	requireSameFields(t, k, plain[[]byte]{F: []byte{}})
	requireSameFields(t, k, optional[[]byte]{})
	requireSameFields(t, k, plain[net.IP]{})
	requireSameFields(t, k, struct {
		Dash time.Time `redis:"-,"`
	}{time.Unix(1, 0).UTC()})

	// Reside and go-redis write the remaining values differently.
	_, _, pointer := compare(t, k, plain[*int]{})
	require.Equal(t, new(int), pointer.F)
	_, _, slice := compare(t, k, plain[[]byte]{})
	require.Equal(t, []byte{}, slice.F)
	for _, text := range []string{"192.0.2.1", "2001:db8::1:2:34"} {
		ours, _, ip := compare(t, k, plain[net.IP]{F: net.ParseIP(text)})
		require.Equal(t, text, ours["f"])
		require.Equal(t, text, ip.F.String())

		ours, _, addr := compare(t, k, plain[netip.Addr]{F: netip.MustParseAddr(text)})
		require.Equal(t, text, ours["f"])
		require.Equal(t, text, addr.F.String())
		require.Error(t, k.client.HGetAll(t.Context(), "k").Scan(&addr))
	}
}

type account struct {
	Nick  *string     `redis:"nick"`
	Name  string      `redis:"name,omitempty"`
	Level int8        `redis:"level,omitempty"`
	Coins *uint       `redis:"coins"`
	Score float32     `redis:"score,omitempty"`
	Total float64     `redis:"total,omitempty"`
	IP    net.IP      `redis:"ip,omitempty"`
	Addr  *netip.Addr `redis:"addr"`
}

func testStructSet(t *testing.T, ctx context.Context, db store.DB, prefix string) {
	h := types.NewStruct[account](db, prefix)
	raw := types.NewHash[string, string](db, prefix)
	_, ok, err := h.Get(ctx)
	require.NoError(t, err)
	require.False(t, ok)

	// Each write removes every field that the previous one has stored.
	require.NoError(t, h.Set(ctx, account{Nick: new(string), Level: 3}))
	must(h.Expire(ctx, time.Hour))
	for _, v := range []account{{Score: 1}, {}, {Level: 1}} {
		require.NoError(t, h.Set(ctx, v))
		require.Equal(t, v, getStruct(t, ctx, h))
		_, hasTTL, err := h.TTL(ctx)
		require.NoError(t, err)
		require.True(t, hasTTL)
	}

	must(raw.Set(ctx, "foreign", "x"))
	require.NoError(t, h.Set(ctx, account{Level: 1, Total: 2}))
	require.NoError(t, h.SetFields(ctx, account{Name: "Ada", Score: 9}, "name", "level"))
	require.ErrorIs(t, h.SetFields(ctx, account{}), types.ErrEncode)
	err = h.SetFields(ctx, account{Name: "Bob"}, "name", "Level")
	require.ErrorIs(t, err, types.ErrEncode)
	require.ErrorContains(t, err, `no field is named "Level"; the redis tags name addr, coins, ip, level,`)
	require.Equal(t, account{Name: "Ada", Total: 2}, getStruct(t, ctx, h))
	require.NoError(t, h.SetFields(ctx, account{}, "name", "total"))
	require.Equal(t, []string{"foreign"}, must(raw.Fields(ctx)))
	require.Zero(t, getStruct(t, ctx, h))

	for _, field := range []string{"level", "coins", "score", "ip", "addr"} {
		require.NoError(t, h.Set(ctx, account{Name: "Ada"}))
		must(raw.Set(ctx, field, "secret"))
		v, ok, err := h.Get(ctx)
		require.ErrorIs(t, err, types.ErrDecode)
		require.ErrorContains(t, err, "field "+field+" is not a valid")
		require.NotContains(t, err.Error(), "secret")
		require.Zero(t, v)
		require.False(t, ok)
	}

	require.NoError(t, types.NewString[string](db, prefix).Set(ctx, "text"))
	require.ErrorIs(t, h.Set(ctx, account{Level: 1}), store.ErrWrongType)
	require.ErrorIs(t, errorOf2(h.Get(ctx)), store.ErrWrongType)
}

func testStructAdd(t *testing.T, ctx context.Context, db store.DB, prefix string) {
	h := types.NewStruct[account](db, prefix)
	require.EqualValues(t, 127, must(h.Add(ctx, "level", 127)))
	require.EqualValues(t, 0, must(h.Add(ctx, "coins", 0)))
	require.Equal(t, 0.5, must(h.AddFloat(ctx, "score", 0.5)))
	require.NoError(t, h.SetFields(ctx, account{Total: 1e308}, "total"))

	require.ErrorIs(t, errorOf(h.Add(ctx, "level", 1)), store.ErrOverflow)
	require.ErrorIs(t, errorOf(h.Add(ctx, "coins", -1)), store.ErrOverflow)
	require.ErrorIs(t, errorOf(h.AddFloat(ctx, "score", -1e39)), store.ErrInfinite)
	require.ErrorIs(t, errorOf(h.AddFloat(ctx, "total", 1e308)), store.ErrInfinite)
	require.ErrorIs(t, errorOf(h.AddFloat(ctx, "total", math.NaN())), store.ErrInfinite)
	for _, field := range []string{"name", "score", "Level"} {
		require.ErrorIs(t, errorOf(h.Add(ctx, field, 1)), types.ErrEncode)
	}
	for _, field := range []string{"name", "level", "Score"} {
		require.ErrorIs(t, errorOf(h.AddFloat(ctx, field, 1)), types.ErrEncode)
	}
	require.Equal(t, account{Level: 127, Coins: new(uint), Score: 0.5, Total: 1e308}, getStruct(t, ctx, h))
}

// BenchmarkStruct compares each call with the same work on a Hash.
func BenchmarkStruct(b *testing.B) {
	type user struct {
		Name   string    `redis:"name"`
		Email  string    `redis:"email,omitempty"`
		Visits int       `redis:"visits"`
		Score  float64   `redis:"score"`
		Seen   time.Time `redis:"seen"`
	}
	type pair = types.Pair[string, string]
	ctx := b.Context()
	v := user{"Ada", "ada@example.com", 1000, 2.5, time.Unix(1e9, 0).UTC()}
	for name, start := range map[string]func(testing.TB) backend.Backend{"memory": backend.Memory, "redis": backend.Redis} {
		s := start(b).Open(b)
		h := types.NewStruct[user](s, "k")
		raw := types.NewHash[string, string](s, "k")
		run := func(call string, op func() error) {
			b.Run(name+"/"+call, func(b *testing.B) { backend.Spread(b, 1, func(int, int) error { return op() }) })
		}
		run("SetOmitted", func() error { return h.Set(ctx, user{v.Name, "", v.Visits, v.Score, v.Seen}) })
		run("Set", func() error { return h.Set(ctx, v) })
		run("SetByHand", func() error {
			return errorOf(raw.SetMany(ctx, pair{Key: "name", Value: v.Name}, pair{Key: "email", Value: v.Email},
				pair{Key: "visits", Value: strconv.Itoa(v.Visits)}, pair{Key: "seen", Value: v.Seen.Format(time.RFC3339Nano)},
				pair{Key: "score", Value: strconv.FormatFloat(v.Score, 'f', -1, 64)}))
		})
		run("Get", func() error { return errorOf2(h.Get(ctx)) })
		run("GetByHand", func() error {
			f := must(raw.GetMany(ctx, "name", "email", "visits", "score", "seen"))
			v = user{f[0].V, f[1].V, must(strconv.Atoi(f[2].V)), must(strconv.ParseFloat(f[3].V, 64)),
				must(time.Parse(time.RFC3339Nano, f[4].V))}
			return nil
		})
		run("Add", func() error { return errorOf(h.Add(ctx, "visits", 1)) })
		run("AddByHand", func() error { return errorOf(raw.Add(ctx, "visits", 1)) })
	}
}
