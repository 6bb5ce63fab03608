package main

import (
	"cmp"
	"fmt"
	"io"
	"reflect"
	"strings"
	"time"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

// arguments returns the arguments for c, whose function has the type fn. A variadic parameter gets one.
func (c *call) arguments(f *fixture, fn reflect.Type) (args []reflect.Value, err error) {
	var given named
	if c.args != nil {
		given = c.args(f)
	}
	for i, p := range c.params {
		t := fn.In(i)
		if strings.HasPrefix(p.typ, "...") {
			t = t.Elem()
		}
		v := reflect.ValueOf(given[p.name])
		if !v.IsValid() {
			v = f.argument(p.name, t)
		}
		if !v.IsValid() {
			return nil, fmt.Errorf("the parameter %s has no default", p.name)
		}
		args = append(args, v.Convert(t))
	}
	return args, nil
}

// argument returns a value for a parameter or a field with the given name and type, or the zero Value if it has none.
// The values make a small request for data that exists.
func (f *fixture) argument(name string, t reflect.Type) reflect.Value {
	for _, v := range []any{
		time.Hour, start.Add(10 * time.Hour), types.After(time.Hour), store.Always, f.store, point(0), types.Circle(1000),
		types.ByScore(types.Incl(1), types.Incl(3)), f.entryID(f.n / 2), []byte("bytes"),
	} {
		if reflect.TypeOf(v) == t {
			return reflect.ValueOf(v)
		}
	}
	for _, s := range subjects {
		isSource := baseName(t.Name()) == "Source" && s.typ.Implements(t)
		if s.data == f.data && (s.typ == t || isSource) {
			return s.open(f, otherKey)
		}
	}

	switch t.Kind() {
	case reflect.Interface:
		for _, v := range []any{ctx, f.db, io.Discard, types.ByRank(1, 3), types.Text[string]{}} {
			if reflect.TypeOf(v).Implements(t) {
				return reflect.ValueOf(v)
			}
		}
		return reflect.Value{}
	case reflect.String:
		byName := map[string]string{
			"key": mainKey, "keys": mainKey, "src": mainKey, "dst": otherKey, "pattern": "*", "consumer": "consumer",
		}
		return reflect.ValueOf(cmp.Or(byName[name], f.element(f.n/2)))
	case reflect.Int, reflect.Int64, reflect.Float64:
		byName := map[string]int{"first": 1, "a": 0, "b": 1, "maxLen": f.n - 3}
		if n, ok := byName[name]; ok {
			return reflect.ValueOf(n)
		}
		return reflect.ValueOf(3)
	case reflect.Func:
		return reflect.MakeFunc(t, func([]reflect.Value) (results []reflect.Value) {
			for out := range t.Outs() {
				results = append(results, reflect.Zero(out))
			}
			return results
		})
	case reflect.Struct:
		v := reflect.New(t).Elem()
		if strings.HasSuffix(t.Name(), "Options") {
			return v
		}
		for field, value := range v.Fields() {
			if arg := f.argument(field.Name, field.Type); field.IsExported() && arg.IsValid() {
				value.Set(arg.Convert(field.Type))
			}
		}
		return v
	}
	return reflect.Zero(t)
}
