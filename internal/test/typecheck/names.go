package main

import (
	"go/types"
	"regexp"
	"strings"
)

// typeLine matches a feature of a type. Its groups are the package and the type's name.
var typeLine = regexp.MustCompile(`^pkg (\S+), type (\w+)`)

// publicNames chooses one exported name for each of Reside's defined types that has any. It prefers the name that the
// released features use, then the type's own name, and then its first alias. Features therefore do not change if a
// type is moved or renamed, as long as an alias remains.
func publicNames(objects []types.Object, released []string) map[*types.Named]types.Object {
	wasChosen := map[string]bool{}
	for _, line := range released {
		m := typeLine.FindStringSubmatch(line)
		if m != nil && !strings.Contains(line, " = ") {
			wasChosen[m[1]+"."+m[2]] = true
		}
	}

	names := map[*types.Named]types.Object{}
	ranks := map[*types.Named]int{}
	for _, obj := range objects {
		typeName, ok := obj.(*types.TypeName)
		if !ok {
			continue
		}
		named := definedType(typeName)
		if named == nil {
			continue
		}
		rank := 1
		switch {
		case wasChosen[shortPath(obj.Pkg())+"."+obj.Name()]:
			rank = 3
		case !typeName.IsAlias():
			rank = 2
		}
		if rank > ranks[named] {
			ranks[named] = rank
			names[named] = obj
		}
	}
	return names
}

// definedType returns the defined type of Reside with which obj is interchangeable, or nil if there is none.
func definedType(obj *types.TypeName) *types.Named {
	named, ok := types.Unalias(obj.Type()).(*types.Named)
	if !ok || !isOwn(named.Obj().Pkg()) {
		return nil
	}
	if !obj.IsAlias() {
		return named
	}

	// A generic alias must pass on its parameters unchanged.
	params := typeParamsOf(obj)
	if params.Len() != named.TypeArgs().Len() {
		return nil
	}
	for i := range params.Len() {
		if named.TypeArgs().At(i) != params.At(i) {
			return nil
		}
	}
	return named.Origin()
}

func typeParamsOf(obj *types.TypeName) *types.TypeParamList {
	if alias, ok := obj.Type().(*types.Alias); ok {
		return alias.TypeParams()
	}
	return obj.Type().(*types.Named).TypeParams()
}

// isOwn reports whether pkg is part of Reside. The package of a predeclared name is nil.
func isOwn(pkg *types.Package) bool {
	return pkg != nil && strings.HasPrefix(pkg.Path(), module+"/")
}

// shortPath returns the path of pkg without that of the root module.
func shortPath(pkg *types.Package) string {
	return strings.TrimPrefix(pkg.Path(), module+"/")
}
