//go:build unix

package remote_test

import (
	"context"
	"iter"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

func TestTopicLeavesDeadPrimaryWithoutReplica(t *testing.T) {
	t.Parallel()
	d := deploy(t, "redis-7.0")
	d.config = []string{"cluster-require-full-coverage no"}
	d.cluster(0)
	ctx, cancel := context.WithTimeout(t.Context(), testenv.HangTimeout)
	defer cancel()
	topic := types.NewTopic[string](open(t, d.options, d.options.Addresses...), tag)
	next, stop := iter.Pull2(topic.Subscribe(ctx))
	defer stop()
	require.True(t, strings.HasSuffix(d.primary.Ask("PUBSUB NUMSUB", tag), ":1]"))
	d.primary.kill()
	_, err, _ := next()
	require.ErrorIs(t, err, store.ErrGap)
	require.EqualError(t, err, "reside: events or messages may have been lost: the connection was interrupted or all data was replaced")

	publisher := open(t, d.options, d.options.Addresses...) // Open needs only one live node
	other := types.NewTopic[string](publisher, tag)
	require.EqualValues(t, 1, must(other.Publish(ctx, "news")))
	require.EqualValues(t, 1, must(other.Subscribers(ctx)))
	v, err, _ := next()
	require.NoError(t, err)
	require.Equal(t, "news", v)
}
