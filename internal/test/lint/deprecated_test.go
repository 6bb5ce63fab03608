package lint

import "strings"

// deprecatedRule forbids deprecated names. A name is either needed, or deleted with an upgrade step.
var deprecatedRule = each(func(f *file) (findings []string) {
	for _, group := range f.ast.Comments {
		for _, comment := range group.List {
			if strings.HasPrefix(comment.Text, "// Deprecated:") {
				findings = append(findings, f.at(comment.Pos(), "delete the deprecated name, and add an upgrade step to CHANGELOG.md"))
			}
		}
	}
	return findings
})
