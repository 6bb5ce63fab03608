package commands

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/internal/test/testenv"
)

// hitsFixture sets up the data for each entry of hitsLines.
var hitsFixture = []string{"FLUSHALL", "SET s value", "SET n 5", "SET t v EX 1000", "RPUSH l a b c", "RPUSH l2 x", "SADD set a b c", "SADD set2 c d",
	"ZADD z 1 a 2 b 3 c", "ZADD z2 4 d", "PFADD p a b c", "PFADD p2 c d", "HSET h f 1 g v", "DEL x", "XADD x 1-0 f v", "XADD x 2-0 f v", "XADD x 3-0 f v",
	"XGROUP CREATE x g 0", "XREADGROUP GROUP g c COUNT 2 STREAMS x >"}

// dumpPayload is the DUMP payload of a string. It contains no whitespace, so it stays one argument.
const dumpPayload = "\x00\x01v\x06\x00\a\xe5\xa62\xecm\xb6]"

// hitsLines calls every data command on existing keys, missing keys ("no", "new") and keys of the wrong type. Some
// calls are no-ops.
var hitsLines = []string{
	"GET s", "GET no", "GET l", "SET s v", "SET new v", "SET l v", "SET s v NX", "SET new v NX", "SET s v XX", "SET no v XX", "SET s v GET",
	"SET new v GET", "SET l v GET", "SET s v XX GET", "SET s v NX GET", "SET t v KEEPTTL", "SET new v KEEPTTL", "SET t v KEEPTTL GET", "SET s v EX 100", "SETNX s v", "SETNX new v",
	"SETEX s 100 v", "SETEX new 100 v", "PSETEX s 9000 v", "GETSET s v", "GETSET new v", "GETSET l v", "GETDEL s", "GETDEL no", "GETDEL l",
	"GETEX s", "GETEX no", "GETEX l", "GETEX s EX 100", "GETEX t PERSIST", "GETEX s PERSIST", "GETEX t PXAT 1",
	"MGET s n no l", "MGET s s", "MSET s v n v new v", "MSET s 1 s 2", "MSETNX new v new2 v", "MSETNX new v s v", "MSETNX s v n v",
	"STRLEN s", "STRLEN no", "APPEND s more", "APPEND new more", "APPEND l more", "SETRANGE s 2 x", "SETRANGE new 2 x",
	`SETRANGE s 1 ""`, `SETRANGE no 1 ""`, "GETRANGE s 0 1", "GETRANGE no 0 1", "SUBSTR s 0 1", "LCS s t", "LCS s no",
	"SETBIT s 5 1", "SETBIT s 1 1", "SETBIT new 5 1", "SETBIT l 5 1", "SETBIT s 99 0", "SETBIT t 5 1", "BITCOUNT s", "BITCOUNT no", "BITCOUNT l", "BITCOUNT s 0 1 BIT",
	"GETBIT s 5", "GETBIT no 5", "GETBIT l 5", "BITPOS s 1", "BITPOS no 1", "BITPOS l 1",
	"BITOP AND new s n", "BITOP AND s s no", "BITOP OR s n", "BITOP NOT new no", "BITOP NOT s no", "BITOP OR l s", "BITOP OR new s l",
	"BITFIELD s GET u8 0", "BITFIELD no GET u8 0", "BITFIELD l GET u8 0", "BITFIELD s SET u8 0 1", "BITFIELD s SET u8 0 115", "BITFIELD new SET u8 0 1 SET u8 8 1",
	"BITFIELD s INCRBY u8 0 1 GET u8 0 SET u8 99 1", "BITFIELD l SET u8 0 1", "BITFIELD s", "BITFIELD_RO s GET u8 0", "BITFIELD_RO no GET u8 0", "BITFIELD_RO l",
	"PFADD new a", "PFADD p a", "PFADD p x", "PFADD s a", "PFADD l a", "PFADD p", "PFCOUNT p", "PFCOUNT no", "PFCOUNT l", "PFCOUNT p no p2", "PFCOUNT s",
	"PFMERGE new p p2", "PFMERGE p p2", "PFMERGE p p p", "PFMERGE new", "PFMERGE p no", "PFMERGE l p", "PFDEBUG ENCODING p", "PFDEBUG TODENSE p",
	"PFDEBUG GETREG p", "PFDEBUG DECODE p", "PFDEBUG ENCODING no", "PFDEBUG ENCODING l", "PFDEBUG NONE p",
	"INCR n", "INCR new", "INCR s", "INCR l", "DECR n", "INCRBY n 7", "DECRBY n 7", "INCRBYFLOAT n 1.5", "INCRBYFLOAT new 1.5", "INCRBYFLOAT s 1",

	"HSET h f w", "HSET h new w", "HSET new f w", "HSET s f w", "HMSET h f w", "HSETNX h f w", "HSETNX h new w", "HSETNX new f w", "HSETNX s f w",
	"HGET h f", "HGET h no", "HGET no f", "HGET s f", "HMGET h f g no", "HMGET no f", "HGETALL h", "HGETALL no", "HKEYS h", "HVALS h", "HLEN h", "HLEN no",
	"HSTRLEN h f", "HEXISTS h f", "HEXISTS no f", "HDEL h f", "HDEL h no", "HDEL h f g", "HDEL no f", "HDEL s f", "HINCRBY h f 1", "HINCRBY new f 1",
	"HINCRBY h g 1", "HINCRBYFLOAT h f 1.5", "HINCRBYFLOAT new f 1.5", "HRANDFIELD h", "HRANDFIELD h 1", "HRANDFIELD no", "HSCAN h 0", "HSCAN no 0",

	"LPUSH l x", "LPUSH new x", "LPUSH s x", "RPUSH l x y", "LPUSHX l x", "LPUSHX no x", "LPUSHX s x", "RPUSHX l x", "RPUSHX no x",
	"LPOP l", "LPOP no", "LPOP s", "LPOP l 2", "LPOP l 0", "LPOP no 0", "LPOP l 3", "RPOP l", "RPOP l 0", "RPOP no",
	"LLEN l", "LLEN no", "LINDEX l 0", "LINDEX l 9", "LINDEX no 0", "LSET l 0 x", "LSET l 9 x", "LSET no 0 x", "LSET s 0 x", "LRANGE l 0 -1", "LRANGE no 0 -1",
	"LINSERT l BEFORE b x", "LINSERT l BEFORE no x", "LINSERT no BEFORE b x", "LREM l 0 a", "LREM l 0 no", "LREM no 0 a", "LTRIM l 0 1", "LTRIM l 0 -1", "LTRIM l 5 9",
	"LTRIM no 0 1", "LPOS l a", "LPOS no a", "LMOVE l l2 LEFT RIGHT", "LMOVE l new LEFT RIGHT", "LMOVE l l LEFT RIGHT", "LMOVE no l LEFT LEFT", "LMOVE l s LEFT LEFT",
	"LMOVE s l LEFT LEFT", "RPOPLPUSH l l2", "RPOPLPUSH l l", "RPOPLPUSH no l", "RPOPLPUSH l2 l", "LMPOP 2 no l LEFT", "LMPOP 1 no LEFT", "LMPOP 1 l RIGHT COUNT 2",
	"LMPOP 1 s LEFT", "BLPOP l 0", "BLPOP no l 0", "BLPOP no 0.01", "BLPOP s 0", "BRPOP l 0", "BRPOP no l2 0", "BLMOVE l l2 LEFT LEFT 0", "BLMOVE no l LEFT LEFT 0.01",
	"BRPOPLPUSH l l2 0", "BRPOPLPUSH no l 0.01", "BLMPOP 0 2 no l LEFT", "BLMPOP 0.01 1 no LEFT",

	"SADD set x", "SADD set a", "SADD new a", "SADD s a", "SREM set a", "SREM set no", "SREM set a b c", "SREM no a", "SREM s a", "SCARD set", "SCARD no",
	"SISMEMBER set a", "SISMEMBER set no", "SISMEMBER no a", "SMISMEMBER set a b", "SMISMEMBER no a", "SMEMBERS set", "SMEMBERS no", "SMOVE set set2 a", "SMOVE set set2 c",
	"SMOVE set set2 no", "SMOVE set new a", "SMOVE set set a", "SMOVE no set a", "SMOVE set s a", "SMOVE s set a", "SMOVE no s a", "SPOP set", "SPOP set 2", "SPOP set 3", "SPOP set 0", "SPOP no",
	"SPOP no 0", "SPOP s", "SRANDMEMBER set", "SRANDMEMBER set 2", "SRANDMEMBER no", "SSCAN set 0", "SSCAN no 0", "SINTER set set2", "SINTER set no",
	"SINTER set set", "SINTERCARD 2 set set2", "SUNION set set2 no", "SDIFF set set2", "SINTERSTORE new set set2", "SINTERSTORE s set set2",
	"SINTERSTORE set2 set no", "SUNIONSTORE new set set2", "SUNIONSTORE set set set2", "SUNIONSTORE s set", "SUNIONSTORE set no", "SDIFFSTORE set2 set set2",
	"SDIFFSTORE s set set", "SUNIONSTORE set2 set s",

	"ZADD z 5 a", "ZADD z 1 a", "ZADD z 5 x", "ZADD new 5 x", "ZADD s 5 x", "ZADD z NX 5 a", "ZADD z XX 5 x", "ZADD no XX 5 x", "ZADD z INCR 5 a", "ZINCRBY z 5 a",
	"ZINCRBY new 5 a", "ZREM z a", "ZREM z no", "ZREM z a b c", "ZREM no a", "ZREM s a", "ZCARD z", "ZCARD no", "ZSCORE z a", "ZSCORE z no", "ZSCORE no a", "ZMSCORE z a b",
	"ZCOUNT z 0 9", "ZLEXCOUNT z - +", "ZRANK z a", "ZREVRANK z a", "ZRANK no a", "ZSCAN z 0", "ZRANGE z 0 -1", "ZRANGE no 0 -1", "ZREVRANGE z 0 -1",
	"ZRANGEBYSCORE z 0 9", "ZREVRANGEBYSCORE z 9 0", "ZRANGEBYLEX z - +", "ZREVRANGEBYLEX z + -", "ZRANGESTORE new z 0 -1", "ZRANGESTORE z2 z 0 -1", "ZRANGESTORE s z 0 -1",
	"ZRANGESTORE z z 0 0", "ZRANGESTORE z2 no 0 -1", "ZREMRANGEBYRANK z 0 1", "ZREMRANGEBYRANK z 0 -1", "ZREMRANGEBYRANK z 7 9", "ZREMRANGEBYRANK no 0 1",
	"ZREMRANGEBYSCORE z 0 1", "ZREMRANGEBYSCORE no 0 1", "ZREMRANGEBYLEX z - [a", "ZREMRANGEBYLEX no - +", "ZRANDMEMBER z", "ZRANDMEMBER z 2", "ZRANDMEMBER no",
	"ZPOPMIN z", "ZPOPMIN z 2", "ZPOPMIN z 0", "ZPOPMIN no", "ZPOPMIN s", "ZPOPMAX z", "ZPOPMAX z 3", "BZPOPMIN z 0", "BZPOPMIN no 0.01", "BZPOPMIN no z2 0", "BZPOPMAX z 0",
	"ZMPOP 2 no z MIN", "ZMPOP 1 no MIN", "ZMPOP 1 z MAX COUNT 2", "BZMPOP 0 2 no z MIN", "BZMPOP 0.01 1 no MIN", "ZUNION 2 z z2", "ZINTER 2 z z2", "ZINTER 2 z no", "ZDIFF 2 z z2",
	"ZUNION 2 z set", "ZINTERCARD 2 z z2", "ZUNIONSTORE new 2 z z2", "ZUNIONSTORE z 2 z z2", "ZUNIONSTORE s 1 z", "ZUNIONSTORE z 1 no", "ZINTERSTORE z2 2 z set",
	"ZDIFFSTORE z 2 z z2", "ZDIFFSTORE z2 2 z z", "ZUNIONSTORE z2 2 z s",

	"GEOADD z 1 1 x", "GEOADD z 1 1 a", "GEOADD new 1 1 x", "GEOADD s 1 1 x", "GEOADD no XX 1 1 x", "GEOADD z NX 1 1 a", "GEOPOS z a no", "GEOPOS no a", "GEOPOS s a", "GEOHASH z a",
	"GEOHASH no a", "GEODIST z a b", "GEODIST z a no", "GEODIST no a b", "GEOSEARCH z FROMMEMBER a BYRADIUS 9 km", "GEOSEARCH z FROMMEMBER no BYRADIUS 9 km",
	"GEOSEARCH no FROMMEMBER a BYRADIUS 9 km", "GEOSEARCH s FROMMEMBER a BYRADIUS 9 km", "GEOSEARCH z FROMMEMBER a BYRADIUS 9 x", "GEOSEARCHSTORE new z FROMMEMBER a BYRADIUS 9 km",
	"GEOSEARCHSTORE s z FROMMEMBER a BYRADIUS 9 km", "GEOSEARCHSTORE z z FROMLONLAT 1 1 BYRADIUS 9 km", "GEOSEARCHSTORE s no FROMLONLAT 1 1 BYRADIUS 9 km",
	"GEORADIUS z 1 1 9 km", "GEORADIUS no 1 1 9 km", "GEORADIUS z 1 1 9 km STORE z2", "GEORADIUS no 1 1 9 km STORE z2", "GEORADIUS_RO z 1 1 9 km", "GEORADIUSBYMEMBER z a 9 km",
	"GEORADIUSBYMEMBER z a 9 km STOREDIST new", "GEORADIUSBYMEMBER s a 9 km STOREDIST new", "GEORADIUSBYMEMBER_RO z a 9 km", "GEORADIUSBYMEMBER_RO no a 9 km",

	"XADD x 4-0 f v", "XADD x 1-0 f v", "XADD new 1-0 f v", "XADD s 1-0 f v", "XADD no NOMKSTREAM 1-0 f v", "XADD x MAXLEN 1 4-0 f v", "XADD x MAXLEN 9 4-0 f v", "XLEN x", "XLEN no", "XLEN s",
	"XRANGE x - +", "XRANGE no - +", "XREVRANGE x + -", "XREVRANGE no + -", "XDEL x 1-0", "XDEL x 9-0", "XDEL no 1-0", "XDEL x 1-0 2-0 3-0", "XTRIM x MAXLEN 1", "XTRIM x MAXLEN 9",
	"XTRIM no MAXLEN 1", "XSETID x 5-0", "XSETID x 1-0", "XSETID no 1-0", "XINFO STREAM x", "XINFO STREAM no", "XINFO STREAM x FULL", "XINFO GROUPS x", "XINFO GROUPS no",
	"XINFO CONSUMERS x g", "XINFO CONSUMERS no g", "XINFO HELP", "XREAD STREAMS x 0", "XREAD STREAMS x $", "XREAD STREAMS no x 0 0", "XREAD STREAMS s 0",
	"XGROUP CREATE x h 0", "XGROUP CREATE x g 0", "XGROUP CREATE no g 0", "XGROUP CREATE new g 0 MKSTREAM", "XGROUP CREATE s g 0", "XGROUP SETID x g 0", "XGROUP SETID x no 0",
	"XGROUP CREATECONSUMER x g d", "XGROUP CREATECONSUMER x g c", "XGROUP CREATECONSUMER no g c", "XGROUP DELCONSUMER x g c", "XGROUP DELCONSUMER x g d", "XGROUP DESTROY x g",
	"XGROUP DESTROY x no", "XGROUP HELP", "XREADGROUP GROUP g c STREAMS x >", "XREADGROUP GROUP g c NOACK STREAMS x >", "XREADGROUP GROUP g d STREAMS x 0",
	"XREADGROUP GROUP g c STREAMS x x > 0", "XREADGROUP GROUP g c STREAMS no >", "XREADGROUP GROUP no c STREAMS x >", "XREADGROUP GROUP g c STREAMS s >", "XACK x g 1-0", "XACK x g 3-0",
	"XACK x no 1-0", "XACK no g 1-0", "XACK s g 1-0", "XPENDING x g", "XPENDING x g - + 9", "XPENDING x no", "XPENDING no g", "XCLAIM x g d 0 1-0", "XCLAIM x g d 0 3-0",
	"XCLAIM x g d 0 1-0 LASTID 9", "XCLAIM x no d 0 1-0", "XCLAIM no g d 0 1-0", "XAUTOCLAIM x g d 0 0", "XAUTOCLAIM x g d 99999 0", "XAUTOCLAIM no g d 0 0",

	"DEL s no", "DEL no", "UNLINK s l no", "EXISTS s no", "EXISTS s s", "TOUCH s no", "TOUCH s s", "TYPE s", "TYPE no", "RENAME s new", "RENAME s n", "RENAME s s", "RENAME no new",
	"RENAME l new", "RENAME l s", "RENAMENX s new", "RENAMENX s n", "RENAMENX s s", "RENAMENX no new", "RENAMENX s l", "COPY s new", "COPY s n", "COPY no new", "COPY l new",
	"COPY l s", "COPY s new REPLACE", "COPY s n REPLACE", "COPY l set REPLACE", "MOVE s 1", "MOVE no 1",
	"DUMP s", "DUMP l", "DUMP no", "RESTORE s 0 " + dumpPayload, "RESTORE new 0 " + dumpPayload, "RESTORE s 0 " + dumpPayload + " REPLACE", "RESTORE new 0 " + dumpPayload + " REPLACE",
	"RESTORE s 1 " + dumpPayload + " ABSTTL REPLACE", "RESTORE new 0 " + dumpPayload + " FREQ 77", "RESTORE s 0 " + dumpPayload + " REPLACE FREQ 77", "RESTORE l 0 " + dumpPayload + " REPLACE",
	"RESTORE s 0 bad REPLACE", "KEYS *", "RANDOMKEY", "SCAN 0", "SCAN 0 TYPE list", "EXPIRE s 100", "EXPIRE no 100", "EXPIRE t 100 NX", "EXPIRE l 100", "EXPIRE s -1",
	"PEXPIRE s 9000", "EXPIREAT s 9999999999", "PEXPIREAT s 9999999999000", "PERSIST t", "PERSIST s", "PERSIST no", "TTL s", "TTL t", "TTL no", "PTTL t", "PTTL no",
	"EXPIRETIME t", "EXPIRETIME no", "PEXPIRETIME t", "SORT l ALPHA", "SORT no", "SORT s", "SORT_RO l ALPHA", "SORT l ALPHA BY no* GET s GET #", "SORT l ALPHA BY l* GET n*",
	"SORT l ALPHA STORE new", "SORT l ALPHA STORE l2", "SORT l ALPHA STORE l", "SORT l ALPHA STORE s", "SORT no STORE l",
	"OBJECT ENCODING s", "OBJECT ENCODING no", "OBJECT FREQ s", "OBJECT FREQ no", "OBJECT IDLETIME s", "OBJECT IDLETIME no", "OBJECT REFCOUNT s", "OBJECT REFCOUNT no",
	"PUBLISH a b", "SPUBLISH a b", "PUBSUB CHANNELS", "PUBSUB NUMSUB a", "PUBSUB NUMPAT", "PUBSUB SHARDCHANNELS", "PUBSUB SHARDNUMSUB a", "PUBSUB HELP",
	"OBJECT HELP", "DBSIZE", "SWAPDB 1 2", "FLUSHDB", "FLUSHALL", "MEMORY USAGE s", "MEMORY USAGE no",

	// A command must not inherit the lookup mode of the previous command in the transaction.
	"MULTI; INCR n; LPUSH l x; GET s; SADD set x; EXEC", "MULTI; GET s; HINCRBY h f 1; TTL no; DEL no; EXEC",
	"MULTI; SET s v NX; SET s v; SET s v GET; SET s v; EXEC", "MULTI; SUNIONSTORE set2 set; RPUSH l a; RPUSHX l a; RPUSH l a; EXEC",
}

// uncounted maps the commands that hitsLines omits to the reason.
var uncounted = map[string]string{
	"object": "the command returns an error",
	"memory": "the command returns an error",
	"xinfo":  "the command returns an error",
	"xgroup": "the command returns an error",
	"pubsub": "the command returns an error",

	"pfselftest": "accesses no key, and takes seconds on a real server",
}

// countedOtherwise maps the calls whose counts differ from Redis's to the reason.
var countedOtherwise = map[string]string{
	"BLMOVE l l2 LEFT LEFT 0": looksTwice,
	"BRPOPLPUSH l l2 0":       looksTwice,
	"BZPOPMIN z 0":            looksTwice,
	"BZPOPMAX z 0":            looksTwice,
	"BZMPOP 0 2 no z MIN":     looksTwice,
	"SCAN 0 TYPE list":        "Redis looks each key up by its name to ask for its type",
	"SET s v IFNE value":      "Redis looks the key up again to compare it, which is a hit",
	"SPOP set 3":              "Redis runs SUNION for it, which is a hit",
	"COPY s n REPLACE":        copiesAnew,
	"COPY l set REPLACE":      copiesAnew,
}

const (
	looksTwice = "Redis checks for an element and then runs the non-blocking form, which looks the key up again"
	copiesAnew = "Redis deletes the key and adds a new one; Reside replaces the value, as for any other write"
)

// TestHitsAndFrequenciesMatchRedis checks that each command counts the same keyspace hits, misses and per-key
// accesses as in Redis.
func TestHitsAndFrequenciesMatchRedis(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	compareAccessCounts(t, oracle.StartRedis(t), hitsLines)
}

// TestHitsAndFrequenciesMatchRedis8 is like TestHitsAndFrequenciesMatchRedis for newer commands and options.
func TestHitsAndFrequenciesMatchRedis8(t *testing.T) {
	compareAccessCounts(t, oracle.StartOther(t, "redis-8.8"), []string{
		"DIGEST s", "DIGEST no", "DIGEST l", "DELEX s", "DELEX no", "DELEX s IFEQ value", "DELEX s IFNE value", "DELEX no IFNE v",
		"DELEX l IFEQ v", "SET s v IFNE value", "SET new v IFNE v",
		"INCREX n", "INCREX new", "INCREX l", "INCREX n UBOUND 0", "INCREX n EX 100", "INCREX new BYFLOAT 1 EX 100", "INCREX n PERSIST",
		"BITOP DIFF new s no", "BITOP ONE new s n", "ZUNION 2 z set AGGREGATE COUNT",
		"XDELEX x IDS 1 1-0", "XDELEX no IDS 1 1-0", "XDELEX x DELREF IDS 1 1-0", "XACKDEL x g IDS 1 1-0", "XACKDEL no g IDS 1 1-0",
		"XACKDEL s g IDS 1 1-0", "XNACK x g FAIL IDS 1 1-0", "XNACK no g FAIL IDS 1 1-0", "XCFGSET x IDMP-MAXSIZE 5",
		"XADD x IDMP p i * f v", "XIDMPRECORD x p i 1-0", "XTRIM x MAXLEN 0 DELREF", "XREADGROUP GROUP g d CLAIM 0 STREAMS x >",
	})
}

func compareAccessCounts(t *testing.T, addr string, lines []string) {
	redis := dial(t, addr, 2)
	defer redis.Close()
	subject := dial(t, newSubject(t).addr, 2)
	defer subject.Close()
	for _, c := range []*oracle.Client{redis, subject} {
		// Count every access and disable decay. With maxmemory set, Redis does not share integer objects.
		doCommand(t, c, "CONFIG SET maxmemory-policy allkeys-lfu lfu-log-factor 0 lfu-decay-time 0 maxmemory 1gb")
	}
	for _, line := range lines {
		t.Run(line, func(t *testing.T) {
			want, got := accessCounts(t, redis, line), accessCounts(t, subject, line)
			if reason := countedOtherwise[line]; reason != "" {
				require.NotEqual(t, want, got,
					"the command now matches Redis; remove it from countedOtherwise (%s)", reason)
				return
			}
			require.Equal(t, want, got)
		})
	}
}

// TestHitsCoverEveryCommand fails if a command is added without an entry in hitsLines.
func TestHitsCoverEveryCommand(t *testing.T) {
	table := command.NewTable(command.Defs())
	for _, n := range table.All() {
		m := n.Meta()
		if m.Since >= "7.4" || uncounted[m.Name] != "" {
			continue // not in the oracle, or excluded
		}
		name := strings.ToUpper(strings.ReplaceAll(m.Name, "|", " ")) + " "
		require.True(t, slices.ContainsFunc(hitsLines, func(line string) bool { return strings.HasPrefix(line+" ", name) }), m.Name)
	}
}

// accessCounts runs line on a fresh fixture and returns the keyspace hits and misses and each key's access
// frequency.
func accessCounts(t *testing.T, c *oracle.Client, line string) string {
	var setup [][]string
	for _, l := range hitsFixture {
		setup = append(setup, strings.Fields(l))
	}
	_, err := c.Pipeline(append(setup, []string{"CONFIG", "RESETSTAT"}))
	require.NoError(t, err)
	for l := range strings.SplitSeq(line, "; ") {
		doCommand(t, c, l)
	}
	var told []string
	for l := range strings.SplitSeq(doCommand(t, c, "INFO stats").Text, "\r\n") {
		if strings.HasPrefix(l, "keyspace_") {
			told = append(told, l)
		}
	}

	keys := strings.Fields("s n t l l2 set set2 z z2 h p p2 x new")
	var queries [][]string
	for _, k := range keys {
		queries = append(queries, []string{"OBJECT", "FREQ", k})
	}
	frequencies, err := c.Pipeline(queries)
	require.NoError(t, err)
	for i, v := range frequencies {
		if v.Kind == ':' {
			told = append(told, fmt.Sprintf("%s:%s", keys[i], v.Text))
		}
	}
	return strings.Join(told, "\n")
}

func doCommand(t *testing.T, c *oracle.Client, line string) oracle.Value {
	words := strings.Fields(strings.ReplaceAll(line, `""`, "\x00"))
	for i, w := range words {
		words[i] = strings.ReplaceAll(w, "\x00", "")
	}
	v, err := c.Do(words...)
	require.NoError(t, err)
	return v
}
