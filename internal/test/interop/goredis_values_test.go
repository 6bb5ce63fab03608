package interop

import (
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"
)

func goRedisStrings(t *testing.T, c *redis.Client) {
	ctx := testContext(t)
	requireNil(t, c.Get(ctx, "k"))
	requireReply(t, c.Set(ctx, "k", "hello", 0), "OK")
	requireReply(t, c.Get(ctx, "k"), "hello")
	requireReply(t, c.Append(ctx, "k", " world"), 11)
	requireReply(t, c.StrLen(ctx, "k"), 11)
	requireReply(t, c.GetRange(ctx, "k", -5, -1), "world")
	requireReply(t, c.SetRange(ctx, "k", 6, "Redis"), 11)
	requireReply(t, c.GetSet(ctx, "k", "new"), "hello Redis")
	requireReply(t, c.GetDel(ctx, "k"), "new")
	requireNil(t, c.GetDel(ctx, "k"))
	requireReply(t, c.MSet(ctx, "a", "1", "b", "2"), "OK")
	requireReply(t, c.MGet(ctx, "a", "none", "b"), []any{"1", nil, "2"})
	requireReply(t, c.MSetNX(ctx, "b", "3", "d", "4"), false)
	requireReply(t, c.MSetNX(ctx, "d", "4"), true)
	c.MSet(ctx, "x", "ohmytext", "y", "mynewtext")
	requireReply(t, c.LCS(ctx, &redis.LCSQuery{Key1: "x", Key2: "y"}), &redis.LCSMatch{MatchString: "mytext"})
	requireReply(t, c.LCS(ctx, &redis.LCSQuery{Key1: "x", Key2: "y", Len: true}), &redis.LCSMatch{Len: 6})
	requireReply(t, c.LCS(ctx, &redis.LCSQuery{Key1: "x", Key2: "y", Idx: true, MinMatchLen: 4, WithMatchLen: true}), &redis.LCSMatch{Len: 6,
		Matches: []redis.LCSMatchedPosition{{Key1: redis.LCSPosition{Start: 4, End: 7}, Key2: redis.LCSPosition{Start: 5, End: 8}, MatchLen: 4}}})
}

func goRedisConditions(t *testing.T, c *redis.Client) {
	ctx := testContext(t)
	requireReply(t, c.SetXX(ctx, "k", "v", 0), false)
	requireReply(t, c.SetNX(ctx, "k", "v", time.Hour), true)
	requireReply(t, c.SetNX(ctx, "k", "w", 0), false)
	requireReply(t, c.TTL(ctx, "k"), time.Hour)
	requireReply(t, c.Set(ctx, "k", "w", redis.KeepTTL), "OK")
	requireReply(t, c.TTL(ctx, "k"), time.Hour)
	requireReply(t, c.SetArgs(ctx, "k", "x", redis.SetArgs{Get: true, Mode: "XX"}), "w")
	requireReply(t, c.TTL(ctx, "k"), -1)
	requireReply(t, c.SetEx(ctx, "k", "y", time.Minute), "OK")
	requireReply(t, c.GetEx(ctx, "k", 0), "y")
	requireReply(t, c.TTL(ctx, "k"), -1)
	requireReply(t, c.GetEx(ctx, "k", time.Minute), "y")
	requireReply(t, c.TTL(ctx, "k"), time.Minute)
	requireNil(t, c.SetArgs(ctx, "new", "x", redis.SetArgs{Get: true, Mode: "XX"}))
}

func goRedisNumbers(t *testing.T, c *redis.Client) {
	ctx := testContext(t)
	requireReply(t, c.Incr(ctx, "n"), 1)
	requireReply(t, c.IncrBy(ctx, "n", 41), 42)
	requireReply(t, c.Decr(ctx, "n"), 41)
	requireReply(t, c.DecrBy(ctx, "n", 50), -9)
	requireReply(t, c.IncrByFloat(ctx, "n", 0.5), -8.5)
	f, err := c.Get(ctx, "n").Float64()
	require.NoError(t, err)
	require.InDelta(t, -8.5, f, 0)
	require.EqualError(t, c.Incr(ctx, "n").Err(), "ERR value is not an integer or out of range")
}

func goRedisBitmaps(t *testing.T, c *redis.Client) {
	ctx := testContext(t)
	requireReply(t, c.SetBit(ctx, "a", 7, 1), 0)
	requireReply(t, c.SetBit(ctx, "b", 9, 1), 0)
	requireReply(t, c.GetBit(ctx, "a", 7), 1)
	requireReply(t, c.BitOpOr(ctx, "or", "a", "b"), 2)
	requireReply(t, c.BitOpAnd(ctx, "and", "a", "b"), 2)
	requireReply(t, c.BitOpXor(ctx, "xor", "a", "or"), 2)
	requireReply(t, c.BitOpNot(ctx, "not", "a"), 1)
	requireReply(t, c.Get(ctx, "or"), "\x01\x40")
	requireReply(t, c.BitCount(ctx, "or", nil), 2)
	requireReply(t, c.BitCount(ctx, "or", &redis.BitCount{Start: 8, End: -1, Unit: "BIT"}), 1)
	requireReply(t, c.BitPos(ctx, "or", 1, 1), 9)
	requireReply(t, c.BitPosSpan(ctx, "or", 1, 8, -1, "BIT"), 9)
	requireReply(t, c.BitField(ctx, "f", "INCRBY", "i5", 100, 1, "GET", "u4", 0), []int64{1, 0})
	requireReply(t, c.BitFieldRO(ctx, "f", "i5", 100), []int64{1})
}

func goRedisHyperLogLogs(t *testing.T, c *redis.Client) {
	ctx := testContext(t)
	requireReply(t, c.PFAdd(ctx, "a", "x", "y", "z"), 1)
	requireReply(t, c.PFAdd(ctx, "a", "x"), 0)
	requireReply(t, c.PFAdd(ctx, "b", "z", 1, 2.5), 1)
	requireReply(t, c.PFCount(ctx, "a"), 3)
	requireReply(t, c.PFCount(ctx, "a", "b"), 5)
	requireReply(t, c.PFMerge(ctx, "c", "a", "b"), "OK")
	requireReply(t, c.PFCount(ctx, "c"), 5)
}

func goRedisLists(t *testing.T, c *redis.Client) {
	ctx := testContext(t)
	requireReply(t, c.LPushX(ctx, "l", "a"), 0)
	requireReply(t, c.RPush(ctx, "l", "a", "b", "c"), 3)
	requireReply(t, c.LPush(ctx, "l", "0", "1"), 5)
	requireReply(t, c.LRange(ctx, "l", 0, -1), []string{"1", "0", "a", "b", "c"})
	requireReply(t, c.LIndex(ctx, "l", -1), "c")
	requireNil(t, c.LIndex(ctx, "l", 99))
	requireReply(t, c.LInsertBefore(ctx, "l", "a", "x"), 6)
	requireReply(t, c.LInsertAfter(ctx, "l", "none", "x"), -1)
	requireReply(t, c.LSet(ctx, "l", 0, "x"), "OK")
	requireReply(t, c.LPosCount(ctx, "l", "x", 0, redis.LPosArgs{}), []int64{0, 2})
	requireReply(t, c.LPos(ctx, "l", "x", redis.LPosArgs{Rank: -1}), 2)
	requireNil(t, c.LPos(ctx, "l", "none", redis.LPosArgs{}))
	requireReply(t, c.LRem(ctx, "l", -1, "x"), 1)
	requireReply(t, c.LTrim(ctx, "l", 1, -1), "OK")
	requireReply(t, c.LLen(ctx, "l"), 4)
	requireReply(t, c.LMove(ctx, "l", "m", "LEFT", "RIGHT"), "0")
	requireReply(t, c.RPopLPush(ctx, "l", "m"), "c")
	requireReply(t, c.LRange(ctx, "m", 0, -1), []string{"c", "0"})
	requireReply(t, c.LPop(ctx, "l"), "a")
	requireReply(t, c.RPopCount(ctx, "l", 5), []string{"b"})
	requireNil(t, c.LPopCount(ctx, "l", 5))
	key, values, err := c.LMPop(ctx, "LEFT", 2, "l", "m").Result()
	require.NoError(t, err)
	require.Equal(t, "m", key)
	require.Equal(t, []string{"c", "0"}, values)
	requireNil(t, c.LMPop(ctx, "LEFT", 2, "l", "m"))
}

func goRedisSets(t *testing.T, c *redis.Client) {
	ctx := testContext(t)
	requireReply(t, c.SAdd(ctx, "a", "1", "2", "3", "3"), 3)
	requireReply(t, c.SAdd(ctx, "b", "2", "three", "4"), 3)
	requireReply(t, c.SCard(ctx, "a"), 3)
	requireReply(t, c.SIsMember(ctx, "a", "1"), true)
	requireReply(t, c.SMIsMember(ctx, "a", "1", "9"), []bool{true, false})
	requireElements(t, c.SMembers(ctx, "a"), "1", "2", "3")
	requireReply(t, c.SMembersMap(ctx, "b"), map[string]struct{}{"2": {}, "three": {}, "4": {}})
	requireElements(t, c.SInter(ctx, "a", "b"), "2")
	requireElements(t, c.SUnion(ctx, "a", "b"), "1", "2", "3", "three", "4")
	requireElements(t, c.SDiff(ctx, "a", "b"), "1", "3")
	requireReply(t, c.SInterCard(ctx, 0, "a", "b"), 1)
	requireReply(t, c.SUnionStore(ctx, "u", "a", "b"), 5)
	requireReply(t, c.SDiffStore(ctx, "d", "a", "b"), 2)
	requireReply(t, c.SInterStore(ctx, "i", "a", "none"), 0)
	requireReply(t, c.SMove(ctx, "a", "b", "1"), true)
	requireReply(t, c.SRem(ctx, "a", "2", "9"), 1)
	requireReply(t, c.SRandMember(ctx, "a"), "3")
	requireReply(t, c.SRandMemberN(ctx, "a", -3), []string{"3", "3", "3"})
	requireElements(t, c.SPopN(ctx, "b", 10), "1", "2", "three", "4")
	requireReply(t, c.SPop(ctx, "a"), "3")
	requireNil(t, c.SPop(ctx, "a"))
	requireElements(t, c.SMembers(ctx, "a"))
}

func goRedisHashes(t *testing.T, c *redis.Client) {
	ctx := testContext(t)
	requireReply(t, c.HSet(ctx, "h", "name", "Ada", "born", 1815), 2)
	requireReply(t, c.HSet(ctx, "h", map[string]any{"name": "Ada", "died": 1852}), 1)
	requireReply(t, c.HGet(ctx, "h", "name"), "Ada")
	requireNil(t, c.HGet(ctx, "h", "none"))
	requireReply(t, c.HSetNX(ctx, "h", "name", "Bob"), false)
	requireReply(t, c.HMGet(ctx, "h", "name", "none"), []any{"Ada", nil})
	requireReply(t, c.HGetAll(ctx, "h"), map[string]string{"name": "Ada", "born": "1815", "died": "1852"})
	requireElements(t, c.HKeys(ctx, "h"), "name", "born", "died")
	requireElements(t, c.HVals(ctx, "h"), "Ada", "1815", "1852")
	requireReply(t, c.HLen(ctx, "h"), 3)
	requireReply(t, c.HStrLen(ctx, "h", "born"), 4)
	requireReply(t, c.HExists(ctx, "h", "born"), true)
	requireReply(t, c.HIncrBy(ctx, "h", "born", 1), 1816)
	requireReply(t, c.HIncrByFloat(ctx, "h", "born", 0.25), 1816.25)
	requireElements(t, c.HRandField(ctx, "h", 5), "name", "born", "died")
	pairs, err := c.HRandFieldWithValues(ctx, "h", 5).Result()
	require.NoError(t, err)
	require.ElementsMatch(t, []redis.KeyValue{{Key: "name", Value: "Ada"}, {Key: "born", Value: "1816.25"}, {Key: "died", Value: "1852"}}, pairs)
	requireReply(t, c.HDel(ctx, "h", "born", "died", "none"), 2)
	var row struct {
		Name string `redis:"name"`
	}
	require.NoError(t, c.HGetAll(ctx, "h").Scan(&row))
	require.Equal(t, "Ada", row.Name)
	requireReply(t, c.HGetAll(ctx, "none"), map[string]string{})
}
