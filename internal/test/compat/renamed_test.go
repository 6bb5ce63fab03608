package compat

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/persist"
	"github.com/residedb/reside/replicate"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

func TestFormerNamesMatchTheErrorsOfCalls(t *testing.T) {
	ctx, s := t.Context(), store.New(store.Options{})
	defer func() { require.NoError(t, s.Close()) }()
	require.ErrorIs(t, s.Save(ctx), store.ErrNoPlace)
	_, err := store.OpenPlaces(ctx, store.Options{})
	require.ErrorIs(t, err, store.ErrOptions)
	require.Equal(t, store.KeptStatus{}, s.KeptStatus())
	require.Equal(t,
		[]error{store.ErrKeyExists, store.ErrKeyNotReplicated, store.ErrPartialReplica, store.ErrInvalidLocation, store.ErrBackupTooNew},
		[]error{store.ErrKeyTaken, store.ErrOutside, store.ErrPart, store.ErrPlace, store.ErrTooLate})
}

// brokenSnapshots is a backend that cannot create a snapshot.
type brokenSnapshots struct{ persist.MemorySnapshots }

func (*brokenSnapshots) Create(context.Context, persist.Snapshot) (persist.SnapshotWriter, error) {
	return nil, errors.New("broken")
}

func TestGoOnIgnoresSaveErrors(t *testing.T) {
	for _, c := range []struct {
		durability store.Durability
		want       error
	}{
		{store.Durability{}, store.ErrDisk},
		{store.Durability{IgnoreSaveErrors: true}, nil},
		{store.Durability{GoOn: true}, nil},
	} {
		synctest.Test(t, func(t *testing.T) {
			c.durability.NoLog = true
			c.durability.Snapshots = new(brokenSnapshots)
			s, err := store.OpenBackend(t.Context(), store.Options{Durability: c.durability})
			require.NoError(t, err)
			defer func() { require.Error(t, s.Close()) }()

			key := types.NewString[int](s, "k")
			require.NoError(t, key.Set(t.Context(), 1))
			time.Sleep(2 * time.Hour)
			require.ErrorIs(t, key.Set(t.Context(), 2), c.want)
		})
	}
}

// stuckFollower is a follower that never accepts a snapshot.
type stuckFollower struct{ replicate.Follower }

func (stuckFollower) State(context.Context) (replicate.State, error) { return replicate.State{}, nil }

func (stuckFollower) Create(ctx context.Context, _ persist.Snapshot) (persist.SnapshotWriter, error) {
	<-ctx.Done()
	return nil, ctx.Err()
}

func TestFormerReplicationOptionsKeepTheirEffect(t *testing.T) {
	for opts, want := range map[replicate.Options]time.Duration{
		{}:                      time.Minute,
		{Patience: time.Second}: time.Second,
		{Patience: time.Second, Timeout: 2 * time.Second}: 2 * time.Second,
		{Again: true}: time.Hour,
	} {
		synctest.Test(t, func(t *testing.T) {
			s := store.New(store.Options{})
			defer func() { require.NoError(t, s.Close()) }()
			ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
			defer cancel()

			start := time.Now()
			require.Error(t, s.Replicate(ctx, stuckFollower{}, opts))
			require.Equal(t, want, time.Since(start), "%+v", opts)
		})
	}
}
