package main

import (
	"fmt"
	"go/types"
	"slices"
	"strings"
)

// typeString formats a type. Unlike [types.TypeString], it omits the names of parameters, numbers the type parameters,
// and resolves Reside's aliases, so that different spellings of a type have the same result.
func (w *writer) typeString(typ types.Type) string {
	switch t := typ.(type) {
	case *types.Alias:
		if pkg := t.Obj().Pkg(); pkg != nil && !isOwn(pkg) {
			// A new Go version may turn a type into an alias, as with json.RawMessage.
			return w.qualifiedName(t.Obj(), t.TypeArgs())
		}
		return w.typeString(t.Rhs())
	case *types.Named:
		if name, ok := w.names[t.Origin()]; ok {
			return w.qualifiedName(name, t.TypeArgs())
		}
		return w.qualifiedName(t.Obj(), t.TypeArgs())
	case *types.TypeParam:
		return fmt.Sprintf("$%d", t.Index())
	case *types.Basic:
		return types.Typ[t.Kind()].Name() // uint8 for byte
	case *types.Pointer:
		return "*" + w.typeString(t.Elem())
	case *types.Slice:
		return "[]" + w.typeString(t.Elem())
	case *types.Array:
		return fmt.Sprintf("[%d]%s", t.Len(), w.typeString(t.Elem()))
	case *types.Map:
		return fmt.Sprintf("map[%s]%s", w.typeString(t.Key()), w.typeString(t.Elem()))
	case *types.Chan:
		return chanPrefixes[t.Dir()] + w.typeString(t.Elem())
	case *types.Signature:
		return "func" + w.signature(t)
	case *types.Struct:
		return w.structString(t)
	case *types.Interface:
		return w.interfaceString(t)
	case *types.Union:
		return w.unionString(t)
	}
	panic(fmt.Sprintf("unknown kind of type %T", typ))
}

var chanPrefixes = [...]string{types.SendRecv: "chan ", types.SendOnly: "chan<- ", types.RecvOnly: "<-chan "}

func (w *writer) qualifiedName(obj types.Object, args *types.TypeList) string {
	name := obj.Name()
	if pkg := obj.Pkg(); pkg != nil && pkg != w.pkg {
		name = shortPath(pkg) + "." + name
	}
	if args.Len() == 0 {
		return name
	}
	var list []string
	for arg := range args.Types() {
		list = append(list, w.typeString(arg))
	}
	return name + "[" + strings.Join(list, ", ") + "]"
}

func (w *writer) signature(s *types.Signature) string {
	params := w.tuple(s.Params())
	if s.Variadic() {
		last := len(params) - 1
		params[last] = "..." + strings.TrimPrefix(params[last], "[]")
	}
	text := w.typeParams(s.TypeParams()) + "(" + strings.Join(params, ", ") + ")"

	results := w.tuple(s.Results())
	switch len(results) {
	case 0:
		return text
	case 1:
		return text + " " + results[0]
	}
	return text + " (" + strings.Join(results, ", ") + ")"
}

func (w *writer) tuple(t *types.Tuple) []string {
	var list []string
	for v := range t.Variables() {
		list = append(list, w.typeString(v.Type()))
	}
	return list
}

func (w *writer) typeParams(params *types.TypeParamList) string {
	if params.Len() == 0 {
		return ""
	}
	var list []string
	for param := range params.TypeParams() {
		constraint := types.Unalias(param.Constraint())
		named, ok := constraint.(*types.Named)
		if ok && isOwn(named.Obj().Pkg()) && w.names[named.Origin()] == nil {
			constraint = named.Underlying() // no other line describes it
		}
		list = append(list, w.typeString(param)+" "+w.typeString(constraint))
	}
	return "[" + strings.Join(list, ", ") + "]"
}

func (w *writer) structString(t *types.Struct) string {
	var fields []string
	for field := range t.Fields() {
		fields = append(fields, field.Name()+" "+w.typeString(field.Type()))
	}
	return "struct{" + strings.Join(fields, "; ") + "}"
}

func (w *writer) interfaceString(t *types.Interface) string {
	elements := w.typeTerms(t)
	for method := range t.Methods() {
		elements = append(elements, method.Name()+w.signature(method.Signature()))
	}
	if len(elements) == 0 {
		return "any"
	}
	return "interface{" + strings.Join(elements, "; ") + "}"
}

// typeTerms returns the elements of a constraint that are not methods.
func (w *writer) typeTerms(t *types.Interface) []string {
	var terms []string
	for embedded := range t.EmbeddedTypes() {
		if inner, ok := embedded.Underlying().(*types.Interface); ok {
			terms = append(terms, w.typeTerms(inner)...)
		} else {
			terms = append(terms, w.typeString(embedded))
		}
	}
	if len(terms) == 0 && t.IsComparable() {
		return []string{"comparable"}
	}
	return terms
}

func (w *writer) unionString(t *types.Union) string {
	var terms []string
	for term := range t.Terms() {
		text := w.typeString(term.Type())
		if term.Tilde() {
			text = "~" + text
		}
		terms = append(terms, text)
	}
	slices.Sort(terms)
	return strings.Join(terms, " | ")
}
