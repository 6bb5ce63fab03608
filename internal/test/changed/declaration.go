package main

import (
	"go/ast"
	"go/parser"
	"go/token"
	"regexp"
	"slices"
)

// A declaration is a top-level function, a method, or a group of constants, variables or types.
//
// Identifiers are matched by name alone, which may select too many tests but needs no type checking. The names of
// methods and of selected fields begin with a period, so that they do not match variables.
type declaration struct {
	names []string
	uses  []string
	text  string // without the doc comment
}

var testName = regexp.MustCompile(`^(Test|Fuzz|Example)($|\P{Ll})`)

// changedTests returns the sorted names of the tests in current that are not in old, or that depend on a declaration
// that is not.
func changedTests(old, current []declaration) []string {
	existed := map[string]bool{}
	for _, d := range old {
		existed[d.text] = true
	}
	var pending []string
	users := map[string][]string{}
	for _, d := range current {
		if !existed[d.text] {
			pending = append(pending, d.names...)
		}
		for _, used := range d.uses {
			users[used] = append(users[used], d.names...)
		}
	}

	changed := map[string]bool{}
	for len(pending) > 0 {
		name := pending[0]
		pending = pending[1:]
		if name != "_" && !changed[name] {
			changed[name] = true
			pending = append(pending, users[name]...)
		}
	}

	setupChanged := changed["TestMain"] || changed["init"]
	var tests []string
	for _, d := range current {
		for _, name := range d.names {
			if name == "TestMain" || !testName.MatchString(name) {
				continue
			}
			if setupChanged || changed[name] {
				tests = append(tests, name)
			}
		}
	}
	slices.Sort(tests)
	return slices.Compact(tests)
}

// parseFiles returns the declarations in the named files.
func parseFiles(names []string, read func(name string) ([]byte, error)) ([]declaration, error) {
	var all []declaration
	for _, name := range names {
		source, err := read(name)
		if err != nil {
			return nil, err
		}
		file, err := parser.ParseFile(token.NewFileSet(), name, source, parser.SkipObjectResolution)
		if err != nil {
			return nil, err
		}
		for _, d := range file.Decls {
			text := source[d.Pos()-file.FileStart : d.End()-file.FileStart]
			all = append(all, declaration{names: declaredNames(d), uses: usedNames(d), text: string(text)})
		}
	}
	return all, nil
}

func declaredNames(d ast.Decl) (names []string) {
	switch d := d.(type) {
	case *ast.FuncDecl:
		if d.Recv == nil {
			return []string{d.Name.Name}
		}
		names = []string{"." + d.Name.Name}
		// The code under test may call the method through an interface, so it counts as part of its type.
		if d.Name.IsExported() {
			names = append(names, usedNames(d.Recv.List[0].Type)[0])
		}
	case *ast.GenDecl:
		for _, spec := range d.Specs {
			switch spec := spec.(type) {
			case *ast.TypeSpec:
				names = append(names, spec.Name.Name)
			case *ast.ValueSpec:
				for _, name := range spec.Names {
					names = append(names, name.Name)
				}
			}
		}
	}
	return names
}

func usedNames(root ast.Node) (names []string) {
	for n := range ast.Preorder(root) {
		switch n := n.(type) {
		case *ast.Ident:
			names = append(names, n.Name)
		case *ast.SelectorExpr:
			names = append(names, "."+n.Sel.Name)
		}
	}
	return names
}
