package psync_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/replicate/psync"
	"github.com/residedb/reside/types"
)

func TestStartWaitsForFirstSyncAndOutlastsItsContext(t *testing.T) {
	p := redis(t)
	p.Must("SET n 1")
	s := newFollower(t)
	counter := func() int64 {
		n, _, _ := types.NewCounter(s, "n").Get(t.Context())
		return n
	}

	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	require.NoError(t, psync.Start(ctx, s, psync.Options{Address: p.Addr}))
	require.EqualValues(t, 1, counter())

	cancel()
	p.Must("SET n 2")
	require.Eventually(t, func() bool { return counter() == 2 }, testenv.HangTimeout, time.Millisecond)
}

func TestStartReturnsErrorsOfFollowAndCanBeRetried(t *testing.T) {
	p := inMemory(t)
	p.Must("CONFIG SET requirepass secret")
	s := newFollower(t)
	require.ErrorContains(t, psync.Start(t.Context(), s, psync.Options{}), "Options.Address")
	require.ErrorIs(t, psync.Start(t.Context(), s, psync.Options{Address: p.Addr, Password: "wrong"}), psync.ErrRefused)
	require.NoError(t, psync.Start(t.Context(), s, psync.Options{Address: p.Addr, Password: "secret"}))
}

func TestCanceledStartEndsLinkAndNamesLastFailure(t *testing.T) {
	p := inMemory(t)
	p.stop(t)
	s := newFollower(t)

	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	err := psync.Start(ctx, s, psync.Options{Address: p.Addr, Changed: func(st psync.Status) {
		if st.Err != nil {
			cancel()
		}
	}})
	require.ErrorIs(t, err, context.Canceled)
	require.ErrorContains(t, err, "the last attempt to sync failed")
	require.Equal(t, psync.Unlinked, psync.StatusOf(s).Phase)
}
