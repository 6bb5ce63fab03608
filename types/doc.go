// Package types provides typed handles that read and write the values of a store. They offer Redis's data types,
// with Go types for the elements.
//
//	name := types.NewString[string](s, "user:1:name")
//	err := name.Set(ctx, "Ada")
//	v, ok, err := name.Get(ctx)
//
// A handle is a small value that combines a [store.Store] or a transaction, a key, and an encoding. It holds no
// data, and is cheap to create. It is safe for concurrent use, unless it is bound to a transaction. Reads return
// (value, ok, error): a missing key is not an error. A call on a key of another type returns [store.ErrWrongType]. To
// read a key as another Go type, create another handle: a conversion such as String[float64](h) compiles, but may
// retain the encoding of h.
//
//   - [String] is a single value, and [Counter] an integer that can be incremented.
//   - [Bitmap] is an array of bits, and [BitField] an integer of any width within one.
//   - [List] is a sequence with fast access to both ends, for queues and stacks.
//   - [Set] is an unordered set, and [ZSet] a set ordered by score.
//   - [Hash] maps fields to values, and [Struct] stores a struct as a hash, as go-redis does.
//   - [Stream] is an append-only log that readers consume at their own pace. A consumer [Group] distributes its
//     entries among workers.
//   - [Topic] is a publish/subscribe channel. It stores no messages.
//   - [HyperLogLog] estimates the number of distinct elements in little memory.
//   - [Geo] is a geospatial index, for finding nearby locations.
//   - [Document] is a JSON document whose parts can be read and changed by JSONPath.
//   - [BloomFilter] tells in little memory whether an element has probably been seen.
//
// Each handle of a key also has the methods Delete, Exists, Expire, ExpireAt, Persist, TTL and Key. A [store.Store]
// has the same operations for keys of any type. The table at the end maps Redis commands to methods.
//
// [Cache] is not a handle. It is an in-process cache of Go values, without encoding, in front of a slow source.
// The packages table, lock, limiter and queue below this one provide ordered records with indexes, a lock, a rate
// limiter and a job queue.
//
// # Encoding
//
// Strings, byte slices, integers, floats and bools, including named types of those kinds, are stored as text, as a
// Redis client would store them. Types that implement [encoding.BinaryMarshaler] use it. All other types are stored
// as MessagePack, honoring msgpack struct tags. The constructors whose names end in Codec take a custom [Codec].
//
// A write fails with [ErrEncode], and stores nothing, if the type has a part that the default encoding cannot store,
// such as an unexported field. The tag msgpack:"-" omits a field. It is implied for fields without size, for the Mutex,
// RWMutex, Once, WaitGroup, Cond and Pool of package sync, and for the bookkeeping of protocol buffers. The tag
// reside:"exported" omits the unexported fields within a field, at any depth, and in MessagePack allows nil functions
// and channels there. Values in interfaces are checked when they are written. Cyclic values, and pointers to a nil
// pointer, slice or map, fail too. The encoding ignores json tags; see [Strict].
//
// The default encoding ignores a marshal method that has no unmarshal method, or that a struct with other exported
// fields inherits from an embedded one, such as a time.Time.
//
// Some values are normalized:
//
//	time.Time        is returned in UTC, unless it is a whole member or list element, which keeps its offset
//	a nil []byte     is returned empty, if it is the whole value
//	error            keeps only its text
//	in an interface  integers are returned as int64, or uint64 if they are too large, but keep their widths in a
//	                 member; structs are returned as map[string]any, and slices as []any; a type with MarshalText is
//	                 returned as that string, but is rejected in a member, as one with only MarshalBinary is anywhere
//
// A read fails with [ErrDecode] if the stored bytes are not a value of the handle's type, if a number does not fit, or
// if a field of a struct seems to have been renamed; see "Changing a type" in the README. A struct with the tag
// msgpack:",intern" lacks that check.
//
// A call that returns several elements returns the decodable ones together with a [DecodeError] that has the others,
// because it may have removed them all. An iterator yields the elements before the first undecodable one, and then the
// error. The iterators of a [Stream] and a [Group] yield the error with the entry's ID, and continue.
//
// Members, and the fields of a hash, are compared by their encodings. Equal values, including maps, have equal
// encodings, but times with different offsets do not. "Members" in the README lists the other spellings that a call
// tries, and the check that follows a miss. A call with such a value runs in a transaction, except for a search in a remote
// list. A remote store fetches the sample for the check at most once a second. A search in a list of values in MessagePack
// or JSON reads the whole list if it finds no equal encoding, or if elements near either end have an old one. Otherwise it
// can pass over an old element that is equal to the one that it finds.
//
// MessagePack is binary, and text from other Redis clients can be mistaken for it: "5" is decoded as 53 into an any or
// a *int. For data that other clients share, use the codec [Text] or [JSON].
//
// # Memory
//
// Short strings and byte slices that one call or iterator returns may share an allocation of at most 256 bytes. Retaining
// one of them retains that allocation. Modifying or appending to a byte slice never affects another value.
//
// # Transactions
//
// A handle's In method returns a copy that operates inside a transaction of [store.Store.Update] or
// [store.Store.View], or on another database. A call that takes several handles runs in the store or transaction of
// its receiver, or of its first handle, and fails with [store.ErrOtherStore] if a handle belongs to another one.
// Outside a transaction, no lock is held while the caller's code runs: a loop body or a codec may use the store.
//
// # Blocking
//
// Methods whose names begin with Wait block until an element is available, ctx is done, or the store is closed
// ([store.ErrClosed]). Waiting callers are served in order of arrival. Inside a transaction these methods do not
// block, but return [store.ErrEmpty].
//
// # Redis commands
//
// This table lists the method for each Redis data command. Conversely, the documentation of each method names its
// commands after "Redis:".
//
//	APPEND               String.AppendBytes
//	BF.ADD               BloomFilter.Add
//	BF.CARD              BloomFilter.Len
//	BF.DEBUG             (no method: for debugging)
//	BF.EXISTS            BloomFilter.Contains
//	BF.INFO              (in part: BloomFilter.Len)
//	BF.INSERT            (use BloomFilter.Reserve and BloomFilter.AddEach)
//	BF.LOADCHUNK         (use store.Store.RestoreKey with the result of store.Store.DumpKey)
//	BF.MADD              BloomFilter.AddEach
//	BF.MEXISTS           BloomFilter.ContainsEach
//	BF.RESERVE           BloomFilter.Reserve
//	BF.SCANDUMP          (use store.Store.DumpKey)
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
//	DELEX                String.CompareAndDelete
//	DELIFEQ              String.CompareAndDelete
//	DIGEST               (no method: String.CompareAndSwap compares the value itself)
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
//	GET                  Counter.GetFloat, String.AppendTo, String.Get, String.Update
//	GETBIT               Bitmap.Bit
//	GETDEL               String.GetDelete
//	GETEX                String.GetExpire
//	GETRANGE             String.ReadBytes
//	GETSET               String.Swap
//	HDEL                 Hash.Remove, Struct.Set, Struct.SetFields, Struct.SetFor, Struct.SetWith, Struct.Update
//	HEXISTS              Hash.Has
//	HEXPIRE              Hash.ExpireFields
//	HEXPIREAT            Hash.ExpireFieldsAt
//	HEXPIRETIME          Hash.FieldExpireTimes
//	HGET                 Hash.Get, Hash.Update
//	HGETALL              Hash.Entries, Struct.Get, Struct.Update
//	HGETDEL              Hash.GetRemove
//	HGETEX               Hash.GetExpire
//	HINCRBY              Hash.Add, Struct.Add
//	HINCRBYFLOAT         Hash.AddFloat, Struct.AddFloat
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
//	HSET                 Hash.Set, Hash.SetMany, Struct.Set, Struct.SetFields, Struct.SetFor, Struct.SetWith, Struct.Update
//	HSETEX               Hash.SetWith, Hash.Update
//	HSETNX               Hash.SetIfAbsent
//	HSTRLEN              Hash.Size
//	HTTL                 Hash.FieldTTLs
//	HVALS                Hash.Values
//	INCR                 Counter.Incr
//	INCRBY               Counter.Add, Counter.AddFor
//	INCRBYFLOAT          Counter.AddFloat
//	INCREX               (in part: Counter.AddFor)
//	INFO                 store.Store.PersistenceStatus, store.Store.ReplicationStatus, store.Store.Stats
//	JSON.ARRAPPEND       Document.Append
//	JSON.ARRINDEX        (use Document.Get)
//	JSON.ARRINSERT       (use Document.Get and Document.Set in a transaction)
//	JSON.ARRLEN          (use Document.Append with no elements)
//	JSON.ARRPOP          (use Document.Get and Document.Delete with the element's path, in a transaction)
//	JSON.ARRTRIM         (use Document.Delete with paths that select the elements outside the range)
//	JSON.CLEAR           (use Document.Set with an empty value)
//	JSON.DEBUG           (see its subcommands)
//	JSON.DEBUG HELP      (this table)
//	JSON.DEBUG MEMORY    (use store.Store.MemoryUsage)
//	JSON.DEL             Document.Delete
//	JSON.FORGET          (use Document.Delete)
//	JSON.GET             Document.Get, Document.Values
//	JSON.MERGE           Document.Merge
//	JSON.MGET            (use Document.Get in a transaction)
//	JSON.MSET            (use Document.Set in a transaction)
//	JSON.NUMINCRBY       Document.Add
//	JSON.NUMMULTBY       (use Document.Get and Document.Set in a transaction)
//	JSON.NUMPOWBY        (use Document.Get and Document.Set in a transaction)
//	JSON.OBJKEYS         (use Document.Get)
//	JSON.OBJLEN          (use Document.Get)
//	JSON.RESP            (use Document.Get)
//	JSON.SET             Document.Set
//	JSON.STRAPPEND       (use Document.Get and Document.Set in a transaction)
//	JSON.STRLEN          (use Document.Get)
//	JSON.TOGGLE          (use Document.Get and Document.Set in a transaction)
//	JSON.TYPE            Document.Exists
//	KEYS                 store.Store.Keys
//	LCS                  LCS
//	LINDEX               List.Index
//	LINSERT              List.InsertAfter, List.InsertBefore
//	LLEN                 List.Len
//	LMOVE                List.Move
//	LMPOP                PopFirst
//	LPOP                 List.PopFront, List.PopFrontN
//	LPOS                 List.IndexOf, List.Positions
//	LPUSH                List.PushFront, List.PushFrontCapped
//	LPUSHX               List.PushFrontIfPresent
//	LRANGE               List.All, List.Backward, List.Range
//	LREM                 List.Remove
//	LSET                 List.Set
//	LTRIM                List.PushBackCapped, List.PushFrontCapped, List.Trim
//	MEMORY               (see its subcommands)
//	MEMORY USAGE         store.Store.MemoryUsage
//	MGET                 GetMany, GetManyWith
//	MOVE                 store.Store.Move
//	MSET                 SetMany, SetManyWith
//	MSETEX               SetManyWith
//	MSETNX               SetManyIfAbsent
//	MULTI                store.Store.Update, store.Watch.Update
//	OBJECT               (see its subcommands)
//	OBJECT ENCODING      store.Store.Encoding
//	OBJECT FREQ          store.Store.Frequency
//	OBJECT HELP          (this table)
//	OBJECT IDLETIME      store.Store.IdleTime
//	OBJECT REFCOUNT      (no method: values are not reference-counted)
//	PERSIST              Struct.SetWith, any handle's Persist, store.Store.Persist
//	PEXPIRE              Counter.AddFor, Struct.SetFor, Struct.SetWith, any handle's Expire, store.Store.Expire
//	PEXPIREAT            Struct.SetWith, any handle's ExpireAt, store.Store.ExpireAt
//	PEXPIRETIME          store.Store.ExpireTime
//	PFADD                HyperLogLog.Add
//	PFCOUNT              HyperLogLog.Count, HyperLogLog.CountUnion
//	PFDEBUG              (no method: internal to Redis's tests)
//	PFMERGE              HyperLogLog.Merge
//	PFSELFTEST           (no method: internal to Redis's tests)
//	PSETEX               String.SetFor, String.SetWith
//	PSUBSCRIBE           Topics.Subscribe, store.Store.Events
//	PTTL                 any handle's TTL, store.Store.TTL
//	PUBLISH              Topic.Publish
//	PUBSUB               (see its subcommands)
//	PUBSUB CHANNELS      (no method: for server administration)
//	PUBSUB HELP          (this table)
//	PUBSUB NUMPAT        (no method: for server administration)
//	PUBSUB NUMSUB        Topic.Subscribers
//	PUBSUB SHARDCHANNELS (no method: for server administration)
//	PUBSUB SHARDNUMSUB   (no method: for server administration)
//	RANDOMKEY            store.Store.RandomKey
//	RENAME               store.Store.Rename
//	RENAMENX             store.Store.RenameIfAbsent
//	RESTORE              store.Store.RestoreKey
//	RPOP                 List.PopBack, List.PopBackN
//	RPOPLPUSH            List.Move
//	RPUSH                List.PushBack, List.PushBackCapped
//	RPUSHX               List.PushBackIfPresent
//	SADD                 Set.Add
//	SCAN                 store.Store.DeleteMatching, store.Store.DeletePrefix, store.Store.Scan
//	SCARD                Set.Len
//	SDIFF                Set.Diff
//	SDIFFSTORE           Set.StoreDiff
//	SELECT               store.Store.Select, store.Tx.Select
//	SET                  SetManyWith, String.CompareAndSwap, String.CompareAndSwapExpire, String.Set, String.SetFor, String.SetWith, String.SwapWith, String.Update
//	SETBIT               Bitmap.SetBit, String.SetBit
//	SETEX                String.SetFor, String.SetWith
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
//	SPUBLISH             (use Topic.Publish: a store has no shards)
//	SRANDMEMBER          Set.Random, Set.Sample, Set.SampleRepeating
//	SREM                 Set.Remove
//	SSCAN                Set.All, Set.Scan
//	STRLEN               String.Size
//	SUBSCRIBE            Topic.Subscribe
//	SUBSTR               String.ReadBytes
//	SUNION               Set.Union
//	SUNIONSTORE          Set.StoreUnion
//	SWAPDB               store.Store.SwapDB
//	TIME                 store.Store.Now
//	TOUCH                store.Store.Touch
//	TTL                  store.Store.TTL
//	TYPE                 store.Store.Type
//	UNLINK               store.Store.Delete, store.Store.DeleteMatching, store.Store.DeletePrefix
//	UNWATCH              store.Watch.Close
//	WATCH                store.Store.Watch
//	XACK                 Group.Ack, Message.Ack
//	XACKDEL              (use Group.Ack and Stream.Remove, which act as KEEPREF does)
//	XADD                 Stream.Add, Stream.AddAs, Stream.AddCapped
//	XAUTOCLAIM           Group.Messages
//	XCFGSET              (no method: configures idempotent XADD, which is for clients that retry)
//	XCLAIM               Message.Keep, Message.Release
//	XDEL                 Stream.Remove
//	XDELEX               (use Stream.Remove, which acts as KEEPREF does)
//	XGROUP               (see its subcommands)
//	XGROUP CREATE        Group.Create
//	XGROUP CREATECONSUMER (no method: a consumer is created with its first message)
//	XGROUP DELCONSUMER   Group.DeleteConsumer
//	XGROUP DESTROY       Group.Delete
//	XGROUP HELP          (this table)
//	XGROUP SETID         Group.Rewind
//	XIDMPRECORD          (no method: used for replication)
//	XINFO                (see its subcommands)
//	XINFO CONSUMERS      Group.Consumers
//	XINFO GROUPS         Group.Lag
//	XINFO HELP           (this table)
//	XINFO STREAM         (in part: Stream.Len)
//	XLEN                 Stream.Len
//	XNACK                (use Message.Release)
//	XPENDING             Group.Pending
//	XRANGE               Stream.After, Stream.Range
//	XREAD                Stream.Follow
//	XREADGROUP           Group.Messages
//	XREVRANGE            Stream.Backward
//	XSETID               (no method: used for replication)
//	XTRIM                Stream.Trim, Stream.TrimAcknowledged, Stream.TrimBefore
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
