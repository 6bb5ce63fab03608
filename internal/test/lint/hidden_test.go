package lint

import (
	"go/ast"
	"go/types"
	"strings"
)

// hiddenMembersRule requires go doc to show the fields and methods of every exported type of a public package. It
// shows none of a type that is declared in an internal package, and only the methods of an embedded unexported type.
//
// Some released fields have an internal type. The comment of such a field must list the members of its type.
func hiddenMembersRule(all []*file) (findings []string) {
	decls := declarations(all)
	for name, d := range decls {
		if !public(name.dir) || !ast.IsExported(name.name) || d.spec == nil {
			continue
		}
		report := func(at ast.Node, format string, args ...any) {
			findings = append(findings, d.file.at(at.Pos(), name.name+" "+format, args...))
		}

		source := resolve(d.file, d.spec.Type)
		if source == sharedByPublicPackages {
			continue
		}
		if source.hidden() && d.spec.Assign.IsValid() {
			report(d.spec, "is an alias of %s, whose members go doc hides: declare the type here", source.name)
		} else if members := decls.members(source, false); source.hidden() && len(members) > 0 {
			report(d.spec, "is defined as %s, so go doc hides %q: declare it here", source.name, members[0])
		}

		_, isInterface := d.spec.Type.(*ast.InterfaceType)
		for _, field := range fieldsOf(d.spec) {
			of := resolve(d.file, field.Type)
			if !of.hidden() {
				continue
			}
			if len(field.Names) == 0 {
				hidesMethods := isInterface || of.dir != name.dir
				if members := decls.members(of, hidesMethods); len(members) > 0 {
					report(field, "embeds %s, so go doc hides %q", of.name, members[0])
				}
				continue
			}
			if !field.Names[0].IsExported() {
				continue
			}
			comment := strings.Join(strings.Fields(field.Doc.Text()), " ")
			for _, member := range decls.members(of, true) {
				if !strings.Contains(comment, member) {
					report(field, "has the field %s of type %s, whose comment must list %q", field.Names[0], of.name, member)
				}
			}
		}
	}
	return findings
}

// sharedByPublicPackages is exported by store and types/cache, neither of which may import the other. The comments of its
// aliases list its field.
var sharedByPublicPackages = typeName{"internal/base/errs", "GapError"}

// A typeName identifies a type of the project by its package's directory and its name.
type typeName struct{ dir, name string }

// hidden reports whether go doc omits the type from the documentation of the public packages.
func (t typeName) hidden() bool {
	visible := public(t.dir) && ast.IsExported(t.name)
	return t.name != "" && !visible
}

// resolve returns the type of the project that e names in f, directly or as the element of a pointer or a slice. It
// returns the zero value for any other type.
func resolve(f *file, e ast.Expr) typeName {
	switch x := e.(type) {
	case *ast.Ident:
		if types.Universe.Lookup(x.Name) == nil {
			return typeName{f.dir(), x.Name}
		}
	case *ast.SelectorExpr:
		if dir, own := strings.CutPrefix(importNames(f)[x.X.(*ast.Ident).Name], module+"/"); own {
			return typeName{dir, x.Sel.Name}
		}
	case *ast.StarExpr:
		return resolve(f, x.X)
	case *ast.ArrayType:
		return resolve(f, x.Elt)
	case *ast.IndexExpr:
		return resolve(f, x.X)
	case *ast.IndexListExpr:
		return resolve(f, x.X)
	}
	return typeName{}
}

// A declaration is a type's specification with the names of its exported methods.
type declaration struct {
	file    *file
	spec    *ast.TypeSpec
	methods []string
}

// A typeIndex holds the package-level types of the project, except those of tests.
type typeIndex map[typeName]declaration

func declarations(all []*file) typeIndex {
	index := typeIndex{}
	for _, f := range all {
		if f.isTest() {
			continue
		}
		for _, decl := range f.ast.Decls {
			switch x := decl.(type) {
			case *ast.FuncDecl:
				if x.Recv != nil && x.Name.IsExported() {
					name := typeName{f.dir(), receiver(x.Recv.List[0].Type)}
					d := index[name]
					d.methods = append(d.methods, x.Name.Name)
					index[name] = d
				}
			case *ast.GenDecl:
				for _, s := range x.Specs {
					if spec, ok := s.(*ast.TypeSpec); ok {
						name := typeName{f.dir(), spec.Name.Name}
						index[name] = declaration{f, spec, index[name].methods}
					}
				}
			}
		}
	}
	return index
}

// members returns the exported members of the type's definition, including promoted ones, as "Field type" and
// "Method(". If withMethods is true, it also returns the methods that are declared on the type.
func (index typeIndex) members(name typeName, withMethods bool) (members []string) {
	d := index[name]
	if d.spec == nil {
		return nil
	}
	if withMethods {
		for _, method := range d.methods {
			members = append(members, method+"(")
		}
	}
	_, isInterface := d.spec.Type.(*ast.InterfaceType)
	for _, field := range fieldsOf(d.spec) {
		if embedded := resolve(d.file, field.Type); len(field.Names) == 0 && embedded != name {
			members = append(members, index.members(embedded, withMethods || embedded.dir != name.dir)...)
		}
		for _, id := range field.Names {
			if !id.IsExported() {
				continue
			}
			if isInterface {
				members = append(members, id.Name+"(")
			} else {
				members = append(members, id.Name+" "+types.ExprString(field.Type))
			}
		}
	}
	return members
}

// fieldsOf returns the fields of a struct type or the elements of an interface type.
func fieldsOf(spec *ast.TypeSpec) []*ast.Field {
	switch x := spec.Type.(type) {
	case *ast.StructType:
		return x.Fields.List
	case *ast.InterfaceType:
		return x.Methods.List
	}
	return nil
}
