package marshal

import (
	"net"
	"net/url"
	"reflect"
	"testing"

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
	reject(reflect.TypeFor[struct{ Age int }](),
		`the field Age has no name in a redis tag, so go-redis would skip it; add one, or omit it with the tag redis:"-"`)
	reject(reflect.TypeFor[struct {
		Age int `redis:",omitempty"`
	}](), "Age has no name")
	reject(reflect.TypeFor[struct {
		age int `redis:"age"`
	}](), "age is unexported")
	reject(reflect.TypeFor[struct{ visitor }](), "visitor is embedded")
	reject(reflect.TypeFor[struct {
		A int `redis:"f"`
		B int `redis:"f,omitempty"`
	}](), `A and B are both named "f"`)
	reject(withField(reflect.TypeFor[writeOnly]()), "cannot read")
	reject(withField(reflect.TypeFor[interface{ MarshalBinary() ([]byte, error) }]()), "cannot read")
	for _, p := range []any{
		new([]string), new(any), new(visitor), new(**int), new(*[]byte), new(*net.IP), new(url.URL), new(uintptr),
		new(intPointer),
	} {
		reject(withField(reflect.TypeOf(p).Elem()), "which go-redis cannot write")
	}
}
