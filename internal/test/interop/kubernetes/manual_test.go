//go:build linux

package kubernetes

import (
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

const manualPath = "../../../../store/cluster/OPERATIONS.md"

// A workload is one of the manual's ways to run a cluster.
type workload struct {
	name     string
	kind     string
	manifest int // the index of its yaml block; block 0 has the Service and the PodDisruptionBudget
	rollback int // the index of the sh block that rolls it back
}

var (
	durable = workload{name: "durable", kind: "statefulset", manifest: 1, rollback: 1}
	memory  = workload{name: "memory", kind: "deployment", manifest: 2, rollback: 2}
	cache   = workload{name: "cache", kind: "deployment", manifest: 2, rollback: 0}
)

// manualBlock returns a code block of the manual's section on Kubernetes, by its index among those of its language.
func manualBlock(t *testing.T, language string, index int) string {
	page, err := os.ReadFile(manualPath)
	require.NoError(t, err)
	_, section, _ := strings.Cut(string(page), "\n## Kubernetes\n")
	section, _, _ = strings.Cut(section, "\n## ")
	blocks := strings.Split(section, "```"+language+"\n")[1:]
	require.Greater(t, len(blocks), index, "expected more %s blocks in %s", language, manualPath)
	block, _, _ := strings.Cut(blocks[index], "\n```")
	return block
}
