package main

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"testing"

	"github.com/stretchr/testify/require"
)

// check type-checks the declarations of a public package.
func check(t *testing.T, declarations string) []*types.Package {
	t.Helper()
	fset := token.NewFileSet()
	file, err := parser.ParseFile(fset, "p.go", "package p; "+declarations, 0)
	require.NoError(t, err)
	config := types.Config{IgnoreFuncBodies: true}
	pkg, err := config.Check(module+"/p", fset, []*ast.File{file}, nil)
	require.NoError(t, err)
	return []*types.Package{pkg}
}

func TestIncompatibleChangesAreReported(t *testing.T) {
	for _, c := range []struct{ before, after, want string }{
		{"func F()", "", "func F()"},
		{"func F(a ...int) error", "func F(a []int) error", "func F(...int) error"},
		{"var V <-chan [2]int", "var V chan<- [2]int", "var V <-chan [2]int"},
		{"var F func()", "func F()", "var F func()"},
		{"func F()", "type T func(); var F T", "func F()"},
		{"const C = 1", "const C = 2", "const C untyped int = 1"},
		{"const C = 1", "const C int = 1", "const C untyped int = 1"},
		{"type T int", "type T int64", "type T int"},
		{"type T int; type A = T", "type T int; type A T", "type A = T"},
		{"type T struct{ A int }", "type T struct{ A bool }", "type T struct, A int"},
		{"type T struct{ A int }", "type T struct{ e }; type e struct{ A int }", "type T struct, A int"},
		{"type T struct{ *e }; type e struct{ A int }", "type T struct{}", "type T struct, promoted A int"},
		{"type T = t; type t struct{ A int }", "type T = t; type t struct{}", "type T struct, A int"},
		{"type T struct{}", "type T struct{ f func() }", "type T, comparable"},
		{"type T[V any] struct{ v *V }", "type T[V any] struct{ v V }", "type T[$0], comparable"},
		{
			"type T[V any] struct{ v V }",
			"type T[V any] struct{ v []V }",
			"type T[$0], comparable with comparable arguments",
		},
		{"type T int; func (T) M()", "type T int; func (*T) M()", "method (T) M()"},
		{
			"type T[K, V any] struct{ e[V] }; type e[X any] int; func (*e[X]) M(X)",
			"type T[K, V any] struct{ e[K] }; type e[X any] int; func (*e[X]) M(X)",
			"method (*T[$0, $1]) M($1)",
		},
		{"type I interface{ M() }", "type I interface{ M(int) }", "type I interface, M()"},
		{"type I interface{ M() }", "type I interface{ M(); N() }", "type I interface { M }"},
		{"type I interface{ M() }", "type I interface{ M(); n() }", "type I interface { M }"},
		{
			"type I interface{ m() }; type T int; func (*T) m()",
			"type I interface{ m() }; type T int",
			"type I interface, implemented by *T",
		},
		{
			"type I[V any] interface{ m(V) }; type T[V any] int; func (*T[V]) m(V)",
			"type I[V any] interface{ m(V) }; type T[V any] int",
			"type I[$0] interface, implemented by *T[$0]",
		},
		{"type T struct{ A a }; type a struct{ B int }", "type T struct{ A a }; type a struct{}", "type T.A struct, B int"},
		{"type T[V any] int", "type T[V comparable] int", "type T[$0 any] int"},
		{
			"type c interface{ ~int | bool }; func F[V c]() {}",
			"type c interface{ int | bool }; func F[V c]() {}",
			"func F[$0 interface{bool | ~int}]()",
		},
	} {
		t.Run(c.want, func(t *testing.T) {
			released := features(check(t, c.before), nil)
			require.Equal(t, []string{"pkg p, " + c.want}, missing(check(t, c.after), released))
		})
	}
}

func TestCompatibleChangesAreAccepted(t *testing.T) {
	for _, c := range []struct{ before, after string }{
		{"func F(a func(b int)) (c int)", "func F(x func(y int)) int; func G()"},
		{"func F(int) error", "var F func(int) error"},
		{"func F[A any](A) {}", "func F[B any](B) {}"},
		{"func F([]byte, any)", "func F([]uint8, interface{})"},
		{"type T struct{ A, b int }", "type T struct{ C, A int }"},
		{"type T struct{}; func (T) M()", "type T struct{ e }; type e int; func (e) M()"},
		{"type I interface{ m() }", "type I interface{ n(); M() }"},
		{"type T = a; type a int; func F(a)", "type T = b; type b int; func F(T)"},
		{"type Old[V any] []V; type New[V any] = Old[V]", "type New[V any] []V; type Old[V any] = New[V]"},
		{"type Old[V any] []V; func F(Old[int])", "type New[V any] []V; type Old[V any] = New[V]; func F(New[int])"},
	} {
		t.Run(c.before, func(t *testing.T) {
			released := features(check(t, c.before), nil)
			require.NotEmpty(t, released)
			require.Empty(t, missing(check(t, c.after), released))
		})
	}
}
