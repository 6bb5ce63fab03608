package observe

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"go.opentelemetry.io/otel/baggage"
	"go.opentelemetry.io/otel/propagation"
	"go.opentelemetry.io/otel/trace"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/metrics/oteltrace"
	"github.com/residedb/reside/types/queue"
)

func TestAttemptsAreLinkedToRequest(t *testing.T) {
	eachStore(t, func(t *testing.T, s *store.Store) {
		ctx, r := record(t, s)
		q := queue.New[string](s, "emails", queue.Options{Backoff: func(int) time.Duration { return 0 }})
		headers := map[string]string{"tenant": secret}
		direct, err := q.AddWith(ctx, secret, queue.JobOptions{Headers: headers, UniqueID: secret})
		require.NoError(t, err)
		require.Len(t, headers, 1, "AddWith must not modify the caller's map")
		var inTx string
		require.NoError(t, s.Update(ctx, func(ctx context.Context, tx *store.Tx) (err error) {
			inTx, err = q.In(tx).Add(ctx, secret)
			return err
		}))
		untraced, err := q.Add(t.Context(), secret)
		require.NoError(t, err)

		worker, _ := r.provider.Tracer("test").Start(t.Context(), "worker")
		work(worker, t, q, func(ctx context.Context, j queue.Job[string]) error {
			if j.Attempt == 1 || (j.Headers()["tenant"] == secret) != (j.ID == direct) {
				return errors.New(secret)
			}
			_, err := s.Exists(ctx, secret)
			return err
		})
		eventually(t, func() bool { return len(r.named("process emails")) == 6 })

		want := map[any]trace.SpanID{
			direct: trace.SpanContextFromContext(ctx).SpanID(),
			inTx:   r.named("reside.Update")[0].SpanContext().SpanID(),
		}
		for _, span := range r.named("process emails") {
			a := attributes(span)
			require.Equal(t, trace.SpanKindConsumer, span.SpanKind())
			require.False(t, span.Parent().IsValid())
			require.Subset(t, a, attrs{"messaging.destination.name": "emails", "messaging.operation.type": "process"})
			require.Equal(t, a["reside.job.attempt"] == int64(1), a["error.type"] != nil)
			if id := a["messaging.message.id"]; id == untraced {
				require.Empty(t, span.Links())
			} else {
				require.Equal(t, want[id], span.Links()[0].SpanContext.SpanID())
			}
		}
		for _, line := range r.tree() {
			if strings.HasSuffix(line, "EXISTS") {
				require.Equal(t, "process emails > EXISTS", line)
			}
		}
	})
}

func TestOutcomesOfAttempts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := localStore(t)
		ctx, r := record(t, s)
		q := queue.New[string](s, "q", queue.Options{MaxAttempts: 1, Timeout: time.Second, OnError: func(error) {}})
		for _, v := range []string{"panic", "hang", "snooze"} {
			_, err := q.Add(ctx, v)
			require.NoError(t, err)
		}
		release := make(chan struct{})
		work(t.Context(), t, q, func(_ context.Context, j queue.Job[string]) error {
			switch j.Value {
			case "panic":
				panic(secret)
			case "hang":
				<-release
			}
			return queue.Snooze(time.Hour)
		})
		time.Sleep(time.Minute)
		want := []string{"process q: panic", "process q: queue.ErrTimeout", "process q"}
		require.Equal(t, want, r.tree(), "the span of a handler that has not returned must also end")
		close(release)
		synctest.Wait()
		require.Equal(t, want, r.tree())
	})
}

func TestIdleWorkersHaveNoSpans(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := remoteStore(t)
		ctx, r := record(t, s)
		q := queue.New[int](s, "q", queue.Options{MaxDeadAge: time.Hour})
		work(ctx, t, q, func(context.Context, queue.Job[int]) error { return nil })
		go func() { _ = q.Repeat(ctx, queue.Schedule{Name: "tick", Every: time.Minute}, 1) }()
		time.Sleep(150 * time.Second)
		require.Equal(t, []string{"process q", "process q"}, r.tree())
	})
}

func TestBaggageReachesHandlerAndCannotFailAdd(t *testing.T) {
	s := localStore(t)
	oteltrace.Instrument(s, oteltrace.Options{Propagator: propagation.Baggage{}})
	q, got := queue.New[int](s, "q", queue.Options{}), make(chan string, 2)
	work(t.Context(), t, q, func(ctx context.Context, _ queue.Job[int]) error {
		got <- baggage.FromContext(ctx).Member("tenant").Value()
		return nil
	})
	b, err := baggage.Parse("tenant=" + strings.Repeat("a", 1000))
	require.NoError(t, err)
	for size, want := range map[int]int{1: 1000, 16000: 0} {
		o := queue.JobOptions{Headers: map[string]string{"own": strings.Repeat("x", size)}}
		_, err = q.AddWith(baggage.ContextWithBaggage(t.Context(), b), 1, o)
		require.NoError(t, err)
		require.Len(t, <-got, want)
	}
}
