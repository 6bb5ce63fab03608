package interop

import (
	"net"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/testenv"
)

// nodeProgram returns a command that runs Node.js with the packages that .ci/node installs. It skips the test if
// they are missing.
func nodeProgram(t *testing.T, args ...string) *exec.Cmd {
	node, err := exec.LookPath("node")
	if err != nil {
		t.Skip("node is not installed")
	}
	packages := testenv.ToolPath("bullmq/node_modules")
	if _, err := os.Stat(packages); err != nil {
		require.Empty(t, os.Getenv("CI"), "%v: .ci/node installs it", err)
		t.Skip(".ci/node has not been run")
	}
	c := exec.CommandContext(t.Context(), node, args...)
	c.Env = append(os.Environ(), "NODE_PATH="+packages)
	return c
}

// TestBullMQ runs a Node.js test suite that uses BullMQ queues.
func TestBullMQ(t *testing.T) {
	testenv.Slow(t)
	eachServer(t, "", func(t *testing.T, addr string) {
		if strings.HasSuffix(t.Name(), "/Redis") && testenv.Long(false, true) {
			t.Skip("needs RESIDE_LONG=1: the run on Redis checks only the suite itself")
		}
		_, port, err := net.SplitHostPort(addr)
		require.NoError(t, err)
		c := nodeProgram(t, "queues.test.js")
		c.Dir = "testdata/bullmq"
		c.Env = append(c.Env, "PORT="+port)
		out, err := c.CombinedOutput()
		require.NoError(t, err, "%s", out)
		t.Logf("%s", out)
	})
}
