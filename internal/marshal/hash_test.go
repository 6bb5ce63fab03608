package marshal

import (
	"log/slog"
	"net"
	"net/url"
	"reflect"
	"sync"
	"testing"
	"time"
	"uuid"

	"github.com/stretchr/testify/require"
)

type writeOnly struct{}

func (writeOnly) MarshalBinary() ([]byte, error) { return nil, nil }

func TestHashLayoutRejectsTypes(t *testing.T) {
	type visitor struct {
		Name string `redis:"name"`
	}
	type intPointer *int
	reject := func(typ reflect.Type, message string) {
		t.Helper()
		_, err := HashLayoutOf(typ)
		require.ErrorContains(t, err, message, "%v", typ)
	}
	withField := func(typ reflect.Type) reflect.Type {
		return reflect.StructOf([]reflect.StructField{{Name: "F", Type: typ, Tag: `redis:"f"`}})
	}

	reject(reflect.TypeFor[any](), "not a struct")
	reject(reflect.TypeFor[*visitor](), "not a struct")
	reject(reflect.TypeFor[struct{}](), "no field")
	reject(reflect.TypeFor[struct{ Age int }](),
		`the field Age has no name in a redis tag, so go-redis would skip it; add one, or omit such a field with the tag redis:"-"`)
	reject(reflect.TypeFor[struct {
		Age int `redis:",omitempty"`
	}](), "Age has no name")
	reject(reflect.TypeFor[struct {
		age int `redis:"age"`
	}](), "age would be lost because it is unexported")
	reject(reflect.TypeFor[struct{ visitor }](), "visitor is embedded")
	reject(reflect.TypeFor[struct {
		Gold int `redis:"gold,alias:coins"`
	}](), "Gold has an option other than omitempty")
	reject(reflect.TypeFor[struct {
		A int `redis:"f"`
		B int `redis:"f,omitempty"`
	}](), "two fields with the encoded name f")
	reject(withField(reflect.TypeFor[writeOnly]()), "cannot read")
	reject(withField(reflect.TypeFor[interface{ MarshalBinary() ([]byte, error) }]()), "cannot read")
	for _, p := range []any{
		new([]string), new(any), new(visitor), new(**int), new(*[]byte), new(*net.IP), new(url.URL), new(uintptr),
		new(intPointer),
	} {
		reject(withField(reflect.TypeOf(p).Elem()), "which go-redis cannot write")
	}
}

type hashOf[T any] struct {
	F T `redis:"f"`
}

// encodeHash returns the alternating field names and values of the struct that p points to.
func encodeHash(p any) ([][]byte, error) {
	v := reflect.ValueOf(p).Elem()
	layout, err := HashLayoutOf(v.Type())
	if err != nil {
		return nil, err
	}
	var u HashUpdate
	err = layout.Encode(&u, v)
	return u.Pairs, err
}

// requireHash checks that the struct that p points to is stored as the given names and values, and is read back equal.
func requireHash(t *testing.T, p any, want ...string) {
	t.Helper()
	pairs, err := encodeHash(p)
	require.NoError(t, err)
	var stored []string
	for _, part := range pairs {
		stored = append(stored, string(part))
	}
	require.Equal(t, want, stored)

	got := reflect.New(reflect.TypeOf(p).Elem())
	layout, err := HashLayoutOf(got.Type().Elem())
	require.NoError(t, err)
	require.NoError(t, layout.Decode(pairs, got.Elem()))
	require.Equal(t, p, got.Interface())
}

func TestHashStoresNamedTypes(t *testing.T) {
	type status string
	type named struct {
		Status status     `redis:"status"`
		Month  time.Month `redis:"month"`
		Level  slog.Level `redis:"level"`
	}
	requireHash(t, &named{"active", time.March, slog.LevelWarn}, "status", "active", "month", "3", "level", "WARN")
}

func TestHashStoresUUIDAsText(t *testing.T) {
	const text = "0192f3a4-5b6c-7d8e-9f01-23456789abcd"
	id := uuid.MustParse(text)
	requireHash(t, &hashOf[uuid.UUID]{id}, "f", text)

	// The promoted method would omit Name.
	type named struct {
		uuid.UUID
		Name string
	}
	_, err := encodeHash(&hashOf[named]{named{id, "name"}})
	require.Error(t, err)
}

func TestHashNeedsNoTagOnLocks(t *testing.T) {
	type locked struct {
		*sync.Mutex
		_     int
		Cache []string `redis:"-"`
		N     int      `redis:"n"`
	}
	requireHash(t, &locked{N: 1}, "n", "1")
}

func TestHashRejectsStructWithOnlyNilFields(t *testing.T) {
	_, err := encodeHash(&hashOf[*int]{})
	require.ErrorContains(t, err, "all fields are nil")
}
