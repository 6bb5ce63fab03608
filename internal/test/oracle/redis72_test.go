package oracle

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/testenv"
)

// deviationsFrom72 maps the name of a case to a pattern for its commands to which Reside replies differently from
// Redis 7.2.11. The table of deviations in store/resp/README.md describes them for users. Bugs of 7.2 that Redis
// has since fixed are not listed here: their cases are in the scripts whose names end in _8.12.
var deviationsFrom72 = map[string]string{
	// Reside reports version 7.2.6.
	"the version that clients see": `^(INFO|HELLO)`,

	// Reside follows 7.0.15, as its releases do.
	"digests":                     `^DEBUG DIGEST($|-VALUE .* z )`, // the text of a score
	"other commands know streams": `^DUMP`,                         // RDB version 10
	"a group that is said to have read more than there is": `^XINFO GROUPS`,

	// Reside follows 8.0, and accepts calls that 7.2 rejects.
	"arguments": `^CLIENT KILL MAXAGE`,
	"blocking commands do not wait, whatever they are": `'XREAD', 'BLOCK'`,

	// Redis would never finish these commands.
	"more picks than a reply can hold":          `RAND\w+ \w -`,                   // it fills its memory with the reply
	"WAITAOF waits for the client's last write": `^WAITAOF . . 20|^WAITAOF 1 0 0`, // it does not sync with appendfsync no
}

// TestScriptsOnRedis72 checks the replies that Reside must give against the version that it claims to be.
func TestScriptsOnRedis72(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	selected := func(name string) bool {
		return !versionedScripts.MatchString(name) || strings.HasSuffix(name, "_7.2.script")
	}
	omitted := map[string]int{}
	runScripts(t, other("redis-7.2"), selected, expectHelpOf72, func(c *Case) {
		if pattern, ok := deviationsFrom72[c.Name]; ok {
			deviates, before := regexp.MustCompile(pattern), len(c.Steps)
			c.Steps = slices.DeleteFunc(c.Steps, func(s Step) bool { return deviates.MatchString(s.Text) })
			omitted[c.Name] += before - len(c.Steps)
		}
	})
	for name := range deviationsFrom72 {
		require.Positive(t, omitted[name], "the deviation %q matches no command", name)
	}
}

// expectHelpOf72 changes the last line of each HELP reply from the wording of 7.0, which Reside has, to that of 7.2.
func expectHelpOf72(c *Case) {
	wording := strings.NewReplacer("Prints this help.", "Print this help.")
	for i, s := range c.Steps {
		c.Steps[i].Want2, c.Steps[i].Want3 = wording.Replace(s.Want2), wording.Replace(s.Want3)
	}
}
