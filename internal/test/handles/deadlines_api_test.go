package handles

import (
	"context"
	"errors"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/bridge"
	"github.com/residedb/reside/store"
)

// This file derives calls from the public API.

// packages are the directories whose calls must be covered.
var packages = []string{"store", "store/script", "types", "types/cache", "types/limiter", "types/lock", "types/queue", "types/table"}

func TestEveryCallIsCovered(t *testing.T) {
	covered := map[string]bool{}
	for _, sub := range subjects() {
		for m := range sub.typ.Methods() {
			covered[sub.nameOf(m)] = true
		}
	}
	listed := exemptNames()
	for title := range listedCalls() {
		name, _, _ := strings.Cut(title, " ")
		listed[name] = true
	}

	declared := declaredCalls(t)
	for _, name := range declared {
		if !covered[name] && !listed[name] {
			t.Errorf("%s takes a context; add its type to subjects, or the call to listedCalls or exempt", name)
		}
	}
	for name := range listed {
		if !covered[name] && !slices.Contains(declared, name) {
			t.Errorf("%s is listed, but does not exist", name)
		}
	}
}

func exemptNames() map[string]bool {
	names := map[string]bool{}
	for _, list := range exempt {
		for name := range strings.FieldsSeq(list) {
			names[name] = true
		}
	}
	return names
}

// declaredCalls returns the exported functions that take a context, and such methods of exported types. Reflection
// finds the methods that those types embed.
func declaredCalls(t *testing.T) (names []string) {
	for _, dir := range packages {
		paths := must(filepath.Glob(filepath.Join("..", "..", "..", dir, "*.go")))
		require.NotEmpty(t, paths)
		for _, path := range paths {
			if strings.HasSuffix(path, "_test.go") {
				continue
			}
			file := must(parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution))
			for _, decl := range file.Decls {
				if name, ok := callName(decl); ok {
					names = append(names, file.Name.Name+"."+name)
				}
			}
		}
	}
	return names
}

// callName returns the name of decl, if that is an exported function or method that takes a context.
func callName(decl ast.Decl) (name string, ok bool) {
	f, ok := decl.(*ast.FuncDecl)
	isContext := func(p *ast.Field) bool { return types.ExprString(p.Type) == "context.Context" }
	if !ok || !f.Name.IsExported() || !slices.ContainsFunc(f.Type.Params.List, isContext) {
		return "", false
	}
	if f.Recv == nil {
		return f.Name.Name, true
	}
	receiver := bareName(types.ExprString(f.Recv.List[0].Type))
	return receiver + "." + f.Name.Name, ast.IsExported(receiver)
}

// bareName returns the name of a type without its star and its type arguments.
func bareName(typ string) string {
	name, _, _ := strings.Cut(strings.TrimPrefix(typ, "*"), "[")
	return name
}

// derivedMethods returns the methods that take a context, except those that are exempt or that listedCalls replaces.
func (sub subject) derivedMethods() (methods []reflect.Method) {
	listed := listedCalls()
	exempted := exemptNames()
	for m := range sub.typ.Methods() {
		takesContext := m.Type.NumIn() > 1 && m.Type.In(1) == reflect.TypeFor[context.Context]()
		if name := sub.nameOf(m); takesContext && listed[name] == nil && !exempted[name] {
			methods = append(methods, m)
		}
	}
	return methods
}

// A subject is a type whose methods are called by reflection.
type subject struct {
	typ     reflect.Type
	variant string // distinguishes the subjects with one generic type
	create  func(t *testing.T, s *store.Store) fixture
}

// A fixture is a value of a subject's type.
type fixture struct {
	receiver any
	missing  any   // like receiver, but its key does not exist; may be nil
	values   []any // the candidates for arguments; they precede commonValues
	data     func() any
}

func (sub subject) nameOf(m reflect.Method) string { return bareName(sub.typ.String()) + "." + m.Name }

// attempts is the number of ways in which a method is called. Each takes other candidates for the arguments, and the last
// has the missing receiver.
const attempts = 3

// findWrites returns the calls of m that have an effect. If there are none, it checks that m only reads.
func (sub subject) findWrites(t *testing.T, m reflect.Method) (writes []prepareFunc) {
	memory := setup{storage: storage{name: "memory"}}
	var errs error
	onlyReads := false
	for attempt := range attempts {
		prepare := func(t *testing.T, s *store.Store) call { return sub.create(t, s).callOf(t, m, attempt) }
		before := runCall(t, prepare, setup{storage: memory.storage, skip: true})
		after := runCall(t, prepare, memory)
		errs = errors.Join(errs, after.err)
		if after.err == nil && after.data != before.data {
			writes = append(writes, prepare)
			continue
		}

		rejectingWrites := func(t *testing.T, s *store.Store) call {
			c := prepare(t, s)
			bridge.Engine(s).SetDiskError(store.ErrDisk)
			return c
		}
		onlyReads = onlyReads || runCall(t, rejectingWrites, memory).err == nil
	}
	if len(writes) == 0 && !onlyReads {
		t.Errorf("the call has had no effect; give its subject other values, or list it; its errors: %v", errs)
	}
	return writes
}

// callOf returns a call of m.
func (f fixture) callOf(t *testing.T, m reflect.Method, attempt int) call {
	receiver := f.receiver
	if attempt == attempts-1 && f.missing != nil {
		receiver = f.missing
	}
	method := reflect.ValueOf(receiver).MethodByName(m.Name)

	// Parameters of one type get different values, as for the old and the new name of a key.
	var args []reflect.Value
	seen := map[reflect.Type]int{}
	for i := 1; i < method.Type().NumIn(); i++ {
		typ := method.Type().In(i)
		if method.Type().IsVariadic() && i == method.Type().NumIn()-1 {
			args = append(args, f.valueOf(t, typ.Elem(), 0), f.valueOf(t, typ.Elem(), 1))
			break
		}
		args = append(args, f.valueOf(t, typ, attempt+seen[typ]))
		seen[typ]++
	}

	run := func(ctx context.Context) (any, error) {
		return splitResults(method.Call(append([]reflect.Value{reflect.ValueOf(ctx)}, args...)))
	}
	return call{run: run, data: f.data}
}

// splitResults separates the error from the other results of a call. For an iterator it returns the first element.
func splitResults(results []reflect.Value) (values []any, err error) {
	last := results[len(results)-1]
	if last.Kind() == reflect.Func {
		for v, err := range last.Seq2() {
			return splitResults([]reflect.Value{v, err})
		}
		return nil, nil
	}
	for _, r := range results[:len(results)-1] {
		values = append(values, r.Interface())
	}
	err, _ = reflect.TypeAssert[error](last)
	return values, err
}

// valueOf returns the n-th candidate for an argument of type typ.
func (f fixture) valueOf(t *testing.T, typ reflect.Type, n int) reflect.Value {
	for _, values := range [][]any{f.values, commonValues()} {
		var candidates []reflect.Value
		for _, v := range values {
			if reflect.TypeOf(v).AssignableTo(typ) {
				candidates = append(candidates, reflect.ValueOf(v))
			}
		}
		if len(candidates) > 0 {
			return candidates[n%len(candidates)]
		}
	}

	v := reflect.New(typ).Elem()
	switch {
	case typ.Kind() == reflect.Func:
		return reflect.MakeFunc(typ, func(args []reflect.Value) []reflect.Value { return f.callback(t, typ, args) })
	case typ.Kind() == reflect.Slice:
		return reflect.Append(v, f.valueOf(t, typ.Elem(), 0), f.valueOf(t, typ.Elem(), 1))
	case typ.Kind() == reflect.Struct && !strings.HasSuffix(bareName(typ.Name()), "Options"):
		for field, value := range v.Fields() {
			require.True(t, field.IsExported(), "expected a value of type %v among the subject's values", typ)
			value.Set(f.valueOf(t, field.Type, n))
		}
	}
	return v
}

// callback implements a function argument of type typ. It changes the values that it gets by pointer.
func (f fixture) callback(t *testing.T, typ reflect.Type, args []reflect.Value) (results []reflect.Value) {
	for _, a := range args {
		if a.Kind() == reflect.Pointer {
			a.Elem().Set(f.valueOf(t, a.Type().Elem(), 1))
		}
	}
	for result := range typ.Outs() {
		results = append(results, f.valueOf(t, result, 1))
	}
	return results
}
