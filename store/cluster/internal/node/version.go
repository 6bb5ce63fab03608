package node

import (
	"cmp"
	"runtime/debug"
)

const (
	modulePath   = "github.com/residedb/reside/store/cluster"
	develVersion = "(devel)" // the go command's name for a build without a version
)

// ModuleVersion returns the version of this module in the running program.
func ModuleVersion() string {
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return develVersion
	}
	return versionIn(info)
}

func versionIn(info *debug.BuildInfo) string {
	// This is the main module only in reside-cluster. In an embedding program it is a dependency.
	for _, m := range append([]*debug.Module{&info.Main}, info.Deps...) {
		if m.Path == modulePath {
			built := cmp.Or(m.Replace, m)
			return cmp.Or(built.Version, develVersion)
		}
	}
	return develVersion
}
