package marshal

import (
	"net/url"
	"reflect"
	"regexp"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/msgpack"
)

type purse struct {
	Owner string
	cents int64 //nolint:unused // the tests are about this field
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

func encodeEntry(v any) ([][]byte, error) {
	var e Entry
	err := LayoutOf(reflect.TypeOf(v), false).Encode(&e, valueOf(v), msgpack.Store)
	return e.Pairs, err
}

// requireRejected checks that v is stored neither as a value nor as an entry.
func requireRejected(t *testing.T, v any, field string) {
	t.Helper()
	_, valueErr := Append(nil, v)
	_, entryErr := encodeEntry(v)
	for _, part := range []string{"the field " + field + " ", `msgpack:"-"`} {
		require.ErrorContains(t, valueErr, part, "%T", v)
		require.ErrorContains(t, entryErr, part, "%T", v)
	}
}

// readBack stores v as a value and as an entry, and returns the results of reading each as the type t.
func readBack(t *testing.T, v any, typ reflect.Type) (got [2]any, errs [2]error) {
	t.Helper()
	b, err := Append(nil, v)
	require.NoError(t, err)
	pairs, err := encodeEntry(v)
	require.NoError(t, err)
	value := reflect.New(typ).Elem()
	entry := reflect.New(typ).Elem()
	errs = [2]error{Decode(b, value), LayoutOf(typ, false).Decode(pairs, entry, new(Strings))}
	return [2]any{value.Interface(), entry.Interface()}, errs
}

func requireStoredWhole(t *testing.T, v any) {
	t.Helper()
	got, errs := readBack(t, v, reflect.TypeOf(v))
	require.Equal(t, [2]error{}, errs)
	require.Equal(t, [2]any{v, v}, got)
}

//nolint:unused // the test is about these fields
func TestTypeWithLostPartIsRejectedEvenIfZero(t *testing.T) {
	type guarded struct { // it has the method Lock, but is no lock
		sync.Mutex
		n int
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
	requireRejected(t, withOld[any]{1, []any{purse{}}}, "cents")
	requireStoredWhole(t, withOld[any]{1, map[string]any{"n": int64(1)}})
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
	got, errs := readBack(t, v, reflect.TypeFor[*service]())
	require.Equal(t, [2]error{}, errs)
	require.Equal(t, "ada", got[0].(*service).Name)

	// An entry has the fields of a struct only if that is not behind a pointer.
	requireStoredWhole(t, struct {
		*sync.Mutex
		Name string
		once *sync.Once
	}{Name: "ada"})
}

func TestProtocolBufferKeepsUnknownFields(t *testing.T) {
	requireStoredWhole(t, message{Name: "ada", unknownFields: []byte{8, 1}})
	pairs, err := encodeEntry(message{Name: "ada", sizeCache: 5})
	require.NoError(t, err)
	require.Equal(t, [][]byte{[]byte("Name"), []byte("ada")}, pairs)
}

func TestMethodsOfEmbeddedPointerGetReceiver(t *testing.T) {
	type address struct{ *url.URL }
	v := address{&url.URL{Scheme: "https", Host: "example.com"}}
	requireStoredWhole(t, v)
	requireStoredWhole(t, struct{ Proxy address }{v})
}
