package types_test

import (
	"errors"
	"math"
	"net"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

// Package internal/test/interop/values compares Struct with go-redis, on every kind of store. Package marshal
// tests more types of fields.

type hashOf[T any] struct {
	F T `redis:"f"`
}

type visitor struct {
	Name   string    `redis:"name"`
	Email  string    `redis:"email,omitempty"`
	Visits int       `redis:"visits"`
	Score  float64   `redis:"score"`
	Seen   time.Time `redis:"seen"`
}

// requireStructRejected checks that every method rejects the type T with the given message.
func requireStructRejected[T any](t *testing.T, s *store.Store, message string) {
	t.Helper()
	h, ctx := types.NewStruct[T](s, "k"), t.Context()
	var v T
	_, _, getErr := h.Get(ctx)
	for _, err := range []error{getErr, h.Set(ctx, v), h.SetFields(ctx, v, "f"), errorOf(h.Add(ctx, "f", 1)), errorOf(h.AddFloat(ctx, "f", 1))} {
		require.ErrorIs(t, err, types.ErrEncode)
		require.ErrorContains(t, err, message)
	}
}

// Package marshal tests the other reasons for rejecting a type.
func TestStructRejectsTypes(t *testing.T) {
	s := newStore(t)
	requireStructRejected[int](t, s, "not a struct")
	exists, err := types.NewStruct[visitor](s, "k").Exists(t.Context())
	require.NoError(t, err)
	require.False(t, exists)
}

// A fickle is read as an integer, and is written as its value says.
type fickle int

var errFickle = errors.New("secret")

func (f fickle) MarshalBinary() ([]byte, error) {
	switch f {
	case 1:
		return nil, errFickle
	case 2:
		panic("secret")
	case 3:
		return []byte("secret"), nil
	case 4:
		return []byte("0"), nil
	}
	return []byte("4"), nil
}

// A hostile uses its store and panics while it is decoded.
type hostile struct{}

var duringScan func()

func (hostile) MarshalBinary() ([]byte, error) { return nil, nil }

func (*hostile) ScanRedis(s string) error {
	duringScan()
	panic(s)
}

func TestStructRejectsValuesThatWouldChange(t *testing.T) {
	s, ctx := newStore(t), t.Context()
	h := types.NewStruct[hashOf[fickle]](s, "k")
	require.ErrorIs(t, h.Set(ctx, hashOf[fickle]{1}), errFickle)
	for _, err := range []error{
		h.Set(ctx, hashOf[fickle]{1}), h.Set(ctx, hashOf[fickle]{2}), h.Set(ctx, hashOf[fickle]{3}), h.Set(ctx, hashOf[fickle]{4}),
		types.NewStruct[hashOf[net.IP]](s, "k").Set(ctx, hashOf[net.IP]{net.IP("secret")}),
	} {
		require.ErrorIs(t, err, types.ErrEncode)
		require.ErrorContains(t, err, "value: f: ")
		require.NotContains(t, err.Error(), "secret")
	}
	err := types.NewStruct[visitor](s, "k").Set(ctx, visitor{Seen: time.Date(10000, 1, 1, 0, 0, 0, 0, time.UTC)})
	require.ErrorIs(t, err, types.ErrEncode)
	require.ErrorContains(t, err, "value: seen: ")
	require.ErrorIs(t, errorOf(h.Add(ctx, "f", 1)), types.ErrEncode, "the type has its own text")
	exists, err := h.Exists(ctx)
	require.NoError(t, err)
	require.False(t, exists)
}

func TestStructKeepsInstantOfOffsetWithSeconds(t *testing.T) {
	h, ctx := types.NewStruct[visitor](newStore(t), "k"), t.Context()
	at := time.Date(1880, 1, 1, 0, 0, 0, 0, time.FixedZone("LMT", 3208))
	require.NoError(t, h.Set(ctx, visitor{Seen: at}))
	got, _, err := h.Get(ctx)
	require.NoError(t, err)
	require.Equal(t, at.UTC(), got.Seen)
}

func TestStructDecodesWithoutLock(t *testing.T) {
	s, ctx := newStore(t), t.Context()
	raw := types.NewHash[string, string](s, "k")
	require.NoError(t, errorOf(raw.Set(ctx, "f", "secret")))
	duringScan = func() { require.NoError(t, errorOf(raw.Set(ctx, "f", "other"))) }
	_, _, err := types.NewStruct[hashOf[hostile]](s, "k").Get(ctx)
	var failed *types.DecodeError
	require.ErrorAs(t, err, &failed)
	require.NotContains(t, err.Error(), "secret")
	require.Equal(t, [][]byte{[]byte("f"), []byte("secret")}, failed.Stored())
}

func TestStructAllocations(t *testing.T) {
	h, ctx := types.NewStruct[visitor](newStore(t), "k"), t.Context()
	v := visitor{Name: "Ada", Score: math.Pi, Seen: time.Unix(1e9, 0).UTC()}
	requireMaxAllocs(t, 1, func() { _ = h.Set(ctx, v) })
	requireMaxAllocs(t, 1, func() { _ = h.SetFields(ctx, v, "name") })
	requireMaxAllocs(t, 0, func() { _, _ = h.Add(ctx, "visits", 1) })
	requireMaxAllocs(t, 5, func() { _, _, _ = h.Get(ctx) })
}
