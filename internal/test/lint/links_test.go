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
	// link matches the target of a link or image.
	link = regexp.MustCompile(`\]\(([^()\s]+)\)|(?:src|srcset|href)="([^"]+)"`)
	// heading matches a heading.
	heading = regexp.MustCompile(`(?m)^#+ +(.*)$`)
	// block and inline match code, which is ignored when looking for links. Code blocks are also ignored for
	// headings.
	block, inline = regexp.MustCompile("(?s)```.*?```"), regexp.MustCompile("`[^`\n]+`")
	// genericCall matches the start of a call such as f[T](x) in indented code, which resembles a link.
	genericCall = regexp.MustCompile(`\w\[[^\]\n]*\]\(`)
	// noAnchor matches the characters that are dropped from a heading to form its anchor.
	noAnchor = regexp.MustCompile(`[^\p{L}\p{N} _-]`)
)

// TestLinks checks that every relative link in the documents points to an existing file and heading.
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

// deadLinks returns the broken links in the named document. The map all holds the text of every document.
func deadLinks(name string, all map[string]string) (dead []string) {
	prose := all[name]
	for _, code := range []*regexp.Regexp{block, inline, genericCall} {
		prose = code.ReplaceAllString(prose, "")
	}
	for _, m := range link.FindAllStringSubmatch(prose, -1) {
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

// anchors returns the set of heading anchors in a Markdown text.
func anchors(text string) map[string]bool {
	found := map[string]bool{}
	for _, h := range heading.FindAllStringSubmatch(block.ReplaceAllString(text, ""), -1) {
		found[strings.ReplaceAll(noAnchor.ReplaceAllString(strings.ToLower(h[1]), ""), " ", "-")] = true
	}
	return found
}
