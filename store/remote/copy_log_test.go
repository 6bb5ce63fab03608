package remote_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/remote"
)

func TestCopyLogsMissingLibraries(t *testing.T) {
	load := func(addr, name string) {
		code := fmt.Sprintf("#!lua name=%s\nredis.register_function('%[1]s', function() end)", name)
		oracle.NodeAt(t, addr).Must("FUNCTION LOAD", code)
	}
	var log oracle.LogBuffer
	here := store.New(store.Options{Logger: log.Logger()})
	hereAddr := serveStore(t, here)
	farAddr := oracle.StartRedis(t)
	far := open(t, remote.Options{Logger: log.Logger()}, farAddr)
	load(hereAddr, "both")
	load(farAddr, "both")
	require.NoError(t, remote.Copy(t.Context(), far, here, remote.CopyOptions{}))

	load(hereAddr, "here")
	load(farAddr, "far")
	require.NoError(t, remote.Copy(t.Context(), far, here, remote.CopyOptions{}))
	require.NoError(t, remote.Copy(t.Context(), here, far, remote.CopyOptions{}))
	require.NoError(t, here.Close())
	require.NoError(t, far.Close())
	require.Equal(t, 2, log.Count("function libraries"))
	require.Contains(t, log.String(), "libraries=[here]")
	require.Contains(t, log.String(), "libraries=[far]")
}
