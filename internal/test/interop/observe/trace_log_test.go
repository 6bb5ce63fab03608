package observe

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"go.opentelemetry.io/otel/trace"

	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types/queue"
)

func TestLogNamesTracesOfAttempts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		// A backup of a running job has a lease that no worker renews.
		first := localStore(t)
		request, _ := record(t, first)
		q := queue.New[int](first, "q", queue.Options{})
		_, err := q.Add(request, 1)
		require.NoError(t, err)
		var backup bytes.Buffer
		work(t.Context(), t, q, func(ctx context.Context, _ queue.Job[int]) error {
			_, err := first.Backup(ctx, &backup)
			return err
		})
		time.Sleep(time.Second)
		synctest.Wait()

		var log oracle.LogBuffer
		s := closing(t, store.New(store.Options{Logger: log.Logger()}))
		require.NoError(t, s.Restore(t.Context(), &backup))
		_, r := record(t, s)
		q = queue.New[int](s, "q", queue.Options{MaxAttempts: 2})
		work(t.Context(), t, q, func(context.Context, queue.Job[int]) error { return errors.New("no answer") })
		time.Sleep(time.Minute)

		require.Equal(t, []string{"process q: queue.ErrLeaseLost", "process q: *errors.errorString"}, r.tree())
		origin := trace.SpanContextFromContext(request).TraceID()
		for _, span := range r.Ended() {
			want := fmt.Sprintf(" trace_id=%s linked_trace_id=%s", span.SpanContext().TraceID(), origin)
			require.Equal(t, 1, log.Count(want), log.String())
		}
	})
}
