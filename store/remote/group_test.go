package remote_test

import (
	"context"
	"fmt"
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

func TestConsumerLogsMessagesThatItGivesUp(t *testing.T) {
	const deleted, exhausted = "deleted before it was acknowledged", "reached its delivery limit"
	redis := oracle.StartRedis(t)
	for name, tt := range map[string]struct {
		consumer      string
		idle, tries   int
		release, trim bool
		want          string
	}{
		"trimmed backlog":      {consumer: "ada", trim: true, want: deleted},
		"trimmed and released": {consumer: "bob", release: true, trim: true, want: deleted},
		"trimmed and idle":     {consumer: "bob", idle: 1e7, trim: true, want: deleted},
		"trimmed in progress":  {consumer: "bob", trim: true},
		"last try failed":      {consumer: "bob", idle: 1e7, tries: 3, want: exhausted},
		"last try in progress": {consumer: "bob", tries: 3},
	} {
		for _, where := range []string{"local", "remote"} {
			t.Run(name+"/"+where, func(t *testing.T) {
				var log oracle.LogBuffer
				var s *store.Store
				ctx := t.Context()
				addr := redis
				if where == "local" {
					s = store.New(store.Options{Logger: log.Logger(), SlowTransaction: -1})
					addr = serveStore(t, s)
				} else {
					s = open(t, remote.Options{Logger: log.Logger()}, addr)
				}
				server := oracle.NodeAt(t, addr)
				server.Must("FLUSHALL")
				stream := types.NewStream[int](s, "secret")
				g := stream.Group("g").Retry(time.Hour, 3)
				must(g.Create(ctx, types.EntryID{}))
				must(stream.Add(ctx, 1))
				second := must(stream.Add(ctx, 2))
				held := must(firstOf(g.Messages(ctx, "ada")))
				server.Must(fmt.Sprintf("XCLAIM secret g ada 0 %v IDLE %d RETRYCOUNT %d", held.ID, tt.idle, tt.tries))
				if tt.release {
					require.True(t, must(held.Release(ctx)))
				}
				if tt.trim {
					server.Must("XTRIM secret MAXLEN 1")
				}

				require.Equal(t, second, must(firstOf(g.Messages(ctx, tt.consumer))).ID)
				require.Equal(t, tt.want != deleted, must(held.Ack(ctx)))
				require.NoError(t, s.Close())
				require.NotContains(t, log.String(), "secret")
				if tt.want == "" {
					require.NotContains(t, log.String(), "WARN")
					return
				}
				require.Equal(t, 1, log.Count("WARN"))
				require.Contains(t, log.String(), tt.want+`" group=g id=`+held.ID.String())
			})
		}
	}
}

func TestConsumerFailsWithoutXPending(t *testing.T) {
	addr := served(t)
	stream := types.NewStream[int](open(t, remote.Options{}, addr), "s")
	must(stream.Add(t.Context(), 1))
	must(stream.Add(t.Context(), 2))
	must(stream.Group("g").Create(t.Context(), types.EntryID{}))
	message := must(firstOf(stream.Group("g").Messages(t.Context(), "ada")))

	oracle.NodeAt(t, addr).Must("ACL SETUSER default -xpending")
	_, err := message.Ack(t.Context())
	require.Error(t, err, "Ack cannot check that the consumer still owns the message")
	_, err = firstOf(stream.Group("g").Messages(t.Context(), "bob"))
	require.ErrorContains(t, err, "xpending")
}
