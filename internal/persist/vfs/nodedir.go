package vfs

import (
	"errors"
	"os"
	"slices"
)

// NodeManifest is the name of the file that marks the directory of a cluster node.
const NodeManifest = "NODE"

// RejectNodeDir returns an error if dir belongs to a cluster node. A single store would find such a directory empty.
func RejectNodeDir(dir string) error {
	entries, _ := os.ReadDir(dir) // unlike os.Stat, it is case-sensitive on all systems
	if slices.ContainsFunc(entries, func(e os.DirEntry) bool { return e.Name() == NodeManifest && !e.IsDir() }) {
		return errors.New("the directory belongs to a cluster node; use reside-cluster or package store/cluster")
	}
	return nil
}
