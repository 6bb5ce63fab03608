package main

import (
	"fmt"
	"go/types"
	"slices"
	"strings"
)

// missing returns the released features that the packages lack.
func missing(packages []*types.Package, released []string) []string {
	current := features(packages, released)
	var lines []string
	for _, line := range released {
		if _, found := slices.BinarySearch(current, line); !found {
			lines = append(lines, line)
		}
	}
	return lines
}

// features returns the sorted features of the public packages. A type with several names is called as it is in the
// released features, if there are any.
func features(packages []*types.Package, released []string) []string {
	objects := exportedObjects(packages)
	w := &writer{names: publicNames(objects, released)}
	for _, obj := range objects {
		w.pkg = obj.Pkg()
		w.writeObject(obj)
	}
	slices.Sort(w.lines)
	return slices.Compact(w.lines)
}

// exportedObjects returns the declarations that users can name, sorted by package and name.
func exportedObjects(packages []*types.Package) []types.Object {
	var objects []types.Object
	for _, pkg := range packages {
		path := "/" + shortPath(pkg) + "/"
		if pkg.Name() == "main" || strings.Contains(path, "/internal/") || strings.HasPrefix(path, "/examples/") {
			continue
		}
		for _, name := range pkg.Scope().Names() {
			if obj := pkg.Scope().Lookup(name); obj.Exported() {
				objects = append(objects, obj)
			}
		}
	}
	slices.SortStableFunc(objects, func(a, b types.Object) int {
		return strings.Compare(a.Pkg().Path(), b.Pkg().Path())
	})
	return objects
}

// A writer collects features.
type writer struct {
	names map[*types.Named]types.Object // see publicNames
	pkg   *types.Package                // the package that is being described
	lines []string
}

func (w *writer) writef(format string, args ...any) {
	w.lines = append(w.lines, "pkg "+shortPath(w.pkg)+", "+fmt.Sprintf(format, args...))
}

func (w *writer) writeObject(obj types.Object) {
	switch obj := obj.(type) {
	case *types.Const:
		w.writef("const %s %s = %s", obj.Name(), w.typeString(obj.Type()), obj.Val().ExactString())
	case *types.Var:
		w.writef("var %s %s", obj.Name(), w.typeString(obj.Type()))
		// A variable of an unnamed function type can be used wherever a function can.
		if signature, ok := obj.Type().(*types.Signature); ok {
			w.writef("func %s%s", obj.Name(), w.signature(signature))
		}
	case *types.Func:
		w.writef("func %s%s", obj.Name(), w.signature(obj.Signature()))
	case *types.TypeName:
		if named := definedType(obj); w.names[named] == obj {
			w.writeType(obj.Name(), named)
			return
		}
		target := obj.Type()
		if named, ok := target.(*types.Named); ok { // the release had this name as an alias
			target = instantiate(named, named.TypeParams())
		}
		w.writef("type %s%s = %s", obj.Name(), w.typeParams(typeParamsOf(obj)), w.typeString(target))
	}
}

func (w *writer) writeType(name string, named *types.Named) {
	declaration := name + w.typeParams(named.TypeParams())
	t := instantiate(named, named.TypeParams())
	name = w.typeString(t)

	switch underlying := t.Underlying().(type) {
	case *types.Interface:
		w.writef("type %s interface", declaration)
		if sealed := w.writeInterface(name, underlying); sealed {
			w.writeImplementations(name, named)
		}
		return
	case *types.Struct:
		w.writef("type %s struct", declaration)
		w.writeFields(name, t)
	default:
		w.writef("type %s %s", declaration, w.typeString(underlying))
	}
	w.writeComparable(name, named)
	w.writeMethods(name, t)
}

// writeComparable records whether == applies to all instances of a type, or to those with comparable arguments.
func (w *writer) writeComparable(name string, named *types.Named) {
	if types.Comparable(named) {
		w.writef("type %s, comparable", name)
	}
	count := named.TypeParams().Len()
	if count == 0 {
		return
	}
	ints := slices.Repeat([]types.Type{types.Typ[types.Int]}, count)
	instance, _ := types.Instantiate(nil, named, ints, false) // only validation can fail
	if types.Comparable(instance) {
		w.writef("type %s, comparable with comparable arguments", name)
	}
}

// instantiate applies a generic type to type parameters. It returns other types unchanged.
func instantiate(named *types.Named, params *types.TypeParamList) types.Type {
	var args []types.Type
	for param := range params.TypeParams() {
		args = append(args, param)
	}
	if len(args) == 0 {
		return named
	}
	instance, _ := types.Instantiate(nil, named, args, false) // only validation can fail
	return instance
}

// writeInterface writes the exported methods of t, and reports whether it has unexported ones.
func (w *writer) writeInterface(name string, t *types.Interface) (sealed bool) {
	var elements []string
	for method := range t.Methods() {
		if !method.Exported() {
			sealed = true
			continue
		}
		elements = append(elements, method.Name())
		w.writef("type %s interface, %s%s", name, method.Name(), w.signature(method.Signature()))
	}
	if !sealed {
		// A new method would break the implementations of users, so one line lists all methods.
		elements = append(elements, w.typeTerms(t)...)
		w.writef("type %s interface { %s }", name, strings.Join(elements, ", "))
	}
	return sealed
}

// writeImplementations records the types that implement an interface with unexported methods, which are not listed.
func (w *writer) writeImplementations(name string, named *types.Named) {
	params := named.TypeParams()
	iface := instantiate(named, params).Underlying().(*types.Interface)
	for other := range w.names {
		if other == named {
			continue
		}
		t := instantiate(other, other.TypeParams())
		if other.TypeParams().Len() == params.Len() {
			t = instantiate(other, params)
		}
		for _, candidate := range []types.Type{t, types.NewPointer(t)} {
			if types.Implements(candidate, iface) {
				w.writef("type %s interface, implemented by %s", name, w.typeString(candidate))
			}
		}
	}
}

// writeFields writes the exported fields of a struct, including promoted ones.
func (w *writer) writeFields(name string, t types.Type) {
	for _, fieldName := range fieldNames(t, map[types.Type]bool{}) {
		obj, index, _ := types.LookupFieldOrMethod(t, true, nil, fieldName)
		field, ok := obj.(*types.Var)
		if !ok {
			continue // ambiguous, or shadowed by a method
		}
		if len(index) > 1 {
			fieldName = "promoted " + fieldName // it differs from a direct field in composite literals
		}
		w.writef("type %s struct, %s %s", name, fieldName, w.typeString(field.Type()))

		// Users can select the fields of a struct that they cannot name.
		inner, ok := types.Unalias(field.Type()).(*types.Named)
		if ok && w.names[inner.Origin()] == nil {
			w.writeFields(name+"."+field.Name(), inner)
		}
	}
}

// fieldNames returns the names of the exported fields of t and of the structs that it embeds.
func fieldNames(t types.Type, seen map[types.Type]bool) []string {
	if pointer, ok := t.Underlying().(*types.Pointer); ok {
		t = pointer.Elem()
	}
	s, ok := t.Underlying().(*types.Struct)
	if !ok || seen[s] {
		return nil
	}
	seen[s] = true
	var names []string
	for field := range s.Fields() {
		if field.Exported() && isOwn(field.Pkg()) {
			names = append(names, field.Name())
		}
		if field.Embedded() {
			names = append(names, fieldNames(field.Type(), seen)...)
		}
	}
	return names
}

// writeMethods writes the exported methods of t and *t, including promoted ones.
func (w *writer) writeMethods(name string, t types.Type) {
	valueMethods := types.NewMethodSet(t)
	for selection := range types.NewMethodSet(types.NewPointer(t)).Methods() {
		method := selection.Obj()
		if !method.Exported() {
			continue
		}
		receiver := name
		if valueMethods.Lookup(nil, method.Name()) == nil {
			receiver = "*" + name
		}
		if method.Pkg() != nil && !isOwn(method.Pkg()) {
			// The methods of another project's type depend on its version, so record only their origin.
			w.writef("type %s, methods promoted from package %s", name, method.Pkg().Path())
			continue
		}
		w.writef("method (%s) %s%s", receiver, method.Name(), w.signature(selection.Type().(*types.Signature)))
	}
}
