package node

import (
	"runtime/debug"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestVersionIsThatOfThisModule(t *testing.T) {
	own := debug.Module{Path: modulePath, Version: "v1.0.0"}
	require.Equal(t, "v1.0.0", versionIn(&debug.BuildInfo{Main: own}))

	service := &debug.BuildInfo{Main: debug.Module{Path: "shop", Version: "v9.0.0"}, Deps: []*debug.Module{&own}}
	require.Equal(t, "v1.0.0", versionIn(service))
	own.Replace = &debug.Module{Path: "../cluster"}
	require.Equal(t, "(devel)", versionIn(service))
}
