package evolution

import (
	"context"
	"reflect"
	"slices"
)

// This file calls the methods of generic types by reflection.

// A call is the name of a method, followed by its arguments after the context.
type call []any

func (c call) method() string { return c[0].(string) }

// A placeholder is an argument that depends on the test.
type placeholder int

const (
	theValue  placeholder = iota // a value of the drawn type, or a struct such as Scored that contains it
	theHandle                    // the receiver
	zero                         // the zero value of the parameter
)

// A result is what a call has returned or yielded.
type result struct {
	values []reflect.Value // those of the drawn type
	ok     bool            // the last bool, or the only element of a slice
	hasOK  bool
	n      int64 // the first integer
	err    error
}

// isHit reports whether a look-up has found its argument.
func (r result) isHit() bool { return r.ok || (!r.hasOK && r.n > 0) }

// invoke makes the call c on the receiver, whose values have the type of v.
func invoke(ctx context.Context, receiver any, c call, v reflect.Value) result {
	method := reflect.ValueOf(receiver).MethodByName(c.method())
	signature := method.Type()
	args := []reflect.Value{reflect.ValueOf(ctx)}
	for _, arg := range c[1:] {
		last := signature.NumIn() - 1
		t := signature.In(min(len(args), last))
		if signature.IsVariadic() && len(args) >= last {
			t = t.Elem()
		}
		args = append(args, argument(arg, t, receiver, v))
	}

	var r result
	for _, out := range slices.Backward(method.Call(args)) {
		r.collect(out, v.Type())
	}
	if r.hasOK && !r.ok { // the value is a placeholder
		r.values = nil
	}
	return r
}

// argument returns arg as a value for a parameter of the type t.
func argument(arg any, t reflect.Type, receiver any, v reflect.Value) reflect.Value {
	p, isPlaceholder := arg.(placeholder)
	switch {
	case !isPlaceholder:
		return reflect.ValueOf(arg).Convert(t)
	case p == theHandle:
		return reflect.ValueOf(receiver)
	case p == zero:
		return reflect.Zero(t)
	case t == v.Type():
		return v
	}
	outer := reflect.New(t).Elem()
	for i := range t.NumField() {
		if t.Field(i).Type == v.Type() {
			outer.Field(i).Set(v)
		}
	}
	return outer
}

// collect adds the parts of out, a result of a call. t is the drawn type.
func (r *result) collect(out reflect.Value, t reflect.Type) {
	switch k := out.Kind(); {
	case out.Type() == t:
		r.values = append(r.values, out)
	case out.Type() == reflect.TypeFor[error]():
		if !out.IsNil() {
			r.err = out.Interface().(error)
		}
	case k == reflect.Bool && !r.hasOK:
		r.ok = out.Bool()
		r.hasOK = true
	case k == reflect.Int64:
		r.n = out.Int()
	case k == reflect.Func:
		r.collectSequence(out, t)
	case k == reflect.Slice && out.Type().Elem().Kind() == reflect.Int64: // positions
		r.n = int64(out.Len())
	case k == reflect.Slice:
		for i := range out.Len() {
			r.collect(out.Index(i), t)
		}
	case k == reflect.Struct:
		for i, f := range fieldsOf(out.Type()) {
			if f.IsExported() {
				r.collect(out.Field(i), t)
			}
		}
	}
}

func (r *result) collectSequence(seq reflect.Value, t reflect.Type) {
	for element, err := range seq.Seq2() {
		if !err.IsNil() {
			r.collect(err, t)
			return
		}
		r.collect(element, t)
	}
}

// callMethod returns the first result of a method.
func callMethod(receiver any, name string, args ...any) reflect.Value {
	var in []reflect.Value
	for _, arg := range args {
		in = append(in, reflect.ValueOf(arg))
	}
	return reflect.ValueOf(receiver).MethodByName(name).Call(in)[0]
}

// first returns the first element of a sequence of values of the type t.
func first(seq reflect.Value, t reflect.Type) (r result) {
	for element, err := range seq.Seq2() {
		r.collect(element, t)
		r.collect(err, t)
		break
	}
	return r
}
