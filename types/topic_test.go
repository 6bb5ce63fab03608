package types_test

import (
	"context"
	"errors"
	"iter"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

// take collects values and errors from messages until it has n in total or the sequence ends.
func take[T any](messages iter.Seq2[T, error], n int) (list []T, errs []error) {
	for v, err := range messages {
		if err != nil {
			errs = append(errs, err)
		} else {
			list = append(list, v)
		}
		if len(list)+len(errs) == n {
			break
		}
	}
	return list, errs
}

func publish[T any](t *testing.T, topic types.Topic[T], heard int64, vs ...T) {
	t.Helper()
	for _, v := range vs {
		n, err := topic.Publish(t.Context(), v)
		require.NoError(t, err)
		require.Equal(t, heard, n)
	}
}

func TestTopic(t *testing.T) {
	s := newStore(t)
	orders := types.NewTopic[job](s, "orders")
	publish(t, orders, 0, job{Name: "nobody hears it"})
	one, two := orders.Subscribe(t.Context()), orders.Subscribe(t.Context())
	n, err := orders.Subscribers(t.Context())
	require.NoError(t, err)
	require.EqualValues(t, 2, n)
	publish(t, types.NewTopic[job](s.Select(3), "orders"), 2, job{ID: 2, Name: "tea"}, job{ID: 4, Name: "cups"})
	for _, messages := range []iter.Seq2[job, error]{one, two} {
		list, errs := take(messages, 2)
		require.Empty(t, errs)
		require.Equal(t, []job{{ID: 2, Name: "tea"}, {ID: 4, Name: "cups"}}, list)
	}
	publish(t, orders, 0, job{Name: "the loops are over"})
	again, errs := take(one, 1)
	require.Empty(t, again)
	require.Empty(t, errs)
	require.Equal(t, "orders", orders.Name())
}

func TestTopics(t *testing.T) {
	s := newStore(t)
	all := types.NewTopics[int](s, "sensor:[ab]").Subscribe(t.Context())
	publish(t, types.NewTopic[int](s, "sensor:a"), 1, 1)
	publish(t, types.NewTopic[int](s, "sensor:c"), 0, 2)
	publish(t, types.NewTopic[int](s, "sensor:b"), 1, 3)
	list, errs := take(all, 2)
	require.Empty(t, errs)
	require.Equal(t, []types.Published[int]{{"sensor:a", 1}, {"sensor:b", 3}}, list)
}

// TestTopicInTransactions checks that a message is sent once on commit, even if the transaction restarts, and never
// on rollback.
func TestTopicInTransactions(t *testing.T) {
	s, ctx := newStore(t), t.Context()
	news := types.NewTopic[string](s, "news")
	heard := news.Subscribe(ctx)
	fails := errors.New("fails")
	require.ErrorIs(t, s.Update(ctx, func(ctx context.Context, tx *store.Tx) error {
		n, err := news.In(tx).Publish(ctx, "never")
		assert.NoError(t, err)
		assert.EqualValues(t, 1, n)
		return fails
	}), fails)
	runs := 0
	require.NoError(t, s.Update(ctx, func(ctx context.Context, tx *store.Tx) error {
		runs++
		if _, err := news.In(tx).Publish(ctx, "in"); err != nil {
			return err
		}
		publish(t, news, 1, "before") // outside the transaction
		if runs == 1 {
			return engine.ErrRestart // simulate a lock conflict
		}
		return nil
	}))
	require.Equal(t, 2, runs)
	publish(t, news, 1, "after")
	list, errs := take(heard, runs+2)
	require.Empty(t, errs)
	require.Equal(t, strings.Repeat("before ", runs)+"in after", strings.Join(list, " "))

	require.NoError(t, s.Update(ctx, func(ctx context.Context, tx *store.Tx) error {
		for _, messages := range []iter.Seq2[string, error]{news.In(tx).Subscribe(ctx), news.Subscribe(ctx)} {
			_, errs := take(messages, 1)
			assert.Len(t, errs, 1)
			assert.ErrorIs(t, errs[0], store.ErrInTx)
		}
		_, err := news.Publish(ctx, "x")
		assert.ErrorIs(t, err, store.ErrInTx)
		return nil
	}))
}

// TestSlowSubscriberGetsGapError checks that the error is yielded where messages were dropped, and that the
// subscription continues.
func TestSlowSubscriberGetsGapError(t *testing.T) {
	s := newStore(t)
	for name, big := range map[string]int{"many": 1, "long": 1 << 20} {
		topic := types.NewTopic[string](s, name)
		slow := topic.Subscribe(t.Context())
		maxLen := min(1<<16, 32<<20/big)
		publish(t, topic, 1, strings.Repeat("x", big))
		for range maxLen + 4 {
			publish(t, topic, 1, strings.Repeat("y", big))
		}
		read, missing := 0, int64(0)
		for v, err := range slow {
			var gap *store.GapError
			switch {
			case errors.As(err, &gap):
				require.ErrorIs(t, err, store.ErrGap)
				require.Equal(t, maxLen, read, "the buffered messages must be delivered before the GapError")
				missing = gap.Lost
			case read == 0:
				require.Equal(t, strings.Repeat("x", big), v)
				publish(t, topic, 1, strings.Repeat("z", big)) // the queue has space again
				read++
			default:
				require.NoError(t, err)
				read++
			}
			if missing > 0 && strings.HasPrefix(v, "z") {
				break
			}
		}
		require.EqualValues(t, 5, missing)
		require.Equal(t, maxLen+1, read, "expected one more message after the gap")
	}
}

// TestMessageOfAnotherType checks that an undecodable message yields an error and that the loop continues.
func TestMessageOfAnotherType(t *testing.T) {
	s := newStore(t)
	numbers := types.NewTopic[int](s, "n").Subscribe(t.Context())
	publish(t, types.NewTopic[string](s, "n"), 1, "1", "two", "3")
	list, errs := take(numbers, 3)
	require.Equal(t, []int{1, 3}, list)
	require.Len(t, errs, 1)
	require.ErrorIs(t, errs[0], types.ErrDecode)
	require.ErrorContains(t, errs[0], `topic "n": cannot decode the message as int`)
	_, err := types.NewTopic[purse](s, "n").Publish(t.Context(), purse{})
	require.ErrorIs(t, err, types.ErrEncode)
	require.ErrorContains(t, err, `topic "n": cannot encode`)
}

// TestSubscriptionEnds checks the final error when the context is canceled or the store is closed.
func TestSubscriptionEnds(t *testing.T) {
	s := newStore(t)
	topic := types.NewTopic[string](s, "t")
	ctx, cancel := context.WithCancel(t.Context())
	ended, closed := topic.Subscribe(ctx), topic.Subscribe(t.Context())
	var loops sync.WaitGroup
	loops.Go(func() {
		_, errs := take(ended, 9)
		assert.Equal(t, []error{context.Canceled}, errs)
	})
	cancel()
	loops.Wait()
	publish(t, topic, 1, "last")
	require.NoError(t, s.Close())
	list, errs := take(closed, 9)
	require.Equal(t, []string{"last"}, list)
	require.Equal(t, []error{store.ErrClosed}, errs)
	_, err := topic.Publish(t.Context(), "x")
	require.ErrorIs(t, err, store.ErrClosed)
	_, errs = take(topic.Subscribe(t.Context()), 1)
	require.Equal(t, []error{store.ErrClosed}, errs)
	_, errs = take(topic.Subscribe(ctx), 1)
	require.Equal(t, []error{context.Canceled}, errs)
}
