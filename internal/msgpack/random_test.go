package msgpack

import (
	"bytes"
	"fmt"
	"math"
	"math/big"
	"math/rand/v2"
	"net/netip"
	"net/url"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/vmihailenco/msgpack/v5"

	"github.com/residedb/reside/internal/test/testenv"
)

type (
	level int8
	label string
	// Base is embedded in randomly generated structs.
	Base struct {
		ID   int
		Tags []label
	}
)

// plainTypes returns the leaf types from which random types are built.
func plainTypes() []reflect.Type {
	return []reflect.Type{
		reflect.TypeFor[bool](), reflect.TypeFor[int](), reflect.TypeFor[int8](), reflect.TypeFor[int16](), reflect.TypeFor[int32](), reflect.TypeFor[int64](),
		reflect.TypeFor[uint](), reflect.TypeFor[uint8](), reflect.TypeFor[uint16](), reflect.TypeFor[uint32](), reflect.TypeFor[uint64](), reflect.TypeFor[uintptr](),
		reflect.TypeFor[float32](), reflect.TypeFor[float64](), reflect.TypeFor[string](), reflect.TypeFor[[]byte](), reflect.TypeFor[[5]byte](),
		reflect.TypeFor[level](), reflect.TypeFor[label](), reflect.TypeFor[time.Time](), reflect.TypeFor[time.Duration](), reflect.TypeFor[any](),
		reflect.TypeFor[netip.Addr](), reflect.TypeFor[url.URL](), reflect.TypeFor[big.Int](), reflect.TypeFor[Base](), reflect.TypeFor[struct{}](),
	}
}

// anyType returns a random type nested at most depth levels deep.
func anyType(r *rand.Rand, depth int) reflect.Type {
	plain := plainTypes()
	if depth == 0 {
		return plain[r.IntN(len(plain))]
	}
	switch r.IntN(8) {
	case 0:
		return reflect.SliceOf(anyType(r, depth-1))
	case 1:
		return reflect.PointerTo(anyType(r, depth-1))
	case 2:
		return reflect.ArrayOf(r.IntN(4), anyType(r, depth-1))
	case 3:
		key := anyType(r, 0) // no pointers: they never compare equal after decoding
		for !key.Comparable() {
			key = anyType(r, 0)
		}
		return reflect.MapOf(key, anyType(r, depth-1))
	case 4, 5, 6:
		var fields []reflect.StructField
		for i := range r.IntN(20) {
			fields = append(fields, reflect.StructField{Name: fmt.Sprintf("F%d", i), Type: anyType(r, depth-1)})
		}
		if r.IntN(3) == 0 {
			fields = append(fields, reflect.StructField{Name: "Base", Type: reflect.TypeFor[Base](), Anonymous: true})
		}
		return reflect.StructOf(fields)
	}
	return anyType(r, 0)
}

// fill sets v to a random value. Interfaces get only values that round-trip exactly.
func fill(r *rand.Rand, v reflect.Value) {
	switch p := v.Addr().Interface().(type) {
	case *time.Time:
		*p = time.Unix(r.Int64()>>r.IntN(64), int64(r.IntN(2))*r.Int64N(1e9)).UTC()
		return
	case *netip.Addr:
		*p = netip.AddrFrom4([4]byte{byte(r.Uint32()), 1})
		return
	case *url.URL:
		*p = url.URL{Scheme: "http", Host: fmt.Sprint("h", r.IntN(9))}
		return
	case *big.Int:
		p.SetInt64(r.Int64() | 1)
		return
	case *any:
		*p = []any{nil, true, r.Int64() >> r.IntN(64), uint64(math.MaxUint64), float32(0.5), r.Float64(), "x", []byte{}, []any{"y", int64(1)}, map[string]any{"k": nil}}[r.IntN(10)]
		return
	}
	switch v.Kind() {
	case reflect.Bool:
		v.SetBool(r.IntN(2) == 0)
	case reflect.Int, reflect.Int8, reflect.Int16, reflect.Int32, reflect.Int64:
		v.SetInt(r.Int64() >> r.IntN(64))
	case reflect.Uint, reflect.Uint8, reflect.Uint16, reflect.Uint32, reflect.Uint64, reflect.Uintptr:
		v.SetUint(r.Uint64() >> r.IntN(64))
	case reflect.Float32, reflect.Float64:
		v.SetFloat([]float64{0, math.Copysign(0, -1), math.Inf(1), 0.5, r.NormFloat64()}[r.IntN(5)])
	case reflect.String:
		v.SetString(string(bytes.Repeat([]byte{'s'}, []int{0, 1, 31, 32, 255, 256}[r.IntN(6)])))
	case reflect.Array:
		for i := range v.Len() {
			fill(r, v.Index(i))
		}
	case reflect.Struct:
		for _, field := range v.Fields() {
			fill(r, field)
		}
	case reflect.Pointer, reflect.Slice, reflect.Map:
		if r.IntN(4) > 0 {
			fillMore(r, v)
		}
	}
}

// fillMore allocates and fills the pointer, slice or map v.
func fillMore(r *rand.Rand, v reflect.Value) {
	n := []int{0, 1, 2, 17}[r.IntN(4)]
	switch v.Kind() {
	case reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		fill(r, v.Elem())
	case reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), n, n))
		for i := range n {
			fill(r, v.Index(i))
		}
	case reflect.Map:
		v.Set(reflect.MakeMap(v.Type()))
		for range n {
			key, value := reflect.New(v.Type().Key()).Elem(), reflect.New(v.Type().Elem()).Elem()
			fill(r, key)
			fill(r, value)
			if key.Comparable() {
				v.SetMapIndex(key, value)
			}
		}
	}
}

// TestRandomTypesRoundTrip checks that values of random types either round-trip or are rejected by Append, and that
// the encoding matches the msgpack library's.
func TestRandomTypesRoundTrip(t *testing.T) {
	seed := testenv.Seed(t)
	r := rand.New(rand.NewPCG(seed, 0))
	refused := map[string]int{}
	for i := range 2000 {
		v := reflect.New(anyType(r, i%4))
		fill(r, v.Elem())
		b, err := Append(nil, v.Interface(), Store)
		if err != nil {
			refused[err.Error()]++
			continue
		}
		have := reflect.New(v.Type().Elem())
		require.NoError(t, Decode(b, have.Interface()), "%T, seed %d", v.Interface(), seed)
		require.True(t, reflect.DeepEqual(v.Interface(), have.Interface()), "%T, seed %d: %x", v.Interface(), seed, b)
		again, err := Append(nil, have.Interface(), Store)
		require.NoError(t, err)
		require.Equal(t, b, again, "seed %d: equal values must have equal encodings", seed)
		sameBytes(t, v, b, seed)
		untyped(t, v.Elem().Interface(), seed)
	}
	t.Log(refused)
}

// untyped encodes v as an interface value and checks that, if that succeeds, the result decodes.
func untyped(t *testing.T, v any, seed uint64) {
	t.Helper()
	var have any
	if b, err := Append(nil, &v, Store); err == nil {
		require.NoError(t, Decode(b, &have), "%T, seed %d: %x", v, seed, b)
	}
}

// sameBytes compares b with the msgpack library's encoding of v, if it has one. The bytes are sorted first, because
// the library does not order most maps.
func sameBytes(t *testing.T, v reflect.Value, b []byte, seed uint64) {
	t.Helper()
	theirs, err := func() (b []byte, err error) {
		defer func() {
			if p := recover(); p != nil {
				err = fmt.Errorf("%v", p)
			}
		}()
		return msgpack.Marshal(v.Interface())
	}()
	if err == nil {
		require.True(t, bytes.Equal(sorted(theirs), sorted(b)), "%T, seed %d: %x", v.Interface(), seed, b)
	}
}

func sorted(b []byte) []byte { return slices.Sorted(slices.Values(b)) }
