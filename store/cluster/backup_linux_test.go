package cluster_test

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store/cluster"
	"github.com/residedb/reside/types"
)

func TestReadsAndBackupsOnFullVolumes(t *testing.T) {
	testenv.SkipShort(t, "waits for timeouts")
	if !inMountNamespace(t) {
		return
	}
	const size = 4 << 20
	c := startOnVolumes(t, size)
	writeKeys(t, c.Nodes[0].Store(), 100)
	for _, node := range c.Nodes {
		require.Eventually(t, func() bool { return hasLaterWrites(t, node) }, testenv.HangTimeout, time.Millisecond)
	}
	for _, o := range c.Options {
		require.ErrorIs(t, os.WriteFile(filepath.Join(o.Dir, "ballast"), make([]byte, size), 0o600), syscall.ENOSPC)
	}
	c.Await(func(s cluster.Status) bool { // a node notices the full disk only when it writes
		for _, key := range []string{"a", "b"} {
			ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
			_ = types.NewString[[]byte](c.Nodes[0].Store(), key).Set(ctx, make([]byte, 100<<10))
			cancel()
		}
		return strings.Count(strings.Join(s.Problems, ""), "is read-only") == 2
	})
	requireKeys(t, c.Nodes[0].Store(), 100)
	require.NoError(t, c.Nodes[0].Backup(t.Context(), io.Discard))
	require.Eventually(t, func() bool { // the first write after the failure has an unknown outcome
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		err := numberedKey(c.Nodes[0].Store(), 100).Set(ctx, 1)
		return errors.Is(err, cluster.ErrUnavailable) && strings.Contains(err.Error(), "is read-only")
	}, testenv.HangTimeout, time.Millisecond)

	c.Close()
	c.Open(0, 1, 2) // an election needs disks
	requireBackupStale(t, c.Nodes[0], 100, 0, 1)
}
