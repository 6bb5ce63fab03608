package store

import (
	"strings"

	"github.com/residedb/reside/internal/base/errs"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/engine/event"
)

// An EventName identifies a kind of keyspace event, as Redis's keyspace notifications name it. Commands cause the
// same events as in Redis: INCR causes EventIncrBy, and an LPOP that removes the last element of a list causes
// EventLPop and EventDel.
type EventName uint8

// String returns Redis's name of the event, such as "set", "expired" or "rename_from".
func (n EventName) String() string { return event.Name(n).String() }

// Events of keys of any type.
const (
	EventNew        EventName = EventName(event.New)        // precedes a new key's first event; only on request
	EventExpired    EventName = EventName(event.Expired)    // the key expired and was deleted
	EventEvicted    EventName = EventName(event.Evicted)    // the key was evicted to stay within MaxMemory
	EventDel        EventName = EventName(event.Del)        // the key was deleted, or its collection became empty
	EventExpire     EventName = EventName(event.Expire)     // EXPIRE commands, GETEX; follows EventSet with a TTL
	EventPersist    EventName = EventName(event.Persist)    // PERSIST, GETEX
	EventRenameFrom EventName = EventName(event.RenameFrom) // RENAME and RENAMENX, under the old name
	EventRenameTo   EventName = EventName(event.RenameTo)   // RENAME and RENAMENX, under the new name
	EventMoveFrom   EventName = EventName(event.MoveFrom)   // MOVE, in the source database
	EventMoveTo     EventName = EventName(event.MoveTo)     // MOVE, in the destination database
	EventCopyTo     EventName = EventName(event.CopyTo)     // COPY, for the destination key
	EventRestore    EventName = EventName(event.Restore)    // RESTORE and Store.Import
)

// EventKeyMiss reports that a read did not find its key. It is delivered only on request, because it slows down
// reads.
const EventKeyMiss EventName = EventName(event.KeyMiss)

// Events that accompany a write that replaces the whole value of an existing key, such as SET, RENAME or SUNIONSTORE.
// They are delivered only on request.
const (
	EventOverwritten EventName = EventName(event.Overwritten) // the value was replaced
	EventTypeChanged EventName = EventName(event.TypeChanged) // follows EventOverwritten if the type has changed
)

// Events of strings.
const (
	EventSet         EventName = EventName(event.Set)         // SET, GETSET, MSET and their variants
	EventSetRange    EventName = EventName(event.SetRange)    // SETRANGE
	EventSetBit      EventName = EventName(event.SetBit)      // SETBIT
	EventPFAdd       EventName = EventName(event.PFAdd)       // PFADD, PFMERGE
	EventAppend      EventName = EventName(event.Append)      // APPEND
	EventIncrBy      EventName = EventName(event.IncrBy)      // INCR, INCRBY, DECR, DECRBY
	EventIncrByFloat EventName = EventName(event.IncrByFloat) // INCRBYFLOAT
)

// Events of lists.
const (
	EventLPush     EventName = EventName(event.LPush)     // LPUSH, LPUSHX, and LMOVE to the head
	EventRPush     EventName = EventName(event.RPush)     // RPUSH, RPUSHX, and LMOVE to the tail
	EventLPop      EventName = EventName(event.LPop)      // LPOP, LMPOP and LMOVE from the head, blocking or not
	EventRPop      EventName = EventName(event.RPop)      // RPOP, LMPOP and LMOVE from the tail, blocking or not
	EventLSet      EventName = EventName(event.LSet)      // LSET
	EventLInsert   EventName = EventName(event.LInsert)   // LINSERT
	EventLRem      EventName = EventName(event.LRem)      // LREM
	EventLTrim     EventName = EventName(event.LTrim)     // LTRIM
	EventSortStore EventName = EventName(event.SortStore) // SORT with STORE
)

// Events of sets.
const (
	EventSAdd        EventName = EventName(event.SAdd)        // SADD, and SMOVE for the destination
	EventSRem        EventName = EventName(event.SRem)        // SREM, and SMOVE for the source
	EventSPop        EventName = EventName(event.SPop)        // SPOP
	EventSInterStore EventName = EventName(event.SInterStore) // SINTERSTORE
	EventSUnionStore EventName = EventName(event.SUnionStore) // SUNIONSTORE
	EventSDiffStore  EventName = EventName(event.SDiffStore)  // SDIFFSTORE
)

// Events of sorted sets.
const (
	EventZAdd             EventName = EventName(event.ZAdd)             // ZADD, GEOADD
	EventZIncr            EventName = EventName(event.ZIncr)            // ZINCRBY, and ZADD with INCR
	EventZRem             EventName = EventName(event.ZRem)             // ZREM
	EventZRemRangeByRank  EventName = EventName(event.ZRemRangeByRank)  // ZREMRANGEBYRANK
	EventZRemRangeByScore EventName = EventName(event.ZRemRangeByScore) // ZREMRANGEBYSCORE
	EventZRemRangeByLex   EventName = EventName(event.ZRemRangeByLex)   // ZREMRANGEBYLEX
	EventZPopMin          EventName = EventName(event.ZPopMin)          // ZPOPMIN, ZMPOP, and their blocking forms
	EventZPopMax          EventName = EventName(event.ZPopMax)          // ZPOPMAX, ZMPOP, and their blocking forms
	EventZRangeStore      EventName = EventName(event.ZRangeStore)      // ZRANGESTORE
	EventZUnionStore      EventName = EventName(event.ZUnionStore)      // ZUNIONSTORE
	EventZInterStore      EventName = EventName(event.ZInterStore)      // ZINTERSTORE
	EventZDiffStore       EventName = EventName(event.ZDiffStore)       // ZDIFFSTORE
	EventGeoSearchStore   EventName = EventName(event.GeoSearchStore)   // GEOSEARCHSTORE
	EventGeoRadiusStore   EventName = EventName(event.GeoRadiusStore)   // GEORADIUS[BYMEMBER] with STORE or STOREDIST
)

// Events of hashes.
const (
	EventHSet         EventName = EventName(event.HSet)         // HSET, HMSET, HSETNX, HSETEX
	EventHIncrBy      EventName = EventName(event.HIncrBy)      // HINCRBY
	EventHIncrByFloat EventName = EventName(event.HIncrByFloat) // HINCRBYFLOAT
	EventHDel         EventName = EventName(event.HDel)         // HDEL, HGETDEL
	EventHExpire      EventName = EventName(event.HExpire)      // the HEXPIRE commands, HGETEX, HSETEX
	EventHPersist     EventName = EventName(event.HPersist)     // HPERSIST, HGETEX
	EventHExpired     EventName = EventName(event.HExpired)     // fields expired and were deleted
)

// Events of streams.
const (
	EventXAdd   EventName = EventName(event.XAdd)   // XADD
	EventXDel   EventName = EventName(event.XDel)   // XDEL
	EventXTrim  EventName = EventName(event.XTrim)  // XTRIM, and XADD that trims
	EventXSetID EventName = EventName(event.XSetID) // XSETID
)

// An Event reports a change to a key.
type Event struct {
	Name EventName // the kind of change
	Key  string    // the name of the key
	DB   int       // the database of the key
	Type Type      // the type of the key's value, or of its last value if it was deleted

	// Other and OtherDB identify the other key of a rename or move: the destination for EventRenameFrom and
	// EventMoveFrom, and the source for EventRenameTo and EventMoveTo.
	Other   string
	OtherDB int

	// Old is the value that the key held when it expired or was evicted. It is empty for other events.
	Old OldValue
}

// ErrGap matches the error that reports lost events, or lost messages of a types.Topic. That error is a *GapError.
var ErrGap = errs.ErrGap

// A GapError takes the place of events or messages that were dropped, because the subscriber was too slow, its
// connection to a server was interrupted, or all data was replaced. State derived from earlier events must be read
// again. Its only field, Lost int64, is the number dropped for a slow subscriber, and otherwise 0, because the number
// is unknown.
type GapError = errs.GapError

// newEvent converts an engine event. It copies the key names, because the engine's strings would retain the whole
// entry in memory.
func newEvent(e *engine.Event) Event {
	return Event{
		Name: EventName(e.Name), Key: strings.Clone(e.Key), DB: e.DB, Type: Type(e.Kind.String()),
		Other: strings.Clone(e.Other), OtherDB: e.InDB, Old: OldValue{e.Old},
	}
}

// Events of JSON documents.
const (
	EventJSONSet       EventName = EventName(event.JSONSet)       // JSON.SET
	EventJSONMSet      EventName = EventName(event.JSONMSet)      // JSON.MSET
	EventJSONMerge     EventName = EventName(event.JSONMerge)     // JSON.MERGE
	EventJSONDel       EventName = EventName(event.JSONDel)       // JSON.DEL, JSON.FORGET
	EventJSONClear     EventName = EventName(event.JSONClear)     // JSON.CLEAR
	EventJSONNumIncrBy EventName = EventName(event.JSONNumIncrBy) // JSON.NUMINCRBY
	EventJSONNumMultBy EventName = EventName(event.JSONNumMultBy) // JSON.NUMMULTBY
	EventJSONNumPowBy  EventName = EventName(event.JSONNumPowBy)  // JSON.NUMPOWBY
	EventJSONToggle    EventName = EventName(event.JSONToggle)    // JSON.TOGGLE
	EventJSONStrAppend EventName = EventName(event.JSONStrAppend) // JSON.STRAPPEND
	EventJSONArrAppend EventName = EventName(event.JSONArrAppend) // JSON.ARRAPPEND
	EventJSONArrInsert EventName = EventName(event.JSONArrInsert) // JSON.ARRINSERT
	EventJSONArrPop    EventName = EventName(event.JSONArrPop)    // JSON.ARRPOP
	EventJSONArrTrim   EventName = EventName(event.JSONArrTrim)   // JSON.ARRTRIM
)

// Events of Bloom filters. Redis has none, so their texts are those of Valkey.
const (
	EventBloomReserve EventName = EventName(event.BloomReserve) // the creation of a filter
	EventBloomAdd     EventName = EventName(event.BloomAdd)     // BF.ADD, BF.MADD, BF.INSERT of a new item; BF.LOADCHUNK
)
