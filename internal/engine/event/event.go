// Package event names what can happen to a key, as Redis's keyspace notifications
// do. Who changes a key notes a Name; who listens gets it, with its text and the
// letter of its class.
package event

// Name is what happened to a key.
type Name uint8

// None is no event. New stands before the first event of a key that was not there,
// Expired and Evicted are deletions by the store itself.
const (
	None Name = iota
	New
	Expired
	Evicted
)

// What happens to keys of any type.
const (
	Del Name = iota + Evicted + 1
	Expire
	Persist
	RenameFrom
	RenameTo
	MoveFrom
	MoveTo
	CopyTo
	Restore
)

// What happens to strings.
const (
	Set Name = iota + Restore + 1
	SetRange
	Append
	IncrBy
	IncrByFloat
)

// What happens to lists.
const (
	LPush Name = iota + IncrByFloat + 1
	RPush
	LPop
	RPop
	LSet
	LInsert
	LRem
	LTrim
	SortStore
)

// What happens to sets.
const (
	SAdd Name = iota + SortStore + 1
	SRem
	SPop
	SInterStore
	SUnionStore
	SDiffStore
)

// What happens to sorted sets.
const (
	ZAdd Name = iota + SDiffStore + 1
	ZIncr
	ZRem
	ZRemRangeByRank
	ZRemRangeByScore
	ZRemRangeByLex
	ZPopMin
	ZPopMax
	ZRangeStore
	ZUnionStore
	ZInterStore
	ZDiffStore
)

// What happens to hashes.
const (
	HSet Name = iota + ZDiffStore + 1
	HIncrBy
	HIncrByFloat
	HDel
	HExpire
	HPersist
	HExpired
)

// What was added later, whatever its type: the numbers of names are those of released versions.
const (
	SetBit Name = iota + HExpired + 1
	GeoSearchStore
	GeoRadiusStore
	PFAdd
	XAdd
	XDel
	XTrim
	XSetID
	XGroupCreate
	XGroupSetID
	XGroupDestroy
	XGroupCreateConsumer
	XGroupDelConsumer
	KeyMiss // a read of a key that was not there: nobody hears of it who has not asked
)

// Last is the highest name there is.
const Last = KeyMiss

// Message is what stands among events for a message that is to be published: nobody hears of it as of a key.
const Message Name = 254

// Silent is the name of a change that is part of another one: nobody hears of it.
const Silent Name = 255

var texts = [...]string{
	None: "none", New: "new", Expired: "expired", Evicted: "evicted",

	Del: "del", Expire: "expire", Persist: "persist", RenameFrom: "rename_from", RenameTo: "rename_to",
	MoveFrom: "move_from", MoveTo: "move_to", CopyTo: "copy_to", Restore: "restore",

	Set: "set", SetRange: "setrange", SetBit: "setbit", PFAdd: "pfadd", Append: "append", IncrBy: "incrby", IncrByFloat: "incrbyfloat",

	LPush: "lpush", RPush: "rpush", LPop: "lpop", RPop: "rpop", LSet: "lset", LInsert: "linsert", LRem: "lrem",
	LTrim: "ltrim", SortStore: "sortstore",

	SAdd: "sadd", SRem: "srem", SPop: "spop", SInterStore: "sinterstore", SUnionStore: "sunionstore",
	SDiffStore: "sdiffstore",

	ZAdd: "zadd", ZIncr: "zincr", ZRem: "zrem", ZRemRangeByRank: "zremrangebyrank",
	ZRemRangeByScore: "zremrangebyscore", ZRemRangeByLex: "zremrangebylex", ZPopMin: "zpopmin", ZPopMax: "zpopmax",
	GeoSearchStore: "geosearchstore", GeoRadiusStore: "georadiusstore",
	ZRangeStore: "zrangestore", ZUnionStore: "zunionstore", ZInterStore: "zinterstore", ZDiffStore: "zdiffstore",

	HSet: "hset", HIncrBy: "hincrby", HIncrByFloat: "hincrbyfloat", HDel: "hdel", HExpire: "hexpire",
	HPersist: "hpersist", HExpired: "hexpired",

	XAdd: "xadd", XDel: "xdel", XTrim: "xtrim", XSetID: "xsetid", XGroupCreate: "xgroup-create", XGroupSetID: "xgroup-setid",
	XGroupDestroy: "xgroup-destroy", XGroupCreateConsumer: "xgroup-createconsumer", XGroupDelConsumer: "xgroup-delconsumer",

	KeyMiss: "keymiss",
}

// String is Redis's name of the event.
func (n Name) String() string { return texts[n] }

// Class is the letter under which notify-keyspace-events has a group of events.
type Class byte

// The classes.
const (
	Generic      Class = 'g'
	String       Class = '$'
	List         Class = 'l'
	Sets         Class = 's'
	Hash         Class = 'h'
	ZSet         Class = 'z'
	Stream       Class = 't'
	ExpiredClass Class = 'x' // Expired
	EvictedClass Class = 'e' // Evicted
	NewClass     Class = 'n' // New, which is not among those that A stands for
	MissClass    Class = 'm' // KeyMiss, which is not either
)

// Class is the class of the event.
func (n Name) Class() Class {
	switch {
	case n == New:
		return NewClass
	case n == KeyMiss:
		return MissClass
	case n == Expired:
		return ExpiredClass
	case n == Evicted:
		return EvictedClass
	case n <= Restore:
		return Generic
	case n <= IncrByFloat, n == SetBit, n == PFAdd:
		return String
	case XAdd <= n && n <= XGroupDelConsumer:
		return Stream
	case n <= SortStore:
		return List
	case n <= SDiffStore:
		return Sets
	case n <= ZDiffStore, n == GeoSearchStore, n == GeoRadiusStore:
		return ZSet
	}
	return Hash
}
