package oracle

import (
	"flag"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"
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

// unsupportedScripts matches the scripts that the installed redis-server cannot pass: those for newer versions and
// for Reside's extensions.
var unsupportedScripts = regexp.MustCompile(`_(\d+\.\d+|own)\.script$`)

func TestScriptsOnRedis(t *testing.T) {
	paths, err := filepath.Glob("../../*/testdata/*.script")
	require.NoError(t, err)
	require.NotEmpty(t, paths)
	for _, path := range paths {
		if unsupportedScripts.MatchString(path) {
			continue
		}
		f, err := Parse(path)
		require.NoError(t, err)
		for proto := 2; proto <= 3; proto++ {
			t.Run(filepath.Base(path)+"/RESP"+string(rune('0'+proto)), func(t *testing.T) { Run(t, f, StartRedis(t), proto, nil) })
		}
	}
}

// newerScripts matches the scripts for versions after 7.0 that Redis 8.0 passes. It omits those where 8.0 differs
// from 7.2.
var newerScripts = regexp.MustCompile(`(acl|generic|list|set|sorted_set|transactions|connection|stream|eval|pubsub|cluster)_7\.2|hash_(7\.4|8\.0)|stream_8\.0`)

func TestNewerScriptsOnRedis8(t *testing.T) {
	addr := StartOther(t, "redis-8.0")
	paths, err := filepath.Glob("../../*/testdata/*.script")
	require.NoError(t, err)
	run := 0
	for _, path := range paths {
		if !newerScripts.MatchString(filepath.Base(path)) {
			continue
		}
		run++
		f, err := Parse(path)
		require.NoError(t, err)
		for proto := 2; proto <= 3; proto++ {
			t.Run(filepath.Base(path)+"/RESP"+string(rune('0'+proto)), func(t *testing.T) { Run(t, f, addr, proto, nil) })
		}
	}
	require.Equal(t, 14, run)
}

// TestValkeyScripts runs the scripts for Valkey's commands and options on Valkey.
func TestValkeyScripts(t *testing.T) {
	addr := StartOther(t, "valkey-9.1")
	paths, err := filepath.Glob("../../*/testdata/*_valkey_*.script")
	require.NoError(t, err)
	require.NotEmpty(t, paths)
	for _, path := range paths {
		f, err := Parse(path)
		require.NoError(t, err)
		for proto := 2; proto <= 3; proto++ {
			t.Run(filepath.Base(path)+"/RESP"+string(rune('0'+proto)), func(t *testing.T) {
				Run(t, f, addr, proto, nil)
			})
		}
	}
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
