package durable

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/persist"
)

// reserveFor reserves a key of e for writing, as an Update does, for the duration d.
func reserveFor(t *testing.T, e *engine.Engine, d time.Duration) {
	lease, _ := e.Lease(context.Background())
	require.NoError(t, lease.Begin([]engine.Key{engine.StringKey("held")}, false))
	time.AfterFunc(d, func() {
		_, _ = lease.Rollback()
		lease.End()
	})
}

func TestSetLogHonorsContext(t *testing.T) {
	for _, on := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			o := new(backends).options()
			o.LogOff = on
			o.Config.Rules = []Rule{{After: 24 * time.Hour, Changes: 1}}
			e := openManaged(t, o)
			reserveFor(t, e.Engine, time.Minute)
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			require.ErrorIs(t, e.k.SetLog(ctx, on), context.DeadlineExceeded)
			require.NoError(t, e.put(t.Context(), "k"), "a timeout is not a disk error")

			time.Sleep(time.Hour)
			require.Equal(t, !on, e.k.LogOn())
			require.Equal(t, !on, e.Logging())
			e.close(t)
		})
	}
}

func TestSetLogGivesUpDuringSnapshot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := new(backends)
		o := p.options()
		o.Snapshots = stalledSnapshotter{&p.snaps}
		o.LogOff = true
		e := openManaged(t, o)
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
		defer cancel()
		time.AfterFunc(time.Second, func() { reserveFor(t, e.Engine, time.Minute) })

		start := time.Now()
		require.ErrorIs(t, e.k.SetLog(ctx, true), context.DeadlineExceeded)
		require.Equal(t, 2*time.Second, time.Since(start))
		time.Sleep(time.Hour)
		require.False(t, e.Logging())
		e.close(t)
	})
}

// stalledSnapshotter is a backend whose Create blocks until its context is done.
type stalledSnapshotter struct{ persist.Snapshotter }

func (stalledSnapshotter) Create(ctx context.Context, _ persist.Snapshot) (persist.SnapshotWriter, error) {
	<-ctx.Done()
	return nil, ctx.Err()
}
