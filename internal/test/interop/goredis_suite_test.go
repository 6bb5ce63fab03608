package interop

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/testenv"
)

// goRedisSources returns the named files of go-redis, changed only to connect to a new Reside server.
func goRedisSources(t *testing.T, names ...string) map[string]string {
	testenv.SkipShort(t, "runs the go command, which builds in the usual way")
	dir, addr := moduleDir(t, "github.com/redis/go-redis/v9"), startReside(t, "")
	files := map[string]string{}
	for _, name := range names {
		source := readSource(t, dir, name+"_test.go")
		require.Contains(t, source, "localhost:6379")
		files[strings.TrimPrefix(name, "doctests/")+"_test.go"] = strings.ReplaceAll(source, "localhost:6379", addr)
	}
	return files
}

// TestDoctestsOfGoRedis runs the examples of Redis's documentation for the types that Reside supports.
func TestDoctestsOfGoRedis(t *testing.T) {
	var names []string
	for name := range strings.FieldsSeq(`bf_tutorial bitfield_tutorial bitmap_tutorial cmds_generic cmds_hash cmds_list
		cmds_servermgmt cmds_set cmds_sorted_set cmds_string geo_tutorial hash_tutorial hll_tutorial json_tutorial list_tutorial
		lpush_lrange pipe_trans_example set_get sets_example ss_tutorial stream_tutorial string_example`) {
		names = append(names, "doctests/"+name)
	}
	files := goRedisSources(t, names...)
	files["main_test.go"] = "package example_commands_test\n\nvar RedisVersion = 8.8\n"
	const core, json, bloom = 79, 18, 1
	require.Equal(t, core+json+bloom, strings.Count("\n"+runSuite(t, files), "\n--- PASS"))
}

// TestSpecsOfGoRedis runs go-redis's tests of the JSON and BF commands, in both protocols, except the one that
// needs a search index.
func TestSpecsOfGoRedis(t *testing.T) {
	files := goRedisSources(t, "json", "probabilistic")
	files["main_test.go"] = readSource(t, "testdata/goredis", "main_test.go")
	require.Contains(t, runSuite(t, files), "102 Passed")
}
