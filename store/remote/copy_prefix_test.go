package remote_test

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/remote"
	"github.com/residedb/reside/types"
	"github.com/residedb/reside/types/queue"
	"github.com/residedb/reside/types/table"
)

var toShop = map[string]string{"": "{shop}:"}

func countOrders(t *testing.T, s *store.Store, prefix string) int {
	orders := must(table.OpenWith[int](t.Context(), s, "orders", table.Options[string]{Prefix: prefix}))
	return int(must(orders.Len(t.Context())))
}

func TestCopyChangesPrefixes(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	for _, records := range []int{3, largeLength} {
		src := local(t)
		fillOrders(t, src, "other:", 2, "v")
		fillOrders(t, src, "", records, "v")
		must(queue.New[int](src, "mail", queue.Options{}).Add(ctx, 1))
		must(types.NewCounter(src, "plain").Incr(ctx))

		dst := open(t, remote.Options{}, oracle.StartRedis(t))
		fillOrders(t, dst, "{shop}:", 5, "an old value")
		fillOrders(t, dst, "", 1, "an old name")
		must(queue.New[int](dst, "gone", queue.Options{Prefix: "{shop}:"}).Add(ctx, 1))

		options := remote.CopyOptions{Replace: true, Prefixes: toShop, Cutover: func(context.Context) error {
			fillOrders(t, src, "", records+1, "v")
			// The deletion of a key that has the new name already must not delete the renamed table.
			must(types.NewCounter(src, "{shop}:"+ordersRecords).Incr(ctx))
			must(src.Delete(ctx, "{shop}:"+ordersRecords))
			return nil
		}}
		require.NoError(t, remote.Copy(ctx, dst, src, options))

		want := []string{"plain", "other:" + ordersRecords, "other:" + ordersOrder}
		for _, name := range append(must(src.Keys(ctx, "queue:*")), ordersRecords, ordersOrder) {
			want = append(want, "{shop}:"+name)
		}
		require.ElementsMatch(t, want, must(dst.Keys(ctx, "*")))
		require.Contains(t, want, "{shop}:queue:{mail}:ready")
		require.Equal(t, records+1, countOrders(t, dst, "{shop}:"))
	}
}

func TestCopySwapsPrefixes(t *testing.T) {
	src := local(t)
	dst := local(t)
	fillOrders(t, src, "a:", 1, "v")
	fillOrders(t, src, "b:", 2, "v")
	options := remote.CopyOptions{Replace: true, Prefixes: map[string]string{"a:": "b:", "b:": "a:"}}
	for range 2 {
		require.NoError(t, remote.Copy(t.Context(), dst, src, options))
		require.Equal(t, 2, countOrders(t, dst, "a:"))
		require.Equal(t, 1, countOrders(t, dst, "b:"))
	}
}

func TestCopyFailsOnCollision(t *testing.T) {
	ctx := t.Context()
	const message = `the keys "` + ordersRecords + `" and "{shop}:` + ordersRecords + `" collide`
	src := local(t)
	fillOrders(t, src, "", 1, "v")
	options := remote.CopyOptions{Replace: true, Prefixes: toShop, Cutover: func(context.Context) error {
		must(types.NewHash[int, int](src, "{shop}:"+ordersRecords).Set(ctx, 1, 1))
		return nil
	}}
	require.ErrorContains(t, remote.Copy(ctx, local(t), src, options), message)

	dst := local(t)
	must(types.NewCounter(dst, "old").Incr(ctx))
	require.ErrorContains(t, remote.Copy(ctx, dst, src, options), message)
	require.Equal(t, []string{"old"}, must(dst.Keys(ctx, "*")))
}
