package propagate_test

import (
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/oracle"
)

// TestScripts runs every script of commands, and those about EVAL and FCALL. After each case real
// servers that follow have the same content, unless there was something that they cannot have.
func TestScripts(t *testing.T) {
	replicas := startReplicas(t)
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
