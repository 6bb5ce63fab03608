package lint

import (
	"fmt"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

var (
	// link matches where a link or a picture of a document leads to.
	link = regexp.MustCompile(`\]\(([^()\s]+)\)|(?:src|srcset|href)="([^"]+)"`)
	// heading matches a heading.
	heading = regexp.MustCompile(`(?m)^#+ +(.*)$`)
	// block and inline match code, in which there are no links, and in blocks no headings.
	block, inline = regexp.MustCompile("(?s)```.*?```"), regexp.MustCompile("`[^`\n]+`")
	// noAnchor matches what a heading's anchor leaves out.
	noAnchor = regexp.MustCompile(`[^\p{L}\p{N} _-]`)
)

// TestLinks follows the links of all documents to files and headings of the repository.
func TestLinks(t *testing.T) {
	all := map[string]string{}
	documents(t, func(name, text string) { all[name] = text })
	for name := range all {
		for _, finding := range deadLinks(name, all) {
			t.Error(finding)
		}
	}
	require.Equal(t, []string{"a.md: none.md", "a.md: #c", "a.md: b.md#a", "a.md: none.svg"}, deadLinks("a.md", map[string]string{
		"a.md": "# A, `b`!\n[x](none.md) [x](#a-b) [x](#c) [x](b.md#a) [x](b.md#b) `[x](none)` [x](https://none.example) <img src=\"none.svg\">\n",
		"b.md": "## B\n```sh\n# a\n```\n",
	}))
}

// deadLinks lists the links of a document that lead nowhere.
func deadLinks(name string, all map[string]string) (dead []string) {
	for _, m := range link.FindAllStringSubmatch(inline.ReplaceAllString(block.ReplaceAllString(all[name], ""), ""), -1) {
		to := m[1] + m[2]
		if strings.Contains(to, "://") {
			continue
		}
		file, anchor, _ := strings.Cut(to, "#")
		target := name
		if file != "" {
			target = path.Join(path.Dir(name), file)
		}
		text, isDocument := all[target]
		_, err := os.Stat(filepath.Join(root, target))
		if !isDocument && err != nil || anchor != "" && !anchors(text)[anchor] {
			dead = append(dead, fmt.Sprintf("%s: %s", name, to))
		}
	}
	return dead
}

// anchors are what links to the headings of a document end in.
func anchors(text string) map[string]bool {
	found := map[string]bool{}
	for _, h := range heading.FindAllStringSubmatch(block.ReplaceAllString(text, ""), -1) {
		found[strings.ReplaceAll(noAnchor.ReplaceAllString(strings.ToLower(h[1]), ""), " ", "-")] = true
	}
	return found
}
