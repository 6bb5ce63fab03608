// Package types has the handles through which a program reads and writes the values of a
// store: Redis's data types, with Go's types for what is in them.
//
//	name := types.NewString[string](s, "user:1:name")
//	err := name.Set(ctx, "Ada")
//	v, ok, err := name.Get(ctx)
//
// A handle is a small value: a [store.Store] or a transaction, a key, and how values are
// encoded. Make it once and keep it, or make it on the fly; it holds no state and may be
// used from many goroutines. Reads return (value, ok, error): a missing key is not an
// error.
//
//   - [String] is one value, and [Counter] a number that can be added to.
//   - [Bitmap] is a row of bits, and [BitField] an integer of any width in it.
//   - [List] is a sequence, cheap at both ends: a queue or a stack.
//   - [Set] is different members, and [ZSet] members in the order of their scores.
//   - [Hash] is fields with values.
//   - [Stream] is a log of entries, which many read, each from where he is; a [Group] of
//     consumers shares them out.
//   - [Topic] is a channel, where who listens hears what is published; it keeps nothing.
//   - [HyperLogLog] knows about how many different elements there were, in little memory.
//   - [Geo] is places on the earth, to search for what is nearby.
//
// Each has an example, and beside what its type does the methods of its key: Delete,
// Exists, Expire, ExpireAt, Persist, TTL and Key. A [store.Store] has those of any key by
// name. Who knows a Redis command finds its method in the table at the end.
//
// [Cache] is no handle: it keeps Go values as they are, beside the keys, in front of a slow source.
//
// # What values become
//
// Strings, bytes, integers, floats and bools (named types by their kind) are stored as
// Redis would store them, so a Redis client reads the same text. Types with
// [encoding.BinaryMarshaler] use it; everything else is stored as MessagePack, with the
// tags of msgpack. The constructors whose names end in Codec take a [Codec] of the
// caller's.
//
// A value comes back equal, or it is refused with [ErrEncode] and nothing is stored. That
// happens to a value that contains itself, to a pointer to a nil pointer, slice or map, and
// to a struct that has no exported fields. Unexported fields beside exported ones are not
// stored. Some values come back in one form:
//
//	time.Time         in UTC
//	nil bytes         empty, where they are the value itself
//	in an interface   whole numbers as int64, or uint64 if that is too small,
//	                  structs as map[string]any, lists as []any
//
// Stored bytes that are no value of the handle's type are [ErrDecode], and so is a number
// that does not fit. A call for several elements returns those that can be read together
// with the error, as it may have removed them all, and a loop yields those before the first
// that cannot.
//
// Members, fields and the elements that a list is searched for are compared by their
// stored bytes. The same value has the same bytes every time, maps too.
//
// # Transactions
//
// In returns the same handle inside a transaction of [store.Store.Update] or
// [store.Store.View], or for another database. Outside of a transaction no lock is held
// while code of the caller's runs: a loop's body may use the store, and so may a codec.
//
// # Blocking
//
// Methods whose names begin with Wait block until there is something to take, in the order
// in which callers came, until ctx ends, or until the store is closed ([store.ErrClosed]).
// Inside a transaction they do not block: [store.ErrEmpty].
//
// # Redis commands
//
// Every Redis command on data has a method, here or in package store. The way back stands in
// the docs of the methods, behind "Redis:".
//
//	APPEND               String.AppendBytes
//	BITCOUNT             Bitmap.Count, Bitmap.CountRange, String.CountBits, String.CountBitsInBytes
//	BITFIELD             BitField.Add, BitField.Get, BitField.Set
//	BITFIELD_RO          BitField.Get
//	BITOP                Bitmap.And, Bitmap.Not, Bitmap.Or, Bitmap.Xor
//	BITPOS               Bitmap.NextClear, Bitmap.NextSet
//	BLMOVE               List.WaitMove
//	BLMPOP               WaitPopFirst
//	BLPOP                List.WaitPopFront, WaitPopFirst
//	BRPOP                List.WaitPopBack, WaitPopFirst
//	BRPOPLPUSH           List.WaitMove
//	BZMPOP               WaitPopFirstScored
//	BZPOPMAX             WaitPopFirstScored, ZSet.WaitPopMax
//	BZPOPMIN             WaitPopFirstScored, ZSet.WaitPopMin
//	CONFIG               store.Store.Events, store.Store.SetMaxMemory
//	COPY                 store.Store.Copy, store.Store.CopyOver, store.Store.CopyTo
//	DBSIZE               store.Store.Len
//	DECR                 Counter.Decr
//	DECRBY               Counter.Add
//	DEL                  any handle's Delete, store.Store.Delete
//	DISCARD              store.Store.Update
//	DUMP                 store.Store.DumpKey
//	EXEC                 store.Store.Update, store.Watch.Update
//	EXISTS               any handle's Exists, store.Store.Exists
//	EXPIRE               any handle's Expire, store.Store.Expire
//	EXPIREAT             any handle's ExpireAt, store.Store.ExpireAt
//	EXPIRETIME           store.Store.ExpireTime
//	FLUSHALL             store.Store.FlushAll
//	FLUSHDB              store.Store.Flush
//	GEOADD               Geo.Add, Geo.AddWith
//	GEODIST              Geo.Distance
//	GEOHASH              Geo.Hash
//	GEOPOS               Geo.Position, Geo.Positions
//	GEORADIUS            Geo.Search
//	GEORADIUS_RO         Geo.Search
//	GEORADIUSBYMEMBER    Geo.SearchAround
//	GEORADIUSBYMEMBER_RO Geo.SearchAround
//	GEOSEARCH            Geo.Search, Geo.SearchAround
//	GEOSEARCHSTORE       Geo.StoreSearch
//	GET                  Counter.GetFloat, String.AppendTo, String.Get
//	GETBIT               Bitmap.Bit
//	GETDEL               String.GetDelete
//	GETEX                String.GetExpire
//	GETRANGE             String.ReadBytes
//	GETSET               String.Swap
//	HDEL                 Hash.Remove
//	HEXISTS              Hash.Has
//	HEXPIRE              Hash.ExpireFields
//	HEXPIREAT            Hash.ExpireFieldsAt
//	HEXPIRETIME          Hash.FieldExpireTimes
//	HGET                 Hash.Get
//	HGETALL              Hash.Entries
//	HGETDEL              Hash.GetRemove
//	HGETEX               Hash.GetExpire
//	HINCRBY              Hash.Add
//	HINCRBYFLOAT         Hash.AddFloat
//	HKEYS                Hash.Fields
//	HLEN                 Hash.Len
//	HMGET                Hash.GetMany
//	HMSET                Hash.SetMany
//	HPERSIST             Hash.PersistFields
//	HPEXPIRE             Hash.ExpireFields
//	HPEXPIREAT           Hash.ExpireFieldsAt
//	HPEXPIRETIME         Hash.FieldExpireTimes
//	HPTTL                Hash.FieldTTL, Hash.FieldTTLs
//	HRANDFIELD           Hash.Random, Hash.Sample, Hash.SampleRepeating
//	HSCAN                Hash.All, Hash.Scan, Hash.ScanFields
//	HSET                 Hash.Set, Hash.SetMany
//	HSETEX               Hash.SetWith
//	HSETNX               Hash.SetIfAbsent
//	HSTRLEN              Hash.Size
//	HTTL                 Hash.FieldTTLs
//	HVALS                Hash.Values
//	INCR                 Counter.Incr
//	INCRBY               Counter.Add
//	INCRBYFLOAT          Counter.AddFloat
//	INFO                 store.Store.PersistenceStatus, store.Store.ReplicationStatus, store.Store.Stats
//	KEYS                 store.Store.Keys
//	LCS                  LCS
//	LINDEX               List.Index
//	LINSERT              List.InsertAfter, List.InsertBefore
//	LLEN                 List.Len
//	LMOVE                List.Move
//	LMPOP                PopFirst
//	LPOP                 List.PopFront, List.PopFrontN
//	LPOS                 List.IndexOf, List.Positions
//	LPUSH                List.PushFront
//	LPUSHX               List.PushFrontIfPresent
//	LRANGE               List.All, List.Backward, List.Range
//	LREM                 List.Remove
//	LSET                 List.Set
//	LTRIM                List.Trim
//	MEMORY               (see its subcommands)
//	MEMORY USAGE         store.Store.MemoryUsage
//	MGET                 GetMany
//	MOVE                 store.Store.Move
//	MSET                 SetMany
//	MSETNX               SetManyIfAbsent
//	MULTI                store.Store.Update, store.Watch.Update
//	OBJECT               (see its subcommands)
//	OBJECT ENCODING      store.Store.Encoding
//	OBJECT FREQ          store.Store.Frequency
//	OBJECT HELP          (this table)
//	OBJECT IDLETIME      store.Store.IdleTime
//	OBJECT REFCOUNT      (1, or what Redis says of the small integers that it shares)
//	PERSIST              any handle's Persist, store.Store.Persist
//	PEXPIRE              any handle's Expire, store.Store.Expire
//	PEXPIREAT            any handle's ExpireAt, store.Store.ExpireAt
//	PEXPIRETIME          store.Store.ExpireTime
//	PFADD                HyperLogLog.Add
//	PFCOUNT              HyperLogLog.Count, HyperLogLog.CountUnion
//	PFDEBUG              (for tests of Redis)
//	PFMERGE              HyperLogLog.Merge
//	PFSELFTEST           (for tests of Redis)
//	PSETEX               String.SetWith
//	PSUBSCRIBE           Topics.Subscribe, store.Store.Events
//	PTTL                 any handle's TTL, store.Store.TTL
//	PUBLISH              Topic.Publish
//	PUBSUB               (see its subcommands)
//	PUBSUB CHANNELS      (for who looks after a server)
//	PUBSUB HELP          (this table)
//	PUBSUB NUMPAT        (for who looks after a server)
//	PUBSUB NUMSUB        Topic.Subscribers
//	PUBSUB SHARDCHANNELS (for who looks after a server)
//	PUBSUB SHARDNUMSUB   (for who looks after a server)
//	RANDOMKEY            store.Store.RandomKey
//	RENAME               store.Store.Rename
//	RENAMENX             store.Store.RenameIfAbsent
//	RESTORE              store.Store.RestoreKey
//	RPOP                 List.PopBack, List.PopBackN
//	RPOPLPUSH            List.Move
//	RPUSH                List.PushBack
//	RPUSHX               List.PushBackIfPresent
//	SADD                 Set.Add
//	SCAN                 store.Store.Scan
//	SCARD                Set.Len
//	SDIFF                Set.Diff
//	SDIFFSTORE           Set.StoreDiff
//	SELECT               store.Store.Select, store.Tx.Select
//	SET                  String.Set, String.SetWith, String.SwapWith
//	SETBIT               Bitmap.SetBit, String.SetBit
//	SETEX                String.SetWith
//	SETNX                String.SetWith
//	SETRANGE             String.WriteBytes
//	SINTER               Set.Inter
//	SINTERCARD           Set.InterLen
//	SINTERSTORE          Set.StoreInter
//	SISMEMBER            Set.Contains
//	SMEMBERS             Set.Members
//	SMISMEMBER           Set.ContainsEach
//	SMOVE                Set.Move
//	SORT                 store.Store.Sort, store.Store.SortTo
//	SORT_RO              store.Store.Sort
//	SPOP                 Set.Pop, Set.PopN
//	SPUBLISH             (Topic.Publish, as a store has no shards)
//	SRANDMEMBER          Set.Random, Set.Sample, Set.SampleRepeating
//	SREM                 Set.Remove
//	SSCAN                Set.All, Set.Scan
//	STRLEN               String.Size
//	SUBSCRIBE            Topic.Subscribe
//	SUBSTR               String.ReadBytes
//	SUNION               Set.Union
//	SUNIONSTORE          Set.StoreUnion
//	SWAPDB               store.Store.SwapDB
//	TOUCH                store.Store.Touch
//	TTL                  store.Store.TTL
//	TYPE                 store.Store.Type
//	UNLINK               store.Store.Delete
//	UNWATCH              store.Watch.Close
//	WATCH                store.Store.Watch
//	XACK                 Group.Ack, Message.Ack
//	XADD                 Stream.Add, Stream.AddAs, Stream.AddCapped
//	XAUTOCLAIM           Group.Messages
//	XCLAIM               Message.Keep
//	XDEL                 Stream.Remove
//	XGROUP               (see its subcommands)
//	XGROUP CREATE        Group.Create
//	XGROUP CREATECONSUMER (a consumer belongs to the group from his first message on)
//	XGROUP DELCONSUMER   Group.DeleteConsumer
//	XGROUP DESTROY       Group.Delete
//	XGROUP HELP          (this table)
//	XGROUP SETID         Group.Rewind
//	XINFO                (see its subcommands)
//	XINFO CONSUMERS      (Group.Pending, and what Redis keeps beside it)
//	XINFO GROUPS         (Group.Pending, and what Redis keeps beside it)
//	XINFO HELP           (this table)
//	XINFO STREAM         (Stream.Len, and what Redis keeps beside it)
//	XLEN                 Stream.Len
//	XPENDING             Group.Pending
//	XRANGE               Stream.After, Stream.Range
//	XREAD                Stream.Follow
//	XREADGROUP           Group.Messages
//	XREVRANGE            Stream.Backward
//	XSETID               (for copies of another server's stream)
//	XTRIM                Stream.Trim, Stream.TrimBefore
//	ZADD                 ZSet.Add, ZSet.AddMany, ZSet.AddWith, ZSet.IncrWith
//	ZCARD                ZSet.Len
//	ZCOUNT               ZSet.Count
//	ZDIFF                ZSet.Diff
//	ZDIFFSTORE           ZSet.StoreDiff
//	ZINCRBY              ZSet.Incr
//	ZINTER               ZSet.Inter
//	ZINTERCARD           ZSet.InterLen
//	ZINTERSTORE          ZSet.StoreInter
//	ZLEXCOUNT            ZSet.Count
//	ZMPOP                PopFirstScored
//	ZMSCORE              ZSet.Scores
//	ZPOPMAX              ZSet.PopMax, ZSet.PopMaxN
//	ZPOPMIN              ZSet.PopMin, ZSet.PopMinN
//	ZRANDMEMBER          ZSet.Random, ZSet.Sample, ZSet.SampleRepeating
//	ZRANGE               ZSet.All, ZSet.Backward, ZSet.Range
//	ZRANGEBYLEX          ZSet.Range
//	ZRANGEBYSCORE        ZSet.Range
//	ZRANGESTORE          ZSet.StoreRange
//	ZRANK                ZSet.Rank, ZSet.RankScore
//	ZREM                 Geo.Remove, ZSet.Remove
//	ZREMRANGEBYLEX       ZSet.RemoveRange
//	ZREMRANGEBYRANK      ZSet.RemoveRange
//	ZREMRANGEBYSCORE     ZSet.RemoveRange
//	ZREVRANGE            ZSet.Range
//	ZREVRANGEBYLEX       ZSet.Range
//	ZREVRANGEBYSCORE     ZSet.Range
//	ZREVRANK             ZSet.RevRank, ZSet.RevRankScore
//	ZSCAN                ZSet.Scan
//	ZSCORE               ZSet.Score
//	ZUNION               ZSet.Union
//	ZUNIONSTORE          ZSet.StoreUnion
package types
