package exchange

import (
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/internal/test/testenv"
)

// TestScripts checks that real replicas match the source after each case of the command, EVAL and FCALL scripts. A
// replica is skipped if the case needs a newer version.
func TestScripts(t *testing.T) {
	testenv.Slow(t)
	replicas := startReplicas(t, testenv.Long(allTargets, mainTargets))
	for _, pattern := range []string{"../../command/testdata/*.script", "../../server/testdata/eval*.script", "../../server/testdata/function*.script"} {
		paths, err := filepath.Glob(pattern)
		require.NoError(t, err)
		require.NotEmpty(t, paths)
		for _, path := range paths {
			t.Run(filepath.Base(path), func(t *testing.T) {
				f, err := oracle.Parse(path)
				require.NoError(t, err)
				s := newSource(t, replicas)
				oracle.Run(t, f, s.addr, 2, func(t *testing.T) { s.compare(t) })
				t.Log("not compared:", s.skipped)
			})
		}
	}
}
