package bench

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// TestFiguresAreNotDuplicated checks that each generated table row appears exactly once in the documents, and that
// no document repeats a README headline figure outside a generated section.
func TestFiguresAreNotDuplicated(t *testing.T) {
	p, err := readStored(storedDir)
	require.NoError(t, err)
	all := documents(t)
	require.Contains(t, all, projectReadme)
	require.Empty(t, p.duplicates(all))

	row := tableRows(p.parts(ownPage)[ofMemory])[1]
	all["copy.md"] = row + "\nA collection takes " + collectionOf(p[ofGC], gcKeys).figure(reside) + ".\n"
	require.Len(t, p.duplicates(all), 2)
}

// documents reads every Markdown file of the repository.
func documents(t *testing.T) map[string]string {
	all := map[string]string{}
	require.NoError(t, filepath.WalkDir("../..", func(path string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.Name() == ".git":
			if d.IsDir() {
				return fs.SkipDir
			}
		case filepath.Ext(path) == ".md":
			text, err := os.ReadFile(path)
			all[filepath.ToSlash(path)] = string(text)
			return err
		}
		return nil
	}))
	return all
}

// duplicates returns the generated rows that do not appear exactly once in documents, and the headline figures that
// appear outside generated sections.
func (p page) duplicates(documents map[string]string) (found []string) {
	for _, of := range generatedDocuments() {
		for _, part := range p.parts(of) {
			for _, row := range tableRows(part) {
				n := 0
				for _, text := range documents {
					n += strings.Count(text, row)
				}
				if n != 1 {
					found = append(found, row)
				}
			}
		}
	}
	for name, text := range documents {
		byHand := generated.ReplaceAllString(text, "")
		for _, h := range p.headlines() {
			figure := h.figure(reside)
			if regexp.MustCompile(`(^|[^\d.,])` + regexp.QuoteMeta(figure) + `\b`).MatchString(byHand) {
				found = append(found, name+": "+figure)
			}
		}
	}
	return found
}

// generated matches the generated parts of a document.
var generated = regexp.MustCompile(`(?s)<!-- [a-z ]+, generated -->.*?<!-- end of [a-z ]+, generated -->`)

// tableRows returns the Markdown table rows in part that contain a digit.
func tableRows(part string) (rows []string) {
	for line := range strings.Lines(part) {
		if strings.HasPrefix(line, "| ") && strings.ContainsAny(line, "0123456789") {
			rows = append(rows, strings.TrimSuffix(line, "\n"))
		}
	}
	return rows
}
