package types_test

import (
	"errors"
	"fmt"
	"io"
	"net/url"
	"regexp"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/types"
)

type purse struct {
	Owner string
	cents int64
}

// MessageState stands for the type of that name in the protobuf runtime.
type MessageState struct{ _ *int }

// A message has the fields that protoc-gen-go generates.
//
//nolint:unused // the tests are about these fields
type message struct {
	state         MessageState
	Name          string
	unknownFields []byte
	sizeCache     int32
}

// writes calls each kind of write with v.
func writes[T any](t *testing.T, v T) map[string]error {
	s, ctx := newStore(t), t.Context()
	errs := map[string]error{
		"String":      types.NewString[T](s, "string").Set(ctx, v),
		"Strict":      types.NewStringCodec(s, "strict", types.Strict[T]{}).Set(ctx, v),
		"List":        errorOf(types.NewList[T](s, "list").PushBack(ctx, v)),
		"Set":         errorOf(types.NewSet[T](s, "set").Add(ctx, v)),
		"ZSet":        errorOf(types.NewZSet[T](s, "zset").Incr(ctx, v, 1)),
		"Hash field":  errorOf(types.NewHash[T, int](s, "fields").Add(ctx, v, 1)),
		"Hash value":  errorOf(types.NewHash[int, T](s, "values").Set(ctx, 1, v)),
		"Stream":      errorOf(types.NewStream[T](s, "stream").Add(ctx, v)),
		"Topic":       errorOf(types.NewTopic[T](s, "topic").Publish(ctx, v)),
		"BloomFilter": errorOf(types.NewBloomFilter[T](s, "bloom").Add(ctx, v)),
	}
	if errs["String"] != nil {
		n, err := s.Len(ctx)
		require.NoError(t, err)
		require.Zero(t, n, "a rejected value must store nothing")
	}
	return errs
}

func requireRejected[T any](t *testing.T, v T, field string) {
	t.Helper()
	for name, err := range writes(t, v) {
		require.ErrorIs(t, err, types.ErrEncode, "%s of %T", name, v)
		for _, part := range []string{"the field " + field + " ", `msgpack:"-"`, "codec"} {
			require.ErrorContains(t, err, part, "%s of %T", name, v)
		}
	}
}

//nolint:unused // the test is about these fields
func TestTypeWithLostPartIsRejectedEvenIfZero(t *testing.T) {
	type guarded struct { // it has the method Lock, but is no lock
		sync.Mutex
		n int
	}
	type stamp struct {
		time.Time
		zone string
	}
	requireRejected(t, purse{}, "cents")
	requireRejected(t, []*purse{}, "cents")
	requireRejected(t, struct{ ByID map[int][]purse }{}, "ByID[][].cents")
	requireRejected(t, struct{ Inner struct{ purse } }{}, "Inner.purse.cents")
	requireRejected(t, struct{ Stamp *stamp }{}, "Stamp.zone")
	requireRejected(t, struct{ Guarded *guarded }{}, "Guarded")
	requireRejected(t, struct{ Hits *atomic.Int64 }{}, "Hits")
	requireRejected(t, struct {
		Done func() `msgpack:",omitempty"`
	}{}, "Done")
}

func TestValueInInterfaceIsCheckedWhenWritten(t *testing.T) {
	type event struct{ Payload any }
	for name, err := range writes(t, event{[]any{purse{}}}) {
		require.ErrorIs(t, err, types.ErrEncode, name)
		require.ErrorContains(t, err, "the field cents ", name)
	}
	for name, err := range writes(t, event{map[string]any{"n": 1}}) {
		require.Equal(t, name == "Strict", err != nil, "%s: %v", name, err)
	}
}

//nolint:unused // the test is about these fields
func TestFieldsWithoutDataNeedNoTag(t *testing.T) {
	type service struct {
		sync.RWMutex
		Name    string
		Pattern *regexp.Regexp // it has marshal methods
		Ready   sync.Once
		Buffers sync.Pool
		Changed *sync.Cond
		Guard   sync.Locker
		mu      *sync.Mutex
		shards  [4]struct{ sync.Mutex }
		running sync.WaitGroup
		noCopy  struct{}
		_       int
		cache   []int `msgpack:"-"`
	}
	v := &service{Name: "ada", mu: new(sync.Mutex), cache: []int{1}}
	v.Changed = sync.NewCond(v.mu)
	v.Guard = v.mu
	v.Buffers.New = func() any { return nil }
	v.Ready.Do(func() {})
	v.Lock()
	defer v.Unlock()
	for name, err := range writes(t, v) {
		require.NoError(t, err, name)
	}
	for name, err := range writes(t, message{Name: "ada", sizeCache: 5}) {
		require.NoError(t, err, name)
	}

	s := newStore(t)
	require.NoError(t, putValue(t, s, nil, "k", v))
	got, _, err := getValue[*service](t, s, nil, "k")
	require.NoError(t, err)
	require.Equal(t, "ada", got.Name)
	require.NoError(t, errorOf(types.NewStream[struct {
		sync.Mutex
		Name string
	}](s, "x").Add(t.Context(), struct {
		sync.Mutex
		Name string
	}{})))
}

func TestLossyTypeStillReadsFindsAndRemoves(t *testing.T) {
	type stored struct{ Owner string }
	s, ctx := newStore(t), t.Context()
	ada := purse{"ada", 500}
	require.NoError(t, types.NewString[stored](s, "string").Set(ctx, stored{"ada"}))
	require.NoError(t, errorOf(types.NewSet[stored](s, "set").Add(ctx, stored{"ada"})))
	require.NoError(t, errorOf(types.NewList[stored](s, "list").PushBack(ctx, stored{"ada"})))
	require.NoError(t, errorOf(types.NewHash[stored, int](s, "hash").Set(ctx, stored{"ada"}, 1)))

	got, _, err := types.NewString[purse](s, "string").Get(ctx)
	require.NoError(t, err)
	require.Equal(t, purse{Owner: "ada"}, got)
	found, err := types.NewSet[purse](s, "set").Contains(ctx, ada)
	require.NoError(t, err)
	require.True(t, found)

	require.NoError(t, errors.Join(
		errorOf(types.NewString[purse](s, "string").CompareAndDelete(ctx, ada)),
		errorOf(types.NewSet[purse](s, "set").Remove(ctx, ada)),
		errorOf(types.NewList[purse](s, "list").Remove(ctx, 0, ada)),
		errorOf(types.NewHash[purse, int](s, "hash").Remove(ctx, ada)),
	))
	n, err := s.Len(ctx)
	require.NoError(t, err)
	require.Zero(t, n)
}

// requireStoredWhole checks that v is read back from a string and from a stream.
func requireStoredWhole[T any](t *testing.T, v T) {
	t.Helper()
	s, ctx := newStore(t), t.Context()
	require.NoError(t, putValue(t, s, nil, "string", v))
	got, _, err := getValue[T](t, s, nil, "string")
	require.NoError(t, err)
	require.Equal(t, v, got)

	stream := types.NewStream[T](s, "stream")
	require.NoError(t, errorOf(stream.Add(ctx, v)))
	entries, err := stream.Range(ctx, types.EntryID{}, types.LastID, 0)
	require.NoError(t, err)
	require.Equal(t, v, entries[0].V)
}

func TestProtocolBufferKeepsUnknownFields(t *testing.T) {
	requireStoredWhole(t, message{Name: "ada", unknownFields: []byte{8, 1}})
	require.Equal(t, fields{"Name": "ada"}, storedFields(t, nil, message{Name: "ada"}))
}

func TestMethodsOfEmbeddedPointerGetReceiver(t *testing.T) {
	type address struct{ *url.URL }
	v := address{&url.URL{Scheme: "https", Host: "example.com"}}
	requireStoredWhole(t, v)
	requireStoredWhole(t, struct{ Proxy address }{v})
}

func TestCacheSavesTypeWithLock(t *testing.T) {
	type guarded struct {
		mu   sync.Mutex //nolint:unused // the test is about this field
		Name string
	}
	s := newStore(t)
	require.NoError(t, errorOf(cacheOn(t, s, types.CacheOptions[int, *guarded]{}).Save(t.Context(), io.Discard)))
	err := errorOf(cacheOn(t, s, types.CacheOptions[int, struct{ Why fmt.Stringer }]{}).Save(t.Context(), io.Discard))
	require.ErrorContains(t, err, "the field Why has the type fmt.Stringer, which is an interface")
}
