package lint

import (
	"flag"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/store/redistest"
)

var update = flag.Bool("update", false, "regenerate the command lists and the tutorial's program")

// commandPage is the document that lists the newer commands.
const commandPage = "store/resp/README.md"

// TestCommandPage checks that the page lists the commands that Reside has and redis-server 7.0 lacks.
func TestCommandPage(t *testing.T) {
	here := commandGroups(t, redistest.New(t, redistest.Options{}).Addr())
	for name := range commandGroups(t, oracle.StartRedis(t)) {
		require.Contains(t, here, name, "the page says that every command of Redis is supported")
		delete(here, name)
	}
	text := readFile(t, commandPage)
	want := replaceSection(t, text, "commands", commandTable(here))
	if *update {
		require.NoError(t, os.WriteFile(filepath.Join(root, commandPage), []byte(want), 0o600))
		return
	}
	require.Equal(t, want, text, "run go test ./internal/test/lint -run TestCommandPage -update")
}

// commandGroups maps each top-level command of the server at addr to its group in COMMAND DOCS.
func commandGroups(t *testing.T, addr string) map[string]string {
	c, err := oracle.Dial(addr, 2)
	require.NoError(t, err)
	defer c.Close()
	docs, err := c.Do("COMMAND", "DOCS")
	require.NoError(t, err)
	groups := map[string]string{}
	for i := 0; i+1 < len(docs.Elems); i += 2 {
		facts := docs.Elems[i+1].Elems
		for j := 0; j+1 < len(facts); j += 2 {
			if facts[j].Text == "group" {
				groups[strings.ToUpper(docs.Elems[i].Text)] = facts[j+1].Text
			}
		}
	}
	require.Greater(t, len(groups), 100)
	return groups
}

// commandTable formats commands by group as a Markdown table.
func commandTable(groups map[string]string) string {
	rows := map[string][]string{}
	for _, name := range slices.Sorted(maps.Keys(groups)) {
		rows[groups[name]] = append(rows[groups[name]], name)
	}
	var b strings.Builder
	b.WriteString("| Group | Commands |\n|---|---|\n")
	for _, group := range slices.Sorted(maps.Keys(rows)) {
		b.WriteString("| " + group + " | " + strings.Join(rows[group], ", ") + " |\n")
	}
	return b.String()
}

// replaceSection returns text with the named generated section replaced by part.
func replaceSection(t *testing.T, text, name, part string) string {
	begin, end := "<!-- "+name+", generated -->\n", "<!-- end of "+name+", generated -->"
	before, rest, ok := strings.Cut(text, begin)
	require.True(t, ok, begin)
	_, after, ok := strings.Cut(rest, end)
	require.True(t, ok, end)
	return before + begin + part + end + after
}
