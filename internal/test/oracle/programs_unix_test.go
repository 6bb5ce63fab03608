//go:build unix

package oracle

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

// verdict records whether a test would be skipped or would fail.
type verdict struct {
	testing.TB
	outcome string
}

func (v *verdict) Skipf(string, ...any)  { v.outcome = "skip" }
func (v *verdict) Fatalf(string, ...any) { v.outcome = "fail" }

func TestLookPathChecksVersion(t *testing.T) {
	for _, c := range []struct{ installed, ci, want string }{
		{"7.0.15", "true", ""},
		{"8.0.2", "", "skip"},
		{"8.0.2", "true", "fail"},
		{"", "", "skip"},
		{"", "true", "fail"},
	} {
		dir := t.TempDir()
		if c.installed != "" {
			script := "#!/bin/sh\necho Redis server v=" + c.installed + " malloc=jemalloc-7.0.15\n"
			require.NoError(t, os.WriteFile(filepath.Join(dir, "redis-server"), []byte(script), 0o755))
		}
		t.Setenv("PATH", dir)
		t.Setenv("CI", c.ci)
		v := verdict{TB: t}
		LookPath(&v, "redis-server")
		require.Equal(t, c.want, v.outcome, "%+v", c)
	}
}
