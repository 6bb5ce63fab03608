package types_test

import (
	"fmt"
	"math"
	"net/netip"
	"reflect"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

// unreadable is an undecodable stored value that must never appear in an error message.
const unreadable = "hunter2"

// A job is the struct for tests that need no particular one. Its fields must stay scalars and strings, so that those
// tests use the fast path of package msgpack for flat structs.
type job struct {
	ID   int    `json:"id"`
	Name string `json:"name" msgpack:",omitempty"`
}

type (
	shortID        uint16
	point          struct{ x, y int }
	secret         struct{ Text string }
	panickingCodec struct{}
)

func (s secret) MarshalBinary() ([]byte, error)              { return nil, fmt.Errorf("no secret: %s", s.Text) }
func (s *secret) UnmarshalBinary(b []byte) error             { return fmt.Errorf("no secret: %s", b) }
func (panickingCodec) Append([]byte, string) ([]byte, error) { panic(unreadable) }
func (panickingCodec) Decode(b []byte) (string, error)       { panic(string(b)) }

// putValue and getValue are like String.Set and String.Get. Tests of many types use them, because a handle makes the
// compiler generate over a hundred functions for each type.
func putValue[T any](t *testing.T, s *store.Store, c types.Codec[T], key string, v T) error {
	return types.SetManyWith(t.Context(), s, c, types.Expiry{}, types.Pair[string, T]{Key: key, Value: v})
}

func getValue[T any](t *testing.T, s *store.Store, c types.Codec[T], key string) (v T, ok bool, err error) {
	values, err := types.GetManyWith(t.Context(), s, c, key)
	return values[0].V, values[0].OK, err
}

// TestErrorsShowNoValue checks that encoding and decoding errors in each format do not contain the value.
func TestErrorsShowNoValue(t *testing.T) {
	s := newStore(t)
	require.NoError(t, types.NewString[string](s, "token").Set(t.Context(), unreadable+"\x00"))
	for _, get := range []func(*testing.T, *store.Store){
		hidesValue[bool], hidesValue[int], hidesValue[uint8], hidesValue[float32], hidesValue[float64], hidesValue[time.Time],
		hidesValue[netip.Addr], hidesValue[secret], hidesValue[job], hidesValue[any], hidesValue[point],
	} {
		get(t, s)
	}
	_, _, err := types.NewStringCodec(s, "token", panickingCodec{}).Get(t.Context())
	requireRedacted(t, err, types.ErrDecode)
	_, _, err = types.NewCounter(s, "token").GetFloat(t.Context())
	requireRedacted(t, err, types.ErrDecode)
	requireRedacted(t, types.NewStringCodec(s, "token", panickingCodec{}).Set(t.Context(), unreadable), types.ErrEncode)
	requireRedacted(t, putValue(t, s, nil, "token", secret{unreadable}), types.ErrEncode)
	requireRedacted(t, putValue[any](t, s, nil, "token", []secret{{unreadable}}), types.ErrEncode)
}

func hidesValue[T any](t *testing.T, s *store.Store) {
	_, ok, err := getValue[T](t, s, nil, "token")
	require.False(t, ok)
	requireRedacted(t, err, types.ErrDecode)
	require.ErrorContains(t, err, reflect.TypeFor[T]().String())
}

func requireRedacted(t *testing.T, err, kind error) {
	t.Helper()
	require.ErrorIs(t, err, kind)
	require.ErrorContains(t, err, `key "token"`)
	require.NotContains(t, err.Error(), unreadable)
}

// TestUnencodableValueIsNotStored checks that values that would not survive a round trip are rejected.
func TestUnencodableValueIsNotStored(t *testing.T) {
	s, ctx := newStore(t), t.Context()
	seen := types.NewSet[point](s, "seen")
	_, err := seen.Add(ctx, point{1, 2}, point{3, 4})
	require.ErrorIs(t, err, types.ErrEncode)
	require.ErrorContains(t, err, `reside: key "seen": cannot encode the types_test.point value: the field x would be lost`)
	_, err = seen.Contains(ctx, point{})
	require.ErrorIs(t, err, types.ErrEncode)
	_, err = types.NewHash[purse, int](s, "board").Set(ctx, purse{}, 1)
	require.ErrorIs(t, err, types.ErrEncode)
	_, err = types.NewHashCodec[string](s, "board", nil, panickingCodec{}).Set(ctx, "f", "v")
	require.ErrorIs(t, err, types.ErrEncode)
	_, err = types.NewList[any](s, "list").PushBack(ctx, 1, make(chan int))
	require.ErrorIs(t, err, types.ErrEncode)
	require.ErrorIs(t, types.NewString[any](s, "string").Set(ctx, point{1, 1}), types.ErrEncode)
	n, err := s.Len(ctx)
	require.NoError(t, err)
	require.Zero(t, n)
	_, err = types.Strict[struct{}]{}.Append(nil, struct{}{})
	require.NoError(t, err, "struct{} must be encodable")
}

// TestTimesAreInUTC checks that times are decoded in UTC, both alone and inside a struct.
func TestTimesAreInUTC(t *testing.T) {
	s, ctx := newStore(t), t.Context()
	at := time.Date(2026, 1, 1, 12, 0, 0, 5, time.FixedZone("there", 3600))
	alone, in := types.NewString[time.Time](s, "alone"), types.NewString[profile](s, "in")
	require.NoError(t, alone.Set(ctx, at))
	require.NoError(t, in.Set(ctx, profile{Seen: at}))
	a, _, err := alone.Get(ctx)
	require.NoError(t, err)
	b, _, err := in.Get(ctx)
	require.NoError(t, err)
	require.Equal(t, at.UTC(), a)
	require.Equal(t, at.UTC(), b.Seen)
}

// TestNumbersInAny checks that integers of any size decode into an interface as int64.
func TestNumbersInAny(t *testing.T) {
	h, ctx := types.NewString[any](newStore(t), "n"), t.Context()
	for _, n := range []int{5, 500, 50_000, min(5_000_000_000, math.MaxInt), -5, -500} {
		require.NoError(t, h.Set(ctx, n))
		v, _, err := h.Get(ctx)
		require.NoError(t, err)
		require.Equal(t, int64(n), v)
	}
}

func TestStructAllocs(t *testing.T) {
	h, v := types.NewString[order](newStore(t), "order"), anOrder()
	require.NoError(t, h.Set(t.Context(), v))
	ctx := t.Context()
	requireMaxAllocs(t, 1, func() { _ = h.Set(ctx, v) })
	requireMaxAllocs(t, 11, func() { _, _, _ = h.Get(ctx) })
}

// FuzzGet decodes arbitrary stored bytes as several types, and checks that memory use is bounded by their length.
// Package marshal has a target for unusual types.
func FuzzGet(f *testing.F) {
	f.Add([]byte("\xdc\x10\x00" + strings.Repeat("\xc0", 4096))) // a nil can decode to a large array
	f.Add([]byte("\xdd\xff\xff\xff\xff"))
	f.Add([]byte("\x81\xa4Next\xdf\xff\xff\xff\xff"))
	s := newStore(f)
	raw := types.NewString[[]byte](s, "k")
	f.Fuzz(func(t *testing.T, b []byte) {
		require.NoError(t, raw.Set(t.Context(), b))
		limit := uint64(40<<20 + 200*len(b)) // see package msgpack: large types can have short encodings
		reads[any](t, s, limit)
		reads[order](t, s, limit)
		reads[time.Time](t, s, limit)
		reads[float32](t, s, limit)
	})
}

// reads decodes the key "k" as T and checks that it allocates less than limit bytes. A decoded value must either
// fail to encode or have a stable encoding.
func reads[T any](t *testing.T, s *store.Store, limit uint64) {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	v, ok, err := getValue[T](t, s, nil, "k")
	runtime.ReadMemStats(&after)
	require.Less(t, after.TotalAlloc-before.TotalAlloc, limit, "%T: %v", v, err)
	require.Equal(t, ok, err == nil)
	raw := types.NewString[string](s, "again")
	if !ok || putValue(t, s, nil, "again", v) != nil {
		return
	}
	want, _, err := raw.Get(t.Context())
	require.NoError(t, err)
	v, _, err = getValue[T](t, s, nil, "again")
	require.NoError(t, err)
	require.NoError(t, putValue(t, s, nil, "again", v))
	have, _, err := raw.Get(t.Context())
	require.NoError(t, err)
	require.Equal(t, want, have)
}
