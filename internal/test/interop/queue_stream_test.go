package interop

import (
	"testing"
	"time"

	"github.com/bsm/redislock"
	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"
)

// streamQueue exercises a queue in the style of taskq, without using its code: a stream with a consumer group, and
// a sorted set of delayed jobs. The holder of a lock appends the jobs that are due, and those of dead workers, to
// the stream.
func streamQueue(t *testing.T, c *redis.Client) {
	ctx := testContext(t)
	reserve := func(worker string) *redis.XStreamSliceCmd {
		return c.XReadGroup(ctx, &redis.XReadGroupArgs{Streams: []string{"jobs", ">"}, Group: "all", Consumer: worker, Count: 10, Block: time.Second})
	}
	job := func(body any) *redis.XAddArgs { return &redis.XAddArgs{Stream: "jobs", Values: []any{"body", body}} }
	require.ErrorContains(t, reserve("dead").Err(), "NOGROUP")
	requireReply(t, c.XGroupCreateMkStream(ctx, "jobs", "all", "0"), "OK")
	require.NoError(t, c.XAdd(ctx, job(everyByte())).Err())
	requireReply(t, c.ZAdd(ctx, "delayed", redis.Z{Member: "soon", Score: 10}, redis.Z{Member: "late", Score: 99}), 2)
	require.NoError(t, reserve("dead").Err())

	lock, err := redislock.Obtain(ctx, c, "scheduler", time.Hour, nil)
	require.NoError(t, err)
	requireElements(t, c.ZRangeArgs(ctx, redis.ZRangeArgs{Key: "delayed", ByScore: true, Start: "-inf", Stop: 10, Count: 100}), "soon")
	pending := c.XPendingExt(ctx, &redis.XPendingExtArgs{Stream: "jobs", Group: "all", Start: "-", End: "+", Count: 100}).Val()
	require.Len(t, pending, 1)
	lost := c.XRangeN(ctx, "jobs", pending[0].ID, pending[0].ID, 1).Val()
	require.Len(t, lost, 1)
	tx := c.TxPipeline()
	tx.ZRem(ctx, "delayed", "soon")
	tx.XAdd(ctx, job("soon"))
	tx.XAck(ctx, "jobs", "all", lost[0].ID)
	tx.XDel(ctx, "jobs", lost[0].ID)
	tx.XAdd(ctx, job(lost[0].Values["body"]))
	_, err = tx.Exec(ctx)
	require.NoError(t, err)
	requireReply(t, c.XGroupDelConsumer(ctx, "jobs", "all", "dead"), 0)
	require.NoError(t, lock.Release(ctx))

	got, err := reserve("alive").Result()
	require.NoError(t, err)
	var bodies []any
	for _, m := range got[0].Messages {
		bodies = append(bodies, m.Values["body"])
		requireReply(t, c.XAck(ctx, "jobs", "all", m.ID), 1)
		requireReply(t, c.XDel(ctx, "jobs", m.ID), 1)
	}
	require.Equal(t, []any{"soon", everyByte()}, bodies)
	requireReply(t, c.XLen(ctx, "jobs"), 0)
}
