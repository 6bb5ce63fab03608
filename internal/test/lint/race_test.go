package lint

import (
	"go/ast"
	"go/types"
	"strings"
)

// sequentialRule forbids starting a goroutine in a function that calls testenv.Sequential, because a landing does
// not run the race detector on that test.
var sequentialRule = each(func(f *file) (findings []string) {
	if !strings.Contains(f.text, "testenv.Sequential") {
		return nil
	}
	for _, d := range f.ast.Decls {
		var sequential, concurrent bool
		ast.Inspect(d, func(n ast.Node) bool {
			switch n := n.(type) {
			case *ast.GoStmt:
				concurrent = true
			case *ast.SelectorExpr:
				concurrent = concurrent || n.Sel.Name == "Go"
				sequential = sequential || types.ExprString(n) == "testenv.Sequential"
			}
			return true
		})
		if sequential && concurrent {
			findings = append(findings, f.at(d.Pos(), "a test that starts a goroutine must not call testenv.Sequential"))
		}
	}
	return findings
})
