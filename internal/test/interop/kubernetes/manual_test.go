//go:build linux

package kubernetes

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

const (
	manualPath  = "../../../../store/cluster/OPERATIONS.md"
	manifestDir = "../../../../examples/cluster/kubernetes"
)

// A workload is one of the manual's ways to run a cluster.
type workload struct {
	name     string
	kind     string // also the name of its manifest
	rollback int    // the index of the sh block that rolls it back
}

var (
	durable = workload{name: "durable", kind: "statefulset", rollback: 1}
	memory  = workload{name: "memory", kind: "deployment", rollback: 2}
	cache   = workload{name: "cache", kind: "deployment", rollback: 0}
)

// readManifest returns the manifest with the given name.
func readManifest(t *testing.T, name string) string {
	text, err := os.ReadFile(filepath.Join(manifestDir, name+".yaml"))
	require.NoError(t, err)
	return strings.TrimSuffix(string(text), "\n")
}

// manualCommands returns a block of commands from the manual's section on Kubernetes, by its index.
func manualCommands(t *testing.T, index int) string {
	page, err := os.ReadFile(manualPath)
	require.NoError(t, err)
	_, section, _ := strings.Cut(string(page), "\n## Kubernetes\n")
	section, _, _ = strings.Cut(section, "\n## ")
	blocks := strings.Split(section, "```sh\n")[1:]
	require.Greater(t, len(blocks), index, "expected more blocks of commands in %s", manualPath)
	block, _, _ := strings.Cut(blocks[index], "\n```")
	return block
}
