package records

import (
	"encoding/json"
	"fmt"
	"math"
	"math/rand/v2"
	"net/netip"
	"reflect"
	"time"
	"uuid"
)

// This file generates record types and their values.

type (
	thread struct {
		Score   float64
		Extra   any
		Replies []thread
	}
	position struct {
		_msgpack struct{} `msgpack:",as_array"` //nolint:unused // it holds the tag
		X        float64
		ID       int64
	}
)

var leafTypes = []reflect.Type{
	reflect.TypeFor[bool](), reflect.TypeFor[int8](), reflect.TypeFor[int64](), reflect.TypeFor[uint64](),
	reflect.TypeFor[float32](), reflect.TypeFor[float64](), reflect.TypeFor[string](), reflect.TypeFor[[]byte](),
	reflect.TypeFor[[4]byte](), reflect.TypeFor[[16]byte](), reflect.TypeFor[any](), reflect.TypeFor[struct{}](),
	reflect.TypeFor[time.Time](), reflect.TypeFor[netip.Addr](), reflect.TypeFor[uuid.UUID](),
	reflect.TypeFor[json.Number](), reflect.TypeFor[json.RawMessage](), reflect.TypeFor[thread](),
	reflect.TypeFor[position](),
}

// A generator draws types and values.
type generator struct {
	*rand.Rand
	isJSON bool // package json must be able to encode them
}

func oneOf[T any](g generator, values ...T) T { return values[g.IntN(len(values))] }

// recordType returns a struct whose first field is the string Edited.
func (g generator) recordType() reflect.Type {
	edited := reflect.StructField{Name: "Edited", Type: reflect.TypeFor[string]()}
	return reflect.StructOf(append([]reflect.StructField{edited}, g.fields(8, 0)...))
}

func (g generator) fields(n, depth int) (fields []reflect.StructField) {
	for i := range n {
		tag := oneOf(g, "", "", `json:",omitempty" msgpack:",omitempty"`, fmt.Sprintf(`json:"%d" msgpack:"%[1]d"`, 10-i))
		fields = append(fields, reflect.StructField{Name: fmt.Sprint("F", i), Type: g.typ(depth + 1), Tag: reflect.StructTag(tag)})
	}
	return fields
}

func (g generator) typ(depth int) reflect.Type {
	if depth > 3 || g.IntN(2) == 0 {
		return oneOf(g, leafTypes...)
	}
	switch g.IntN(5) {
	case 0:
		return reflect.PointerTo(g.typ(depth + 1))
	case 1:
		return reflect.SliceOf(g.typ(depth + 1))
	case 2:
		return reflect.ArrayOf(2, g.typ(depth+1))
	case 3:
		key := oneOf(g, reflect.TypeFor[string](), reflect.TypeFor[int64](), reflect.TypeFor[uuid.UUID]())
		return reflect.MapOf(key, g.typ(depth+1))
	}
	return reflect.StructOf(g.fields(1+g.IntN(3), depth))
}

func (g generator) integer() int64 {
	return oneOf(g, 0, -1, 20, 1<<53, 1<<53+1, -1<<53-1, 1e17, math.MaxInt64, math.MinInt64, int64(g.Uint64()))
}

func (g generator) float() float64 {
	x := oneOf(g, 0, math.Copysign(0, -1), 20, 0.1, 1e-5, 1e-7, 1<<53, 1e15, 1e17, 1.2345678901234567e18, 1e21, 5e-324,
		math.MaxFloat64, math.Inf(1), math.NaN(), g.NormFloat64(), math.Float64frombits(g.Uint64()>>2))
	if g.isJSON && (math.IsInf(x, 0) || math.IsNaN(x)) {
		return 1
	}
	return x
}

func (g generator) text() string {
	texts := []string{"", "a", "7", "10", "2", "$int", "$json", "__proto__", "1.0", "<é😀>", "\x00\b\x1b\x7f\n\"\\", "\u2028\u202e"}
	if !g.isJSON {
		texts = append(texts, "\xff")
	}
	return oneOf(g, texts...)
}

func (g generator) untyped(depth int) any {
	if depth > 5 {
		return nil
	}
	return oneOf(g,
		func() any { return g.float() },
		func() any { return g.integer() },
		func() any { return g.text() },
		func() any { return []any{g.untyped(depth + 1), g.float()} },
		func() any { return map[string]any{g.text(): g.untyped(depth + 1)} },
		func() any { return map[string]any{g.text(): g.float(), g.text(): g.untyped(depth + 1)} },
	)()
}

// fill sets v to a random value.
func (g generator) fill(v reflect.Value, depth int) {
	switch p := v.Addr().Interface().(type) {
	case *time.Time:
		*p = oneOf(g, time.Time{}, time.Unix(g.Int64N(1<<32), g.Int64N(1e9)).UTC())
	case *netip.Addr:
		*p = oneOf(g, netip.Addr{}, netip.IPv6Loopback(), netip.MustParseAddr("192.0.2.1"))
	case *json.Number:
		*p = oneOf[json.Number](g, "1", "1.50", "1e3", "-0", "123456789012345678901234567890", "0.00001")
	case *json.RawMessage:
		*p = []byte(oneOf(g, `{"b":1.0,"a":[1e400,"é"]}`, `{"2":1,"1":2}`, `{"a":1,"a":2}`, `"\u003c\/"`, `"\ud800"`,
			`{"$json":"1"}`, `{"\u0061":0}`, `1793000000123456789`))
	case *any:
		*p = g.untyped(depth)
	default:
		g.fillByKind(v, depth)
	}
}

func (g generator) fillByKind(v reflect.Value, depth int) {
	n := g.IntN(max(6-depth, 1))
	switch v.Kind() {
	case reflect.Bool:
		v.SetBool(n > 1)
	case reflect.Int8, reflect.Int64:
		v.SetInt(g.integer())
	case reflect.Uint8, reflect.Uint64:
		v.SetUint(uint64(g.integer()))
	case reflect.Float32:
		v.SetFloat(math.Remainder(g.float(), 1e30))
	case reflect.Float64:
		v.SetFloat(g.float())
	case reflect.String:
		v.SetString(g.text())
	case reflect.Pointer:
		p := reflect.New(v.Type().Elem())
		g.fill(p.Elem(), depth+1)
		if n > 0 && (p.Elem().Kind() < reflect.Chan || !p.Elem().IsZero()) { // a pointer to nil cannot be stored
			v.Set(p)
		}
	case reflect.Slice, reflect.Array:
		if v.Kind() == reflect.Slice && n > 0 {
			v.Set(reflect.MakeSlice(v.Type(), n-1, n-1))
		}
		for i := range v.Len() {
			g.fill(v.Index(i), depth+1)
		}
	case reflect.Map:
		v.Set(reflect.MakeMap(v.Type()))
		for range n {
			key := reflect.New(v.Type().Key()).Elem()
			elem := reflect.New(v.Type().Elem()).Elem()
			g.fill(key, depth+1)
			g.fill(elem, depth+1)
			v.SetMapIndex(key, elem)
		}
	case reflect.Struct:
		for _, field := range v.Fields() {
			if field.CanSet() {
				g.fill(field, depth+1)
			}
		}
	}
}
