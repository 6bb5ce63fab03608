package lint

import (
	"go/doc"
	"maps"
	"slices"
)

// examplesRule requires every public package, other than a command, to have an example with an output comment. The
// go command compiles an example without one, but does not run it.
func examplesRule(all []*file) (findings []string) {
	first, runs := map[string]*file{}, map[string]bool{}
	for _, f := range all {
		switch dir := f.dir(); {
		case !public(dir):
		case f.isTest():
			runs[dir] = runs[dir] || slices.ContainsFunc(doc.Examples(f.ast), hasOutput)
		case first[dir] == nil && f.ast.Name.Name != "main":
			first[dir] = f
		}
	}
	for _, dir := range slices.Sorted(maps.Keys(first)) {
		if f := first[dir]; !runs[dir] {
			findings = append(findings, f.at(f.ast.Package, "package %s has no Example with an Output comment", f.ast.Name))
		}
	}
	return findings
}

func hasOutput(e *doc.Example) bool { return e.Output != "" || e.EmptyOutput }

// brokenExamples returns the cases of TestRulesFind for examplesRule.
func brokenExamples() []brokenRule {
	const finding = "package x has no Example"
	with := func(name, code string) map[string]string {
		return map[string]string{"store/x/x.go": "package x\n", name: "package x_test\n" + code + "\n"}
	}
	const test, runs = "store/x/x_test.go", "func Example() {\n// Output: 1\n}"
	return []brokenRule{
		{"package without an example", examplesRule, with(test, "func TestX() {\n// Output: 1\n}"), finding},
		{"example without output", examplesRule, with(test, "func Example() {}"), finding},
		{"output that is not the last comment", examplesRule, with(test, "func Example() {\n// Output: 1\nf()\n// f\n}"), finding},
		{"example in another package", examplesRule, with("store/x_test.go", runs), finding},
		{"example with output", examplesRule, with(test, runs), ""},
		{"example with unordered output", examplesRule, with(test, "func ExampleF() {\n// Unordered output: 1\n}"), ""},
		{"command without an example", examplesRule, map[string]string{"store/cmd/x/x.go": "package main\n"}, ""},
		{"internal package without an example", examplesRule, map[string]string{"store/internal/x/x.go": "package x\n"}, ""},
	}
}
