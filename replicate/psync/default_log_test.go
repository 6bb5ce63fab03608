package psync_test

import (
	"context"
	"net"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/replicate/psync"
	"github.com/residedb/reside/store"
)

func TestDefaultLogHasBrokenLink(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := oracle.DefaultLog(t)
		s := store.New(store.Options{Follower: true})
		defer func() { require.NoError(t, s.Close()) }()
		followFor := func(d time.Duration) {
			ctx, cancel := context.WithTimeout(t.Context(), d)
			defer cancel()
			refuse := func(context.Context, string, string) (net.Conn, error) { return nil, syscall.ECONNREFUSED }
			require.Error(t, psync.Follow(ctx, s, psync.Options{Address: "primary:6379", Dial: refuse}))
		}
		followFor(8 * time.Second)
		followFor(8 * time.Second)
		require.Empty(t, log.String())
		followFor(time.Minute)
		require.Equal(t, 1, log.Count("reside: link to primary down"))
	})
}
