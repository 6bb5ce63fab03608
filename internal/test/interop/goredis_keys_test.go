package interop

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"
)

func goRedisKeys(t *testing.T, c *redis.Client) {
	ctx := testContext(t)
	requireNil(t, c.RandomKey(ctx))
	c.MSet(ctx, "a", "1", "b", "2")
	c.RPush(ctx, "l", "x")
	requireReply(t, c.Exists(ctx, "a", "a", "none"), 2)
	requireReply(t, c.Type(ctx, "l"), "list")
	requireReply(t, c.Type(ctx, "none"), "none")
	requireElements(t, c.Keys(ctx, "[ab]"), "a", "b")
	requireReply(t, c.DBSize(ctx), 3)
	requireReply(t, c.Touch(ctx, "a", "none"), 1)
	requireReply(t, c.Rename(ctx, "a", "c"), "OK")
	requireReply(t, c.RenameNX(ctx, "b", "c"), false)
	require.EqualError(t, c.Rename(ctx, "none", "c").Err(), "ERR no such key")
	requireReply(t, c.Copy(ctx, "c", "d", 0, false), 1)
	requireReply(t, c.Copy(ctx, "c", "d", 0, false), 0)
	requireReply(t, c.Copy(ctx, "b", "d", 0, true), 1)
	requireReply(t, c.Get(ctx, "d"), "2")
	requireReply(t, c.ObjectEncoding(ctx, "d"), "int")
	requireReply(t, c.ObjectRefCount(ctx, "l"), 1)
	requireReply(t, c.Del(ctx, "a", "b", "c"), 2)
	requireReply(t, c.Unlink(ctx, "d", "l"), 2)
	requireReply(t, c.Move(ctx, "none", 1), false)
}

func goRedisExpiration(t *testing.T, c *redis.Client) {
	ctx := testContext(t)
	c.Set(ctx, "k", "v", 0)
	requireReply(t, c.TTL(ctx, "none"), -2)
	requireReply(t, c.TTL(ctx, "k"), -1)
	requireReply(t, c.Expire(ctx, "k", time.Hour), true)
	requireReply(t, c.ExpireNX(ctx, "k", time.Hour), false)
	requireReply(t, c.ExpireGT(ctx, "k", time.Minute), false)
	requireReply(t, c.ExpireLT(ctx, "k", time.Minute), true)
	requireReply(t, c.Persist(ctx, "k"), true)
	requireReply(t, c.Persist(ctx, "k"), false)
	at := time.Now().Add(time.Hour).Truncate(time.Second)
	requireReply(t, c.ExpireAt(ctx, "k", at), true)
	requireReply(t, c.ExpireTime(ctx, "k"), time.Duration(at.Unix())*time.Second)
	requireReply(t, c.PExpireTime(ctx, "k"), time.Duration(at.UnixMilli())*time.Millisecond)
	requireReply(t, c.PExpire(ctx, "k", time.Millisecond), true)
	require.Eventually(t, func() bool { return c.Exists(ctx, "k").Val() == 0 }, testTimeout, time.Millisecond)
	c.Set(ctx, "k", "v", 0)
	requireReply(t, c.ExpireAt(ctx, "k", time.Unix(1, 0)), true)
	requireNil(t, c.Get(ctx, "k"))
}

func goRedisSort(t *testing.T, c *redis.Client) {
	ctx := testContext(t)
	c.RPush(ctx, "l", "3", "1", "2")
	c.MSet(ctx, "w_1", "30", "w_2", "20", "w_3", "10", "name_2", "two")
	requireReply(t, c.Sort(ctx, "l", &redis.Sort{}), []string{"1", "2", "3"})
	requireReply(t, c.SortRO(ctx, "l", &redis.Sort{Order: "DESC", Offset: 1, Count: 1}), []string{"2"})
	requireReply(t, c.SortInterfaces(ctx, "l", &redis.Sort{By: "w_*", Get: []string{"#", "name_*"}}), []any{"3", nil, "2", "two", "1", nil})
	requireReply(t, c.SortStore(ctx, "l", "sorted", &redis.Sort{Alpha: true}), 3)
	requireReply(t, c.LRange(ctx, "sorted", 0, -1), []string{"1", "2", "3"})
}

// goRedisScans runs each SCAN variant over more elements than fit in one reply.
func goRedisScans(t *testing.T, c *redis.Client) {
	ctx := testContext(t)
	const n = 1000
	pipe := c.Pipeline()
	var want []string
	for i := range n {
		m := fmt.Sprintf("m%d", i)
		want = append(want, m)
		pipe.Set(ctx, m, i, 0)
		pipe.SAdd(ctx, "a-set", m)
		pipe.HSet(ctx, "a-hash", m, m)
		pipe.ZAdd(ctx, "a-zset", redis.Z{Score: float64(i), Member: m})
	}
	_, err := pipe.Exec(ctx)
	require.NoError(t, err)
	slices.Sort(want)
	keys := func(pairs []string) (even []string) {
		for i := 0; i < len(pairs); i += 2 {
			even = append(even, pairs[i])
		}
		return even
	}
	require.Equal(t, want, scanned(t, c.Scan(ctx, 0, "m*", 10)))
	require.Equal(t, []string{"a-hash"}, scanned(t, c.ScanType(ctx, 0, "*", 100, "hash")))
	require.Equal(t, want, scanned(t, c.SScan(ctx, "a-set", 0, "", 50)))
	require.Equal(t, want, dedup(keys(drain(t, c.HScan(ctx, "a-hash", 0, "", 50)))))
	require.Equal(t, want, dedup(keys(drain(t, c.ZScan(ctx, "a-zset", 0, "", 50)))))
}

// drain follows a scan's cursor to the end and returns all elements.
func drain(t *testing.T, first *redis.ScanCmd) (all []string) {
	t.Helper()
	it := first.Iterator()
	for it.Next(t.Context()) {
		all = append(all, it.Val())
	}
	require.NoError(t, it.Err())
	return all
}

func scanned(t *testing.T, first *redis.ScanCmd) []string {
	t.Helper()
	return dedup(drain(t, first))
}

// dedup sorts s and removes duplicates, which a scan may return.
func dedup(s []string) []string {
	slices.Sort(s)
	return slices.Compact(s)
}

func goRedisBinary(t *testing.T, c *redis.Client) {
	ctx := testContext(t)
	key := "key " + everyByte()
	requireReply(t, c.Set(ctx, key, everyByte(), 0), "OK")
	requireReply(t, c.Get(ctx, key), everyByte())
	requireReply(t, c.HSet(ctx, "h", everyByte(), everyByte()), 1)
	requireReply(t, c.HGetAll(ctx, "h"), map[string]string{everyByte(): everyByte()})
	requireReply(t, c.Set(ctx, "", "", 0), "OK")
	requireReply(t, c.Get(ctx, ""), "")
	large := strings.Repeat(everyByte(), 32<<10) // 8 MiB
	requireReply(t, c.Set(ctx, "large", large, 0), "OK")
	requireReply(t, c.StrLen(ctx, "large"), int64(len(large)))
	got, err := c.Get(ctx, "large").Result()
	require.NoError(t, err)
	requireEqualLarge(t, large, got)
}
