package remote_test

import (
	"context"
	"errors"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/bridge"
	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/remote"
	"github.com/residedb/reside/types"
)

// beginClose calls Close in the background, and returns when the store refuses new calls.
func beginClose(t *testing.T, s *store.Store, calls *sync.WaitGroup) {
	calls.Go(func() { assert.NoError(t, s.Close()) })
	<-bridge.Target(s).Engine.Done()
	_, err := s.Len(t.Context())
	require.ErrorIs(t, err, store.ErrClosed)
}

func TestCloseDeliversPoppedElement(t *testing.T) {
	t.Parallel()
	for _, canceled := range []bool{false, true} {
		server, link, s := behindProxy(t, remote.Options{Timeout: 10 * time.Minute})
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		var calls sync.WaitGroup
		calls.Go(func() {
			job, err := types.NewList[string](s, "jobs").WaitPopFront(ctx)
			assert.NoError(t, err)
			assert.Equal(t, "job", job)
		})
		until(t, func() bool { return must(server.Blocked()) == 1 })
		link.Stall(true)
		server.Must("RPUSH jobs job")
		if canceled {
			cancel()
		}
		beginClose(t, s, &calls)
		link.Stall(false)
		calls.Wait()
	}
}

func TestCloseEndsBlockedCalls(t *testing.T) {
	t.Parallel()
	server := oracle.NodeAt(t, oracle.StartRedis(t))
	server.Must("XGROUP CREATE stream g 0 MKSTREAM")
	s, ctx := open(t, remote.Options{Timeout: time.Hour}, server.Addr), t.Context()
	stream, errs := types.NewStream[string](s, "stream"), make(chan error)
	go func() { _, err := types.NewList[string](s, "jobs").WaitPopFront(ctx); errs <- err }()
	go func() { _, err := firstOf(stream.Follow(ctx, types.LastID)); errs <- err }()
	go func() { _, err := firstOf(stream.Group("g").Messages(ctx, "worker")); errs <- err }()
	until(t, func() bool { return must(server.Blocked()) == 3 })
	require.NoError(t, s.Close())
	for range 3 {
		err := <-errs
		require.ErrorIs(t, err, store.ErrClosed)
		require.NotErrorIs(t, err, remote.ErrUnknown)
	}
}

func TestCloseAwaitsSentWrites(t *testing.T) {
	t.Parallel()
	server := oracle.NodeAt(t, oracle.StartRedis(t))
	incr := func(ctx context.Context, db store.DB) error {
		_, err := types.NewCounter(db, "n").Incr(ctx)
		return err
	}
	for name, write := range map[string]func(*store.Store) error{
		"call": func(s *store.Store) error { return incr(t.Context(), s) },
		"commit": func(s *store.Store) error {
			return s.Update(t.Context(), func(ctx context.Context, tx *store.Tx) error {
				defer server.Must("CLIENT PAUSE 600000 WRITE")
				return incr(ctx, tx)
			})
		},
	} {
		s := open(t, remote.Options{Timeout: 10 * time.Minute}, server.Addr)
		if name == "call" {
			server.Must("CLIENT PAUSE 600000 WRITE")
		}
		var calls sync.WaitGroup
		calls.Go(func() { assert.NoError(t, write(s), name) })
		clients := oracle.NodeAt(t, server.Addr)
		until(t, func() bool { return must(clients.Blocked()) == 1 })
		beginClose(t, s, &calls)
		clients.Must("CLIENT UNPAUSE")
		calls.Wait()
	}
}

func TestCloseGivesUpAfterTimeout(t *testing.T) {
	t.Parallel()
	server, link, s := behindProxy(t, remote.Options{Timeout: testenv.RealTimeout})
	errs := make(chan error)
	go func() { _, err := types.NewList[string](s, "jobs").WaitPopFront(t.Context()); errs <- err }()
	until(t, func() bool { return must(server.Blocked()) == 1 })
	link.Stall(true)
	require.NoError(t, s.Close())
	err := <-errs
	require.True(t, errors.Is(err, store.ErrClosed) || errors.Is(err, remote.ErrUnknown), err)
	require.Zero(t, s.Stats().Remote.Connections)
}

func TestCloseInsideTransaction(t *testing.T) {
	t.Parallel()
	server := oracle.NodeAt(t, oracle.StartRedis(t))
	s := open(t, remote.Options{Timeout: time.Hour}, server.Addr)
	defer must(s.Watch(t.Context(), "other")).Close()
	require.ErrorIs(t, s.Update(t.Context(), func(ctx context.Context, tx *store.Tx) error {
		must(types.NewCounter(tx, "n").Incr(ctx))
		return s.Close()
	}), store.ErrClosed)
	require.Equal(t, "0", server.Must("EXISTS n"))
}
