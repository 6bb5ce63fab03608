package interop

import (
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"
)

// entry returns a stream entry with the single field "f".
func entry(id, value string) redis.XMessage {
	return redis.XMessage{ID: id, Values: map[string]any{"f": value}}
}

// fill adds three entries to the stream "s".
func fill(t *testing.T, c *redis.Client) {
	requireReply(t, c.XAdd(t.Context(), &redis.XAddArgs{Stream: "s", ID: "1-1", Values: []string{"f", "a"}}), "1-1")
	requireReply(t, c.XAdd(t.Context(), &redis.XAddArgs{Stream: "s", ID: "1-2", Values: map[string]any{"f": "b"}}), "1-2")
	requireReply(t, c.XAdd(t.Context(), &redis.XAddArgs{Stream: "s", ID: "2-*", MaxLen: 9, Approx: true, Values: []string{"f", "c"}}), "2-0")
}

func goRedisStreams(t *testing.T, c *redis.Client) {
	ctx := testContext(t)
	fill(t, c)
	requireReply(t, c.XLen(ctx, "s"), 3)
	requireReply(t, c.XRange(ctx, "s", "-", "1"), []redis.XMessage{entry("1-1", "a"), entry("1-2", "b")})
	requireReply(t, c.XRevRangeN(ctx, "s", "+", "-", 1), []redis.XMessage{entry("2-0", "c")})
	requireReply(t, c.XRead(ctx, &redis.XReadArgs{Streams: []string{"s", "1-1"}, Count: 1}), []redis.XStream{{Stream: "s", Messages: []redis.XMessage{entry("1-2", "b")}}})
	requireNil(t, c.XRead(ctx, &redis.XReadArgs{Streams: []string{"s", "$"}, Block: time.Millisecond}))
	requireReply(t, c.XDel(ctx, "s", "1-1", "9-9"), 1)
	requireReply(t, c.XTrimMaxLen(ctx, "s", 1), 1)
	info, err := c.XInfoStream(ctx, "s").Result()
	require.NoError(t, err)
	require.Equal(t, "2-0", info.LastGeneratedID)
	require.Equal(t, entry("2-0", "c"), info.LastEntry)
}

func goRedisGroups(t *testing.T, c *redis.Client) {
	ctx := testContext(t)
	requireReply(t, c.XGroupCreateMkStream(ctx, "s", "g", "0"), "OK")
	fill(t, c)
	read := func(consumer, id string, count int64) *redis.XStreamSliceCmd {
		return c.XReadGroup(ctx, &redis.XReadGroupArgs{Group: "g", Consumer: consumer, Streams: []string{"s", id}, Count: count, Block: time.Millisecond})
	}
	requireReply(t, read("a", ">", 2), []redis.XStream{{Stream: "s", Messages: []redis.XMessage{entry("1-1", "a"), entry("1-2", "b")}}})
	requireReply(t, read("b", ">", 2), []redis.XStream{{Stream: "s", Messages: []redis.XMessage{entry("2-0", "c")}}})
	requireNil(t, read("b", ">", 2))
	requireReply(t, c.XPending(ctx, "s", "g"), &redis.XPending{Count: 3, Lower: "1-1", Higher: "2-0", Consumers: map[string]int64{"a": 2, "b": 1}})
	requireReply(t, c.XAck(ctx, "s", "g", "1-1"), 1)
	requireReply(t, c.XDel(ctx, "s", "1-2"), 1)
	requireReply(t, read("a", "0", 0), []redis.XStream{{Stream: "s", Messages: []redis.XMessage{{ID: "1-2"}}}})

	requireReply(t, c.XClaim(ctx, &redis.XClaimArgs{Stream: "s", Group: "g", Consumer: "a", Messages: []string{"2-0"}}), []redis.XMessage{entry("2-0", "c")})
	all, err := c.XPendingExt(ctx, &redis.XPendingExtArgs{Stream: "s", Group: "g", Start: "2", End: "+", Count: 9}).Result()
	require.NoError(t, err)
	require.Len(t, all, 1)
	require.Equal(t, "a", all[0].Consumer)
	require.EqualValues(t, 2, all[0].RetryCount)
	ids, next, err := c.XAutoClaimJustID(ctx, &redis.XAutoClaimArgs{Stream: "s", Group: "g", Consumer: "b", Start: "0"}).Result()
	require.NoError(t, err)
	require.Equal(t, "0-0", next)
	require.Equal(t, []string{"2-0"}, ids)

	groups, err := c.XInfoGroups(ctx, "s").Result()
	require.NoError(t, err)
	require.Len(t, groups, 1)
	require.Equal(t, "2-0", groups[0].LastDeliveredID)
	requireReply(t, c.XGroupDelConsumer(ctx, "s", "g", "b"), 1)
	requireReply(t, c.XGroupDestroy(ctx, "s", "g"), 1)
	require.ErrorContains(t, read("a", ">", 1).Err(), "NOGROUP")
}
