package oracle

import (
	"flag"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/testenv"
)

var (
	record   = flag.String("record", "", "script whose replies are recorded from a real redis-server")
	recordOn = flag.String("record.on", "", "server to record from instead of Redis 7.0, such as valkey-9.1")
)

func TestRecord(t *testing.T) {
	if *record == "" {
		t.Skip("nothing to record: -record names no script")
	}
	if *recordOn != "" {
		require.NoError(t, Record(*record, StartOther(t, *recordOn)))
		return
	}
	require.NoError(t, Record(*record, StartRedis(t)))
}

// runScripts runs the scripts whose file names satisfy selected, in both protocols, each on a server from start.
// It omits the cases whose names begin with "deviation:", and passes the others to each function in edits first.
func runScripts(t *testing.T, start func(t *testing.T) string, selected func(name string) bool, edits ...func(*Case)) {
	paths, err := filepath.Glob("../../*/testdata/*.script")
	require.NoError(t, err)
	paths = slices.DeleteFunc(paths, func(path string) bool { return !selected(filepath.Base(path)) })
	require.NotEmpty(t, paths)
	for _, path := range paths {
		f, err := Parse(path)
		require.NoError(t, err)
		f.Cases = slices.DeleteFunc(f.Cases, func(c Case) bool { return strings.HasPrefix(c.Name, "deviation:") })
		for _, edit := range edits {
			for i := range f.Cases {
				edit(&f.Cases[i])
			}
		}
		for proto := 2; proto <= 3; proto++ {
			t.Run(fmt.Sprint(filepath.Base(path), "/RESP", proto), func(t *testing.T) { Run(t, f, start(t), proto, nil) })
		}
	}
}

func other(name string) func(t *testing.T) string {
	return func(t *testing.T) string { return StartOther(t, name) }
}

// versionedScripts matches the scripts for versions after 7.0 and for Reside's extensions.
var versionedScripts = regexp.MustCompile(`_(\d+\.\d+|own)\.script$`)

func TestScriptsOnRedis(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	runScripts(t, func(t *testing.T) string { return StartRedis(t) }, func(name string) bool {
		return !versionedScripts.MatchString(name)
	})
}

// newerScripts matches the scripts for versions after 7.0 that Redis 8.0 passes. It omits those where 8.0 differs
// from 7.2.
var newerScripts = regexp.MustCompile(`(acl|generic|list|set|sorted_set|transactions|connection|stream|eval|pubsub|cluster)_7\.2|hash_(7\.4|8\.0)|stream_8\.0`)

func TestNewerScriptsOnRedis8(t *testing.T) {
	testenv.Slow(t)
	runScripts(t, other("redis-8.0"), newerScripts.MatchString)
}

func TestNewestScriptsOnRedis8(t *testing.T) {
	testenv.Slow(t)
	servers := map[string]string{"redis-8.6": `_8\.[246]\.`, "redis-8.8": `_8\.[2468]\.`, "redis-8.12": `_8\.12\.`}
	for name, scripts := range servers {
		t.Run(name, func(t *testing.T) { runScripts(t, other(name), regexp.MustCompile(scripts).MatchString) })
	}
}

// TestValkeyScripts runs the scripts for Valkey's commands and options on Valkey.
func TestValkeyScripts(t *testing.T) {
	testenv.Slow(t)
	runScripts(t, other("valkey-9.1"), regexp.MustCompile(`_valkey_`).MatchString)
}

func TestStepMatches(t *testing.T) {
	ab := Value{Kind: '*', Elems: []Value{{Kind: '$', Text: "a"}, {Kind: '$', Text: "b"}}}
	ba := Value{Kind: '*', Elems: []Value{{Kind: '$', Text: "b"}, {Kind: '$', Text: "a"}}}
	require.True(t, (&Step{}).matches(ab, `["a" "b"]`))
	require.False(t, (&Step{}).matches(ba, `["a" "b"]`))
	require.True(t, (&Step{Unordered: true}).matches(ba, `["a" "b"]`))
	require.True(t, (&Step{Regex: true}).matches(ab, `/\["a" .*\]/`))
	require.False(t, (&Step{Regex: true}).matches(ab, `/"a"/`))
}
