package lint

import "go/ast"

// Maximum lengths in lines. The function limit does not apply to tests, whose tables may be long.
const (
	maxFile     = 500
	maxFunction = 100
)

var sizeRule = each(func(f *file) (findings []string) {
	if n := f.lines(); n > maxFile {
		findings = append(findings, f.at(1, "the file has %d lines, more than %d: split it by subject", n, maxFile))
	}
	for _, d := range f.ast.Decls {
		if fn, ok := d.(*ast.FuncDecl); ok && !f.isTest() && linesOf(f, fn) > maxFunction {
			findings = append(findings, f.at(fn.Pos(), "%s has %d lines, more than %d", fn.Name.Name, linesOf(f, fn), maxFunction))
		}
	}
	return findings
})

func linesOf(f *file, fn *ast.FuncDecl) int {
	return f.fset.Position(fn.End()).Line - f.fset.Position(fn.Pos()).Line + 1
}
