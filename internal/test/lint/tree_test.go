package lint

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// TestTopLevel checks that the repository root has no Go package and only the expected entries.
func TestTopLevel(t *testing.T) {
	entries, err := os.ReadDir(root)
	require.NoError(t, err)
	for _, e := range entries {
		require.Empty(t, stray(e.Name(), e.IsDir()), "at the top level")
	}
	require.NotEmpty(t, stray("cmd", true))
	require.NotEmpty(t, stray("reside.go", false))
	require.NotEmpty(t, stray("store", false))
}

// stray returns name if it does not belong in the repository root, and "" otherwise. Dot files are always allowed.
func stray(name string, folder bool) string {
	folders := []string{"store", "persist", "replicate", "types", "examples", "internal"}
	files := []string{"go.mod", "go.sum", "go.work", "go.work.sum", "README.md", "LICENSE", "CHANGELOG.md", "CONTRIBUTING.md", "SECURITY.md"}
	if strings.HasPrefix(name, ".") || folder && slices.Contains(folders, name) || !folder && slices.Contains(files, name) {
		return ""
	}
	return name
}

func TestLicence(t *testing.T) {
	text := readFile(t, "LICENSE")
	require.True(t, strings.HasPrefix(text, "MIT License\n\nCopyright (c) 2026 The Reside Authors\n"))
	require.Contains(t, text, "Permission is hereby granted, free of charge")
	require.Contains(t, text, "THE SOFTWARE IS PROVIDED \"AS IS\"")
}

// foreign returns phrases that refer to the environment in which the project is developed, not to the project.
// Each is written with a bar inside, so that this file does not match.
func foreign() []string {
	list := []string{
		"/w|ork/", "/r|oot/",
		"i|ssue #", "i|ssues show", "his i|ssue", "ext i|ssue", "ater i|ssue", "arlier i|ssue",
		"his s|ession will", "ext s|ession", "nother s|ession", "arlier s|ession",
		"A|nthropic", "C|laude", "o-a|uthored-by", "o-A|uthored-By", "language m|odel", "s|ubagent", "s|ub-agent",
	}
	for i, word := range list {
		list[i] = strings.ReplaceAll(word, "|", "")
	}
	return list
}

// TestNoEnvironmentReferences checks that no file contains one of the phrases returned by foreign.
func TestNoEnvironmentReferences(t *testing.T) {
	walkTree(t, func(name string) {
		for _, finding := range foreignWords(name, readFile(t, name)) {
			t.Error(finding)
		}
	})
	require.Equal(t, []string{"x:2: this iss" + "ue"}, foreignWords("x", "first\nas in this iss"+"ue\n"))
	require.Empty(t, foreignWords("x", "session rows are about connections; an issue of style"))
}

func foreignWords(name, text string) (findings []string) {
	for _, word := range foreign() {
		if i := strings.Index(text, word); i >= 0 {
			start := strings.LastIndexAny(text[:i], " \n\t") + 1
			findings = append(findings, fmt.Sprintf("%s:%d: %s", name, strings.Count(text[:i], "\n")+1, text[start:i+len(word)]))
		}
	}
	return findings
}

// repoPath matches a repository path in a document.
var repoPath = regexp.MustCompile("(?:^|[ `])((?:\\./)?(?:internal|examples|store|types|persist|replicate)/[\\w./*-]+)")

// moduleTag matches the git tag of a nested module, which looks like a path.
var moduleTag = regexp.MustCompile(`/v\d+\.\d+\.\d+$`)

// TestDocumentPathsExist checks that the repository paths in documents exist, so that copied commands work.
func TestDocumentPathsExist(t *testing.T) {
	documents(t, func(name, text string) {
		for _, m := range repoPath.FindAllStringSubmatch(text, -1) {
			if moduleTag.MatchString(m[1]) {
				continue
			}
			found, err := filepath.Glob(filepath.Join(root, strings.TrimRight(m[1], "/.")))
			require.NoError(t, err)
			require.NotEmpty(t, found, "%s names %s", name, m[1])
		}
	})
	require.Regexp(t, repoPath, "go run ./examples/none")
}
