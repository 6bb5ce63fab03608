package evolution

import (
	"encoding/json"
	"fmt"
	"math"
	"math/big"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"
)

// value draws an addressable value of the type t.
func (g *generator) value(t reflect.Type) reflect.Value {
	v := reflect.New(t).Elem()
	g.fillNonzero(v)
	return v
}

func (g *generator) fill(v reflect.Value) {
	if !g.oneIn(4) {
		g.fillNonzero(v)
	}
}

// fillNonzero sets v to a value that is not nil, but may have parts that are zero.
func (g *generator) fillNonzero(v reflect.Value) {
	switch t := v.Type(); {
	case t == timeType:
		zone := pick(g, time.UTC, time.FixedZone("", 5*3600+1800), time.FixedZone("PST", -8*3600))
		v.Set(reflect.ValueOf(time.Unix(pick[int64](g, 0, -1, 1.7e9, 1<<35), pick[int64](g, 0, 999)).In(zone)))
	case t == labelType:
		v.Set(reflect.ValueOf(label{g.text()}))
	case t == anyType:
		dynamic := pick(g, pick(g, flatTypes...), pick(g, typesOf([]any{}, map[string]any{}, []byte{})...))
		v.Set(g.value(dynamic))
	case v.CanInt():
		v.SetInt(g.integer())
	case v.CanUint():
		v.SetUint(uint64(g.integer()))
	case t.Kind() == reflect.Float32:
		v.SetFloat(pick(g, 0, 1, -2, 0.5, 300))
	case t.Kind() == reflect.Float64:
		x := pick(g, 0, 1, -2, 0.5, math.Pi, 1e300, math.Inf(1))
		if g.fitsJSON {
			x = min(x, math.MaxFloat64)
		}
		v.SetFloat(x)
	case t.Kind() == reflect.Bool:
		v.SetBool(true)
	case t.Kind() == reflect.String:
		v.SetString(g.text())
	default:
		g.fillComposite(v)
	}
}

func (g *generator) fillComposite(v reflect.Value) {
	switch t := v.Type(); t.Kind() {
	case reflect.Pointer:
		v.Set(reflect.New(t.Elem()))
		if isNil(v.Elem()) { // the codec rejects a pointer to nil
			g.fillNonzero(v.Elem())
			return
		}
		g.fill(v.Elem())
	case reflect.Map:
		v.Set(reflect.MakeMap(t))
		for range g.IntN(3) {
			elem := reflect.New(t.Elem()).Elem()
			g.fill(elem)
			v.SetMapIndex(g.value(t.Key()), elem)
		}
	case reflect.Struct:
		for i, f := range fieldsOf(t) {
			if f.IsExported() {
				g.fill(v.Field(i))
			}
		}
	default:
		if t.Kind() == reflect.Slice {
			n := g.IntN(3)
			v.Set(reflect.MakeSlice(t, n, n))
		}
		for i := range v.Len() {
			g.fill(v.Index(i))
		}
	}
}

// integer draws a number at the boundary of some width.
func (g *generator) integer() int64 {
	power := int64(1) << pick(g, 0, 1, 5, 7, 8, 15, 16, 31, 32, 53, 63)
	return pick(g, power, -power) + pick[int64](g, -1, 0, 1)
}

// text draws a string. Some look like the encoding of a zero or a bool, and some need a longer header.
func (g *generator) text() string {
	text := pick(g, "a", "b", "ü", "four", "0", "1", "true", "\x00", "\xc0", strings.Repeat("x", pick(g, 31, 32, 256)))
	if g.fitsJSON {
		return strings.ToValidUTF8(text, "<&>")
	}
	return text
}

func isNil(v reflect.Value) bool {
	k := v.Kind()
	return (k == reflect.Pointer || k == reflect.Interface || k == reflect.Slice || k == reflect.Map) && v.IsNil()
}

// bytesOf returns the contents of a string, a label, or a slice or an array of bytes.
func bytesOf(v reflect.Value) (b []byte, ok bool) {
	switch k := v.Kind(); {
	case k == reflect.String:
		return []byte(v.String()), true
	case v.Type() == labelType:
		return []byte(v.Field(0).String()), true
	case k != reflect.Slice && k != reflect.Array, v.Type().Elem().Kind() != reflect.Uint8:
		return nil, false
	}
	b = make([]byte, v.Len())
	reflect.Copy(reflect.ValueOf(b), v)
	return b, true
}

// numberOf returns the exact value of a number, or nil if v is none.
func numberOf(v reflect.Value) *big.Float {
	switch {
	case v.CanInt():
		return new(big.Float).SetInt64(v.Int())
	case v.CanUint():
		return new(big.Float).SetUint64(v.Uint())
	case v.CanFloat():
		return big.NewFloat(v.Float())
	}
	return nil
}

// parseNumber returns a JSON number as an integer of 64 bits if it is one, and otherwise as a float64.
func parseNumber(text string) any {
	if n, err := strconv.ParseInt(text, 10, 64); err == nil {
		return n
	}
	if n, err := strconv.ParseUint(text, 10, 64); err == nil {
		return n
	}
	x, _ := strconv.ParseFloat(text, 64) // encoding/json has checked the syntax
	return x
}

// show returns a text that is the same for equal values. It ignores time zones and the widths of numbers.
func show(v reflect.Value) string {
	if v.Type() == reflect.TypeFor[json.Number]() {
		return show(reflect.ValueOf(parseNumber(v.String())))
	}
	if b, ok := bytesOf(v); ok {
		return fmt.Sprintf("%q", b)
	}
	if v.CanFloat() && math.IsNaN(v.Float()) {
		return "NaN"
	}
	if n := numberOf(v); n != nil {
		return n.Text('g', 25)
	}
	var parts []string
	switch k := v.Kind(); {
	case isNil(v):
		return "nil"
	case v.Type() == timeType:
		return v.Interface().(time.Time).UTC().Format(time.RFC3339Nano)
	case k == reflect.Bool:
		return fmt.Sprint(v.Bool())
	case k == reflect.Pointer, k == reflect.Interface:
		return show(v.Elem())
	case k == reflect.Map:
		for key, elem := range v.Seq2() {
			parts = append(parts, show(key)+":"+show(elem))
		}
		slices.Sort(parts)
	case k == reflect.Struct:
		for i, f := range fieldsOf(v.Type()) {
			if f.IsExported() {
				parts = append(parts, f.Name+":"+show(v.Field(i)))
			}
		}
	default:
		for i := range v.Len() {
			parts = append(parts, show(v.Index(i)))
		}
	}
	return "{" + strings.Join(parts, " ") + "}"
}
