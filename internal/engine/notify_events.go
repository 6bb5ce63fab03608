package engine

import (
	"cmp"

	"github.com/residedb/reside/internal/effect"
	"github.com/residedb/reside/internal/engine/event"
)

// Event describes a change to a key in a committed transaction.
type Event struct {
	Name   event.Name
	Key    string
	DB     int
	Kind   Kind // data type of the value
	Other  string
	InDB   int    // for a rename or move, the database of Other, the other key
	Old    *Entry // the expired or evicted entry, which is no longer modified
	Memory int64  // bytes that were accounted to Old

	fields []string // the hash fields that changed, if notify-keyspace-events has a channel for them
}

// As sets the name of the keyspace event that the next mutator sends, in place of the default for its effect. It
// returns tx. For example, INCR stores a string, but its event is event.IncrBy:
//
//	return n, tx.As(event.IncrBy).PutString(k, text, deadline)
func (tx *Tx) As(name event.Name) *Tx {
	tx.nextEvent = name
	return tx
}

// notify queues an event for delivery at commit, and returns it. If no listener wants the event, it returns nil. It
// uses the current filters, because the transaction itself may have changed notify-keyspace-events.
func (tx *Tx) notify(name event.Name, kind Kind, k Key) *Event {
	if l := tx.eng.listeners.Load(); l == nil || !l.wants(name, &k) {
		return nil
	}
	tx.retained += len(k.B)
	tx.events = append(tx.events, Event{Name: name, Key: string(k.B), DB: k.DB, Kind: kind})
	return &tx.events[len(tx.events)-1]
}

// notifyEffect queues the events that result from the effect op on the entry of key.
func (tx *Tx) notifyEffect(entry *Entry, key Key, op effect.Op, ints []int64, blobs [][]byte) {
	kind := entry.Kind()
	deletesFirst := tx.event == event.CopyTo || tx.event == event.Restore
	defaultOrSet := tx.event == event.None || tx.event == event.Set
	plainSet := op == effect.StringPut && defaultOrSet
	if tx.isNew || deletesFirst {
		tx.notify(event.New, kind, key)
	} else if op == effect.Replace || plainSet {
		tx.notifyOverwrite(key, kind)
	}

	switch name := cmp.Or(tx.event, defaultEvent(op, ints)); {
	case name == event.Silent, name == event.None:
	case op == effect.StringPut && tx.event == event.None && ints[0] != 0:
		tx.notify(event.Set, kind, key)
		tx.notify(event.Expire, kind, key)
	default:
		if ev := tx.notify(name, kind, key); ev != nil && name.Class() == event.Hash && tx.notifiesFields() {
			tx.addFields(ev, op, blobs)
		}
	}

	if deletesFirst {
		tx.notifyOverwrite(key, kind)
	}
	if !entry.linked() {
		tx.notify(event.Del, kind, key)
	}
}

// notifyOverwrite queues the events for replacing the value of k with one of the given kind, if the current mutator
// found a value there.
func (tx *Tx) notifyOverwrite(k Key, kind Kind) {
	if tx.isNew {
		return
	}
	tx.notify(event.Overwritten, kind, k)
	if kind != tx.oldKind {
		tx.notify(event.TypeChanged, kind, k)
	}
}

// notifyRemoval queues the event for the deletion of e, which must not be unlinked yet. Expiration and eviction
// events include the old value.
func (tx *Tx) notifyRemoval(name event.Name, e *Entry, k Key) {
	ev := tx.notify(name, e.Kind(), k)
	if ev != nil && (name == event.Expired || name == event.Evicted) {
		ev.Old = e.detach()
		ev.Memory = e.Memory()
	}
}

// notifyRename queues the events on both keys for a rename or move from src to dst.
func (tx *Tx) notifyRename(src, dst Key, kind Kind) {
	from, to := event.RenameFrom, event.RenameTo
	if src.DB != dst.DB {
		from, to = event.MoveFrom, event.MoveTo
	}

	tx.notify(event.New, kind, dst) // even if dst existed, because it was deleted first
	if ev := tx.notify(from, kind, src); ev != nil {
		ev.Other = string(dst.B)
		ev.InDB = dst.DB
	}
	if ev := tx.notify(to, kind, dst); ev != nil {
		ev.Other = string(src.B)
		ev.InDB = src.DB
	}
	tx.notifyOverwrite(dst, kind)
}

// defaultEvent returns the keyspace event for an effect whose command did not choose one with Tx.As. It is the
// event of the Redis command that replicas receive for the effect.
func defaultEvent(op effect.Op, ints []int64) event.Name {
	names := &defaultEvents[op]
	if len(ints) > 0 && ints[0] != 0 && names[1] != event.None {
		return names[1]
	}
	return names[0]
}

// defaultEvents holds the results of defaultEvent. The second name applies if the first integer is not 0, as for the
// tail of a list or a TTL that is set. The names are not in the tables of operations, so that only a program that
// recovers or replicates data links the code that applies effects.
var defaultEvents = [256][2]event.Name{
	effect.Delete:   {event.Del},
	effect.Deadline: {event.Persist, event.Expire},
	effect.Replace:  {event.Restore},

	effect.StringPut:   {event.Set},
	effect.StringWrite: {event.SetRange},

	effect.ListPush:   {event.LPush, event.RPush},
	effect.ListPop:    {event.LPop, event.RPop},
	effect.ListSet:    {event.LSet},
	effect.ListInsert: {event.LInsert},
	effect.ListRemove: {event.LRem},
	effect.ListTrim:   {event.LTrim},

	effect.SetAdd:    {event.SAdd},
	effect.SetRemove: {event.SRem},

	effect.ZSetPut:         {event.ZAdd},
	effect.ZSetRemove:      {event.ZRem},
	effect.ZSetRemoveRange: {event.ZRemRangeByRank},

	effect.HashPut:      {event.HSet},
	effect.HashUpdate:   {event.HSet},
	effect.HashDelete:   {event.HDel},
	effect.HashDeadline: {event.HPersist, event.HExpire},

	effect.StreamAdd:          {event.XAdd},
	effect.StreamDelete:       {event.XDel},
	effect.StreamTrim:         {event.XTrim},
	effect.StreamState:        {event.XSetID},
	effect.StreamGroupDrop:    {event.XGroupDestroy},
	effect.StreamConsumerDrop: {event.XGroupDelConsumer},

	effect.JSONPut:    {event.JSONSet},
	effect.JSONRemove: {event.JSONDel},
	effect.JSONInsert: {event.JSONArrInsert},
	effect.JSONCut:    {event.JSONArrTrim},
	effect.JSONExtend: {event.JSONStrAppend},

	effect.BloomCreate: {event.BloomReserve},
	effect.BloomAdd:    {event.BloomAdd},
	effect.BloomWrite:  {event.BloomAdd},
}

// deliverEvents passes the queued events to all listeners, and publishes the queued messages and keyspace
// notifications.
func (tx *Tx) deliverEvents() {
	if len(tx.events) == 0 {
		return
	}
	tx.callListeners(tx.events)
	for i := range tx.events {
		tx.eng.send(&tx.events[i])
	}
	tx.events = resetSlice(tx.events)
}

func (tx *Tx) callListeners(events []Event) {
	if tx.listeners == nil {
		return
	}
	for _, s := range tx.listeners.list {
		if s.listener != nil {
			s.listener(events)
		}
	}
}
