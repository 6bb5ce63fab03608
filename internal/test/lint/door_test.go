package lint

import (
	"go/ast"
	"slices"
	"strings"
)

// runnerExceptions begin transactions themselves: the engine, what runs all others, and what
// replaces or follows a whole store.
func runnerExceptions() []string {
	return []string{"internal/engine", "internal/engine/runner", "internal/repl/changefeed", "internal/durable",
		"internal/repl/replinfo.go", // the last one is written when the engine is closed
		"store/import_aof.go",       // of an engine that nobody else has
		"store/redistest/dump.go",   // reads a fake as it is, whatever state it is in
	}
}

// runnerRule: whoever wants a transaction goes through package runner, which knows whether a
// call may start.
var runnerRule = each(func(f *file) (findings []string) {
	if f.isTest() || slices.ContainsFunc(runnerExceptions(), func(p string) bool { return strings.HasPrefix(f.path, p) }) {
		return nil
	}
	ast.Inspect(f.ast, func(n ast.Node) bool {
		call, ok := n.(*ast.CallExpr)
		if !ok {
			return true
		}
		s, ok := call.Fun.(*ast.SelectorExpr)
		if !ok {
			return true
		}
		switch name := s.Sel.Name; {
		case name == "Begin" && len(call.Args) == 3, slices.Contains([]string{"BeginKey", "BeginKeyCtx", "BeginCtx", "ReadKeyCtx", "Lease"}, name):
			findings = append(findings, f.at(n.Pos(), "direct call of %s: begin transactions through package runner", name))
		}
		return true
	})
	return findings
})
