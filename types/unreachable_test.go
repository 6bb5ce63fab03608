package types_test

import (
	"runtime"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/types"
)

func TestDroppedSubscriptionEnds(t *testing.T) {
	news := types.NewTopic[string](newStore(t), "news")
	awaitSubscribers := func(want int64) {
		require.Eventually(t, func() bool {
			runtime.GC()
			n, err := news.Subscribers(t.Context())
			return err == nil && n == want
		}, testenv.HangTimeout, time.Millisecond)
	}
	messages := news.Subscribe(t.Context())
	_, err := news.Publish(t.Context(), "first")
	require.NoError(t, err)

	// During the loop, nothing but the loop refers to its iterator.
	for message, err := range messages {
		require.NoError(t, err)
		if message == "second" {
			break
		}
		_ = news.Subscribe(t.Context())
		awaitSubscribers(1)
		_, err = news.Publish(t.Context(), "second")
		require.NoError(t, err)
	}
	awaitSubscribers(0)
}
