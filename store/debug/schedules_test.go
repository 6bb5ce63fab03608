package debug

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
	"github.com/residedb/reside/types/queue"
)

// addForeignSchedule stores an hourly schedule as another process would.
func addForeignSchedule(t *testing.T, s *store.Store, key, name string) {
	must(types.NewHash[string, string](s, key).Set(t.Context(), "repeat:"+name, "1000 1h0m0s UTC "))
}

func TestSchedules(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStore(t, store.Options{})
		h := newHandler(t, s, Options{})
		q := queue.New[int](s, "q", queue.Options{})
		ctx, retire := context.WithCancel(t.Context())
		go func() { _ = q.Repeat(ctx, queue.Schedule{Name: "report", Every: time.Minute}, 1) }()
		synctest.Wait()
		require.Contains(t, plain(get(t, h, queueLink("q"))), "report every 1m0s – 2000-01-01 00:01:00")

		time.Sleep(61 * time.Second)
		page := plain(get(t, h, queueLink("q")))
		require.Contains(t, page, "report every 1m0s 2000-01-01 00:01:00 2000-01-01 00:02:00")
		require.Contains(t, page, "scheduled for Jan 1 00:01:00")

		retire()
		work(t, q, func(context.Context, queue.Job[int]) error { return nil })
		time.Sleep(time.Minute)
		require.NotContains(t, get(t, h, queueLink("q")), "overdue")
		time.Sleep(overdueAfter)
		page = plain(get(t, h, queueLink("q")))
		require.Contains(t, page, "report overdue")
		require.NotContains(t, page, "Warning")
	})
}

func TestFindsQueueWithOnlySchedules(t *testing.T) {
	s := newStore(t, store.Options{})
	for _, name := range numbered("secret", maxRows+3) {
		addForeignSchedule(t, s, "queue:{q}:state", name)
	}
	require.Regexp(t, "secret.* every 1h0m0s .* Further schedules: 3",
		plain(get(t, newHandler(t, s, showAll), queueLink("q"))))
	require.NotContains(t, get(t, newHandler(t, s, Options{}), queueLink("q")), "secret")
}

func TestQueuesWithOnlySchedulesDoNotDisplaceOthers(t *testing.T) {
	testenv.Sequential(t)
	s := newStore(t, store.Options{})
	h := newHandler(t, s, showAll)
	for _, name := range numbered("idle", 3*maxRows) {
		addForeignSchedule(t, s, "queue:{"+name+"}:state", "report")
	}
	get(t, h, "")
	addForeign(t, s.Select(1), "queue:{busy}:ready", "ab 0 0 1") // the last key of the scan
	require.Contains(t, plain(get(t, h, "?page=queues")), " busy 1 1")
}
