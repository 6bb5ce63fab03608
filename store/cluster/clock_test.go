package cluster_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/cluster"
	"github.com/residedb/reside/store/cluster/internal/testcluster"
	"github.com/residedb/reside/store/redistest"
	"github.com/residedb/reside/types"
	"github.com/residedb/reside/types/limiter"
	"github.com/residedb/reside/types/lock"
	"github.com/residedb/reside/types/queue"
)

func TestHandlesFollowClock(t *testing.T) {
	t.Parallel()
	clock := redistest.NewClock(time.Time{})
	node := testcluster.Start(t, 1, func(o *cluster.Options) { o.Clock = clock }).Nodes[0]
	for name, s := range map[string]*store.Store{"Store": node.Store(), "Local": node.Local()} {
		c := clockedStore{s, clock}
		t.Run(name+"/lock", c.lock)
		t.Run(name+"/cache", c.cache)
		t.Run(name+"/limiter", c.limiter)
		t.Run(name+"/queue", c.queue)
	}
}

// A clockedStore is a store of a node with a frozen clock.
type clockedStore struct {
	store *store.Store
	clock *redistest.Clock
}

func (c clockedStore) lock(t *testing.T) {
	l := lock.New(c.store, t.Name(), lock.Options{})
	lease := succeeded(l.Wait(t.Context()))
	c.clock.Advance(time.Minute)
	_, ok, err := l.Try(t.Context())
	require.False(t, succeeded(ok, err), "the lease must have been renewed")
	require.NoError(t, lease.Release(t.Context()))
}

func (c clockedStore) cache(t *testing.T) {
	cache := succeeded(types.NewCache(c.store, types.CacheOptions[int, int]{}))
	require.NoError(t, cache.Set(t.Context(), 1, 1, time.Hour))
	c.clock.Advance(2 * time.Hour)
	_, ok, err := cache.Get(t.Context(), 1)
	require.False(t, succeeded(ok, err), "the entry must have expired")
}

func (c clockedStore) limiter(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), testenv.HangTimeout)
	defer cancel()
	l := succeeded(limiter.New(c.store, t.Name(), limiter.Limit{Rate: 1, Per: 1000 * time.Hour}))
	require.NoError(t, l.Wait(ctx, "user"))
	done := make(chan error, 1)
	go func() { done <- l.Wait(ctx, "user") }()
	require.Eventually(t, func() bool {
		c.clock.Advance(20 * time.Hour)
		return len(done) > 0
	}, testenv.HangTimeout, time.Millisecond)
	require.NoError(t, <-done)
}

func (c clockedStore) queue(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	q, done := queue.New[int](c.store, t.Name(), queue.Options{}), make(chan error, 1)
	id := succeeded(q.AddAfter(ctx, 1, time.Hour))
	require.Contains(t, id, fmt.Sprintf("%x", c.clock.Now().UnixMilli()),
		"the job ID must contain the time of the cluster's clock")
	go func() { done <- q.Run(ctx, 1, func(context.Context, queue.Job[int]) error { cancel(); return nil }) }()
	require.Eventually(t, func() bool {
		c.clock.Advance(time.Minute)
		return len(done) > 0
	}, testenv.HangTimeout, time.Millisecond)
}
