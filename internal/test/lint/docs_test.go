package lint

import (
	"go/ast"
	"go/token"
	"regexp"
	"slices"
	"strings"
)

// docsRule requires a package comment, and a comment on every exported name or its declaration group.
func docsRule(all []*file) (findings []string) {
	described, first := map[string]bool{}, map[string]*file{}
	for _, f := range all {
		if f.isTest() {
			continue
		}
		if first[f.dir()] == nil {
			first[f.dir()] = f
		}
		described[f.dir()] = described[f.dir()] || f.ast.Doc != nil
		for _, d := range f.ast.Decls {
			findings = append(findings, undocumented(f, d)...)
		}
	}
	for dir, f := range first {
		if !described[dir] {
			findings = append(findings, f.at(1, "package %s has no comment", f.ast.Name))
		}
	}
	return findings
}

// undocumented returns a finding for each name that d exports without a comment.
func undocumented(f *file, d ast.Decl) (findings []string) {
	switch x := d.(type) {
	case *ast.FuncDecl:
		if name := exportedName(x); name != "" && x.Doc == nil {
			findings = append(findings, f.at(x.Pos(), "%s is exported without a comment", name))
		}
	case *ast.GenDecl:
		for _, s := range x.Specs {
			for _, id := range undocumentedNames(x, s) {
				findings = append(findings, f.at(id.Pos(), "%s is exported without a comment", id.Name))
			}
		}
	}
	return findings
}

// exportedName returns "Func" or "Type.Method" for fn, or "" if fn or its receiver type is unexported.
func exportedName(fn *ast.FuncDecl) string {
	name := fn.Name.Name
	if fn.Recv != nil {
		of := receiver(fn.Recv.List[0].Type)
		if !ast.IsExported(of) {
			return ""
		}
		name = of + "." + name
	}
	if !fn.Name.IsExported() {
		return ""
	}
	return name
}

// receiver returns the type name T of a receiver T, *T, T[K] or *T[K, V].
func receiver(e ast.Expr) string {
	switch x := e.(type) {
	case *ast.Ident:
		return x.Name
	case *ast.StarExpr:
		return receiver(x.X)
	case *ast.IndexExpr:
		return receiver(x.X)
	case *ast.IndexListExpr:
		return receiver(x.X)
	}
	return ""
}

// undocumentedNames returns the exported names in s if neither s nor its declaration g has a comment that covers
// them.
func undocumentedNames(g *ast.GenDecl, s ast.Spec) (bare []*ast.Ident) {
	var names []*ast.Ident
	var said bool
	switch x := s.(type) {
	case *ast.TypeSpec:
		names, said = []*ast.Ident{x.Name}, x.Doc != nil || x.Comment != nil
	case *ast.ValueSpec:
		names, said = x.Names, x.Doc != nil || x.Comment != nil || g.Tok != token.IMPORT && g.Doc != nil
	}
	said = said || !g.Lparen.IsValid() && g.Doc != nil
	for _, id := range names {
		if id.IsExported() && !said {
			bare = append(bare, id)
		}
	}
	return bare
}

// public reports whether dir is a package that users may import.
func public(dir string) bool {
	first, _, _ := strings.Cut(dir, "/")
	return slices.Contains([]string{"store", "types", "persist", "replicate"}, first) && !strings.Contains(dir, "/internal/")
}

// memberDocsRule requires go doc to describe every name in a public package. Each grouped constant or variable,
// struct field and interface method must have its own comment, or be mentioned in the comment of its group, its
// type or another field.
var memberDocsRule = each(func(f *file) (findings []string) {
	if f.isTest() || !public(f.dir()) {
		return nil
	}
	for _, d := range f.ast.Decls {
		g, ok := d.(*ast.GenDecl)
		if !ok {
			continue
		}
		for _, s := range g.Specs {
			switch x := s.(type) {
			case *ast.ValueSpec:
				findings = append(findings, undescribedNames(f, "", x.Names, g.Doc.Text(), x.Doc.Text()+x.Comment.Text())...)
			case *ast.TypeSpec:
				if x.Name.IsExported() {
					findings = append(findings, undescribedMembers(f, x, g.Doc.Text()+x.Doc.Text())...)
				}
			}
		}
	}
	return findings
})

// undescribedMembers returns a finding for each field or interface method of t that no comment describes. The
// argument said is the type's comment.
func undescribedMembers(f *file, t *ast.TypeSpec, said string) (findings []string) {
	var parts *ast.FieldList
	switch x := t.Type.(type) {
	case *ast.StructType:
		parts = x.Fields
	case *ast.InterfaceType:
		parts = x.Methods
	default:
		return nil
	}
	for _, p := range parts.List {
		said += p.Doc.Text() + p.Comment.Text()
	}
	for _, p := range parts.List {
		findings = append(findings, undescribedNames(f, t.Name.Name+".", p.Names, said, p.Doc.Text()+p.Comment.Text())...)
	}
	return findings
}

// undescribedNames returns a finding for each exported name that has no comment of its own and is not mentioned in
// the comments others.
func undescribedNames(f *file, of string, names []*ast.Ident, others, own string) (findings []string) {
	for _, id := range names {
		if id.IsExported() && own == "" && !hasWord(others, id.Name) {
			findings = append(findings, f.at(id.Pos(), "%s%s is exported, but no comment describes it", of, id.Name))
		}
	}
	return findings
}

func hasWord(text, word string) bool {
	return regexp.MustCompile(`\b` + regexp.QuoteMeta(word) + `\b`).MatchString(text)
}

// headerRule forbids license headers in Go files. The license is in LICENSE.
var headerRule = each(func(f *file) (findings []string) {
	for _, g := range f.ast.Comments {
		text := strings.ToLower(g.Text())
		if g.Pos() < f.ast.Package && (strings.Contains(text, "copyright") || strings.Contains(text, "spdx") || strings.Contains(text, "licensed under")) {
			findings = append(findings, f.at(g.Pos(), "remove the license header: the license is in LICENSE"))
		}
	}
	return findings
})
