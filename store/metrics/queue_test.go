package metrics_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/metrics"
	"github.com/residedb/reside/store/metrics/internal/scrape"
	"github.com/residedb/reside/types/queue"
)

func TestQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx := t.Context()
		s, _ := newStore(t, store.Options{})
		backoff := func(int) time.Duration { return time.Hour }
		q := queue.New[string](s, "q", queue.Options{Timeout: time.Second, Backoff: backoff})
		add := func(values ...string) {
			for _, v := range values {
				_, err := q.Add(ctx, v)
				require.NoError(t, err)
			}
		}
		add("ok", "ok", "ok", "ok", "ok", "slow", "dead", "dead", "fail", "fail")
		go func() {
			_ = q.Run(ctx, 1, func(ctx context.Context, j queue.Job[string]) error {
				if j.Value == "slow" {
					<-ctx.Done()
				}
				failed := errors.New("failed")
				return map[string]error{"slow": failed, "fail": failed, "dead": queue.Permanent(failed)}[j.Value]
			})
		}()
		time.Sleep(time.Minute)
		require.NoError(t, q.Pause(ctx))
		add("ok", "ok", "ok", "ok")
		time.Sleep(7 * time.Second)
		require.Equal(t, values{
			"queue.up": 1, "queue.ready_jobs": 4, "queue.delayed_jobs": 3, "queue.running_jobs": 0,
			"queue.dead_letters": 2, "queue.oldest_age": 7, "queue.paused": 1, "queue.successes": 5,
			"queue.failures": 5, "queue.timeouts": 1, "queue.dead_lettered": 2, "queue.store_errors": 0,
		}, read(metrics.Queue("q", q)))
	})
	require.ErrorContains(t, metrics.Check(metrics.Queue("q", (*queue.Queue[int])(nil))), `the queue "q" is nil`)
}

// silentQueue is a queue whose store does not answer.
type silentQueue struct{}

func (silentQueue) Counts() queue.Counts { return queue.Counts{StoreErrors: 3} }

func (silentQueue) Stats(ctx context.Context) (queue.Stats, error) {
	<-ctx.Done()
	return queue.Stats{}, ctx.Err()
}

func TestScrapeEndsWithItsContext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		source := metrics.Queue("q", silentQueue{})
		got := read(source)
		require.Subset(t, got, values{"queue.up": 0, "queue.store_errors": 3})
		require.NotContains(t, got, "queue.ready_jobs")

		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		require.Empty(t, scrape.Read(ctx, []metrics.Source{source}))
		time.Sleep(time.Second) // the read's own timeout
	})
}
