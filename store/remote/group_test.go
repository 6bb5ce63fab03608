package remote_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/internal/test/storetest"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/redistest"
	"github.com/residedb/reside/store/remote"
	"github.com/residedb/reside/types"
)

// TestWaitingConsumer checks that a waiting consumer causes no writes, and notices a Release or a Rewind that another
// client makes.
func TestWaitingConsumer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fake := redistest.New(t, redistest.Options{})
		s, ctx := open(t, remote.Options{Dial: fake.Dial}, "fake:6379"), t.Context()
		here := types.NewStream[int](fake.Store(), "s")
		must(here.Add(ctx, 7))
		must(here.Group("g").Create(ctx, types.EntryID{}))
		held := must(firstOf(here.Group("g").Messages(ctx, "ada")))
		tries := make(chan int64, 10)
		go func() {
			for m, err := range types.NewStream[int](s, "s").Group("g").Retry(time.Hour, 0).Messages(ctx, "bob") {
				if err == nil {
					tries <- m.Tries
				}
			}
		}()
		synctest.Wait()
		before := must(fake.Store().Digest(ctx))
		time.Sleep(time.Minute)
		require.Equal(t, before, must(fake.Store().Digest(ctx)))
		require.Empty(t, tries)

		require.True(t, must(held.Release(ctx)))
		time.Sleep(3 * time.Second)
		require.Len(t, tries, 1)
		require.NoError(t, here.Group("g").Rewind(ctx, types.EntryID{}))
		time.Sleep(3 * time.Second)
		require.Len(t, tries, 2)
		require.Equal(t, []int64{2, 1}, []int64{<-tries, <-tries})
	})
}

// TestReleaseInTransaction compares a local transaction with remote ones on a downloaded and on a large stream.
func TestReleaseInTransaction(t *testing.T) {
	inUpdate := func(s *store.Store, f func(context.Context, types.Group[int])) {
		require.NoError(t, s.Update(t.Context(), func(ctx context.Context, tx *store.Tx) error {
			f(ctx, types.NewStream[int](tx, "s").Group("g"))
			return nil
		}))
	}
	story := func(ctx context.Context, s *store.Store, note func(...any)) {
		st := types.NewStream[int](s, "s")
		must(st.Group("g").Create(ctx, types.EntryID{}))
		for i := range 5 {
			note(st.AddAs(ctx, types.EntryID{Ms: uint64(i + 1)}, i))
		}
		for _, consumer := range []string{"eve", "max"} {
			inUpdate(s, func(ctx context.Context, g types.Group[int]) {
				m := must(firstOf(g.Messages(ctx, consumer)))
				note(m.Entry, m.Tries, must(m.Release(ctx)), must(m.Ack(ctx)))
			})
		}
		inUpdate(s, func(ctx context.Context, g types.Group[int]) {
			m := must(firstOf(g.Messages(ctx, "eve")))
			note(m.Entry, m.Tries, must(m.Ack(ctx)))
		})
		inUpdate(s, func(ctx context.Context, g types.Group[int]) { storetest.NoteReleases(ctx, g, note) })
		note(storetest.ValueOf(ctx, s, "s"))
	}
	want, addr := storetest.RunScenario(t, story, local(t)), oracle.StartRedis(t)
	require.Equal(t, want, storetest.RunScenario(t, story, open(t, remote.Options{}, addr)))
	large := open(t, remote.Options{}, addr)
	remote.TreatKeysAsLarge(large)
	require.Equal(t, want, storetest.RunScenario(t, story, large))
}

func TestNowIsTimeOfServer(t *testing.T) {
	clock := redistest.NewClock(time.Unix(1000, 5000))
	fake := redistest.New(t, redistest.Options{Store: store.Options{Clock: clock}})
	s := open(t, remote.Options{Dial: fake.Dial}, "fake:6379")
	require.Equal(t, clock.Now(), must(s.Now(t.Context())))
}
