package app

import (
	"cmp"
	"fmt"
	"runtime"
	"runtime/debug"
)

type version struct {
	Version  string `json:"version"`
	Go       string `json:"go"`
	Platform string `json:"platform"`
}

// buildVersion returns the module version recorded by the go command, with the Go version and the platform.
func buildVersion() version {
	v := version{"(devel)", runtime.Version(), runtime.GOOS + "/" + runtime.GOARCH}
	if info, ok := debug.ReadBuildInfo(); ok {
		v.Version = cmp.Or(info.Main.Version, v.Version)
	}
	return v
}

// String returns the version information on one line.
func (v version) String() string { return fmt.Sprintf("reside %s %s %s", v.Version, v.Go, v.Platform) }
