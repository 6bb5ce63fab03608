package store

import (
	"errors"
	"fmt"
	"strings"

	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/engine/event"
)

// EventName is what happened to a key, as Redis's keyspace notifications name it. A command
// tells of itself as in Redis: INCR is EventIncrBy, and the LPOP that takes the last element
// of a list is EventLPop and EventDel. It is a uint8 with the methods
//
//	String() string   // Redis's name: "set", "expired", "rename_from"
//	Class() Class     // the letter of its group in notify-keyspace-events, a byte: '$', 'x', 'g'
type EventName = event.Name

// What the store does by itself, and what happens to keys of any type.
const (
	EventNew        = event.New        // stands before the first event of a key that was not there; only who asks for it gets it
	EventExpired    = event.Expired    // deleted, as its time had come
	EventEvicted    = event.Evicted    // deleted to keep MaxMemory
	EventDel        = event.Del        // also of a collection that became empty
	EventExpire     = event.Expire     // EXPIRE and its kin, GETEX, and behind EventSet a SET with a time to live
	EventPersist    = event.Persist    // PERSIST, GETEX
	EventRenameFrom = event.RenameFrom // RENAME and RENAMENX, under the old name
	EventRenameTo   = event.RenameTo   // RENAME and RENAMENX, under the new name
	EventMoveFrom   = event.MoveFrom   // MOVE, in the database that the key has left
	EventMoveTo     = event.MoveTo     // MOVE, in the database where it is now
	EventCopyTo     = event.CopyTo     // COPY, of the key that was made
	EventRestore    = event.Restore    // RESTORE and Store.Import, of the key that was made
)

// EventKeyMiss says that a read did not find the key. It is no change, and keeps reads from being as fast as
// they are otherwise; only who asks for it gets it.
const EventKeyMiss = event.KeyMiss

// What happens to strings.
const (
	EventSet         = event.Set         // SET, GETSET, MSET and their kin
	EventSetRange    = event.SetRange    // SETRANGE
	EventSetBit      = event.SetBit      // SETBIT
	EventPFAdd       = event.PFAdd       // PFADD, PFMERGE
	EventAppend      = event.Append      // APPEND
	EventIncrBy      = event.IncrBy      // INCR, INCRBY, DECR, DECRBY
	EventIncrByFloat = event.IncrByFloat // INCRBYFLOAT
)

// What happens to lists.
const (
	EventLPush     = event.LPush     // LPUSH, LPUSHX, and LMOVE to the head
	EventRPush     = event.RPush     // RPUSH, RPUSHX, and LMOVE to the tail
	EventLPop      = event.LPop      // LPOP, LMPOP and LMOVE from the head, and what waits for elements there
	EventRPop      = event.RPop      // RPOP, LMPOP and LMOVE from the tail, and what waits for elements there
	EventLSet      = event.LSet      // LSET
	EventLInsert   = event.LInsert   // LINSERT
	EventLRem      = event.LRem      // LREM
	EventLTrim     = event.LTrim     // LTRIM
	EventSortStore = event.SortStore // SORT with STORE
)

// What happens to sets.
const (
	EventSAdd        = event.SAdd        // SADD, and SMOVE for the set that gets the member
	EventSRem        = event.SRem        // SREM, and SMOVE for the set that loses it
	EventSPop        = event.SPop        // SPOP
	EventSInterStore = event.SInterStore // SINTERSTORE
	EventSUnionStore = event.SUnionStore // SUNIONSTORE
	EventSDiffStore  = event.SDiffStore  // SDIFFSTORE
)

// What happens to sorted sets.
const (
	EventZAdd             = event.ZAdd             // ZADD, GEOADD
	EventZIncr            = event.ZIncr            // ZINCRBY, and ZADD with INCR
	EventZRem             = event.ZRem             // ZREM
	EventZRemRangeByRank  = event.ZRemRangeByRank  // ZREMRANGEBYRANK
	EventZRemRangeByScore = event.ZRemRangeByScore // ZREMRANGEBYSCORE
	EventZRemRangeByLex   = event.ZRemRangeByLex   // ZREMRANGEBYLEX
	EventZPopMin          = event.ZPopMin          // ZPOPMIN, ZMPOP, and what waits for them
	EventZPopMax          = event.ZPopMax          // ZPOPMAX, ZMPOP, and what waits for them
	EventZRangeStore      = event.ZRangeStore      // ZRANGESTORE
	EventZUnionStore      = event.ZUnionStore      // ZUNIONSTORE
	EventZInterStore      = event.ZInterStore      // ZINTERSTORE
	EventZDiffStore       = event.ZDiffStore       // ZDIFFSTORE
	EventGeoSearchStore   = event.GeoSearchStore   // GEOSEARCHSTORE
	EventGeoRadiusStore   = event.GeoRadiusStore   // GEORADIUS and GEORADIUSBYMEMBER with STORE or STOREDIST
)

// What happens to hashes.
const (
	EventHSet         = event.HSet         // HSET, HMSET, HSETNX, HSETEX
	EventHIncrBy      = event.HIncrBy      // HINCRBY
	EventHIncrByFloat = event.HIncrByFloat // HINCRBYFLOAT
	EventHDel         = event.HDel         // HDEL, HGETDEL
	EventHExpire      = event.HExpire      // HEXPIRE and its kin, HGETEX, HSETEX
	EventHPersist     = event.HPersist     // HPERSIST, HGETEX
	EventHExpired     = event.HExpired     // of fields, by the store itself
)

// What happens to streams.
const (
	EventXAdd   = event.XAdd   // XADD
	EventXDel   = event.XDel   // XDEL
	EventXTrim  = event.XTrim  // XTRIM, and XADD that trims
	EventXSetID = event.XSetID // XSETID
)

// Event is a change of a key.
type Event struct {
	Name EventName // what has happened
	Key  string    // without its database
	DB   int       // the database of the key
	Type Type      // of the value that the key has, or had if it is gone

	// Other and OtherDB are the key's other name: of EventRenameFrom and
	// EventMoveFrom the new one, of EventRenameTo and EventMoveTo the old one.
	Other   string
	OtherDB int

	// Old is what the key held when it expired or was evicted; nothing for other
	// events.
	Old OldValue
}

// ErrGap matches the error that reports lost events, or lost messages of a types.Topic. That error is a *GapError.
var ErrGap = errors.New("reside: events or messages were dropped")

// GapError marks the place in a stream of events or messages where some are missing, because the subscriber was too
// slow or its connection to a server was interrupted. State derived from earlier ones must be read again.
type GapError struct {
	Lost int64 // the number dropped for a slow subscriber; 0 after an interrupted connection, where it is unknown
}

// Error names the cause, and the number lost if it is known.
func (e *GapError) Error() string {
	if e.Lost == 0 {
		return "reside: messages may have been lost: the connection to the server was interrupted"
	}
	return fmt.Sprintf("reside: subscriber too slow: events or messages dropped: %d", e.Lost)
}

// Is makes a GapError an ErrGap.
func (e *GapError) Is(target error) bool { return target == ErrGap }

// newEvent copies the names: those of the engine keep the whole key in memory.
func newEvent(e *engine.Event) Event {
	return Event{
		Name: e.Name, Key: strings.Clone(e.Key), DB: e.DB, Type: Type(e.Kind.String()),
		Other: strings.Clone(e.Other), OtherDB: e.InDB, Old: OldValue{e.Old},
	}
}
