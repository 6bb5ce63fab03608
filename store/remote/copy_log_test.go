package remote_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/remote"
	"github.com/residedb/reside/types"
)

func TestCopyLogsBusySource(t *testing.T) {
	for rounds, warnings := range map[int]int{30: 0, 300: 1} {
		synctest.Test(t, func(t *testing.T) {
			var log oracle.LogBuffer
			src := store.New(store.Options{Logger: log.Logger()})
			write := func(int64) {
				if rounds > 0 {
					rounds--
					time.Sleep(time.Second)
					require.NoError(t, types.NewString[int](src, "k").Set(t.Context(), rounds))
				}
			}
			write(0)
			require.NoError(t, remote.Copy(t.Context(), local(t), src, remote.CopyOptions{Progress: write}))
			require.NoError(t, src.Close())
			require.Equal(t, warnings, log.Count("the source keeps changing"))
		})
	}
}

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
