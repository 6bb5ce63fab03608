package engine

import (
	"context"
	"slices"
	"strconv"

	"github.com/residedb/reside/internal/engine/event"
	"github.com/residedb/reside/internal/pubsub"
)

// Publish sends a message when the transaction is committed, in order with the events of what it
// does, among which it stands. It returns how many subscriptions would get it now.
func (tx *Tx) Publish(m pubsub.Message) int64 {
	before := len(tx.events)
	tx.retained += len(m.Channel) + len(m.Payload)
	tx.events = append(tx.events, Event{Name: event.Message, Key: string(m.Channel), Other: string(m.Payload), InDB: int(m.Kind)})
	tx.onUndo(func() { tx.events = tx.events[:before] }) // for which Commit looks, if nothing has changed
	return tx.eng.hub.CountReceivers(m)
}

// Publish sends a message at once, to replicas too, and returns how many subscriptions get it here.
func (e *Engine) Publish(m pubsub.Message) int64 {
	if r := e.journal.relay.Load(); r != nil {
		(*r).Publish(m)
	}
	return e.hub.Publish(m)
}

// send sends a message, or those that tell of an event, as far as that is configured (Redis: notify-keyspace-events).
func (e *Engine) send(ev *Event) {
	if ev.Name == event.Message {
		e.Publish(pubsub.Message{Kind: pubsub.Kind(ev.InDB), Channel: []byte(ev.Key), Payload: []byte(ev.Other)})
		return
	}
	classes := e.config.Load().Notify
	if classes == 0 || !e.hub.HasSubscribers() || !classes.Has(ev.Name.Class()) {
		return
	}
	if classes.Has(event.KeyspaceChannel) {
		e.publishEvent("__keyspace@", ev.DB, ev.Key, ev.Name.String())
	}
	if classes.Has(event.KeyeventChannel) {
		e.publishEvent("__keyevent@", ev.DB, ev.Name.String(), ev.Key)
	}
}

func (e *Engine) publishEvent(channel string, db int, of, what string) {
	name := append(strconv.AppendInt([]byte(channel), int64(db), 10), "__:"...)
	e.hub.Publish(pubsub.Message{Channel: append(name, of...), Payload: []byte(what)})
}

// updateNotifier lets transactions note events as long as there are to be messages of some. configMu is held.
func (e *Engine) updateNotifier(was, is event.Classes) {
	if was == 0 {
		e.replaceListeners(func(list listeners) listeners { return append(list, &e.notifier) })
	}
	if is == 0 {
		e.replaceListeners(func(list listeners) listeners {
			return slices.DeleteFunc(list, func(x *Listener) bool { return x == &e.notifier })
		})
	}
	if misses := is.Has(event.MissClass); misses != was.Has(event.MissClass) {
		e.WatchMisses(misses)
	}
}

// WatchMisses says that somebody who listens wants event.KeyMiss, too, or does not any more. As long as
// somebody does every read is run.
func (e *Engine) WatchMisses(on bool) {
	by := int64(1)
	if !on {
		by = -1
	}
	e.missListeners.Add(by)
	e.slowPath.Add(by)
}

// needsTx reports whether a read has to be run by a transaction, or must not begin. Its caller has seen that
// there is a reason to look twice.
func (e *Engine) needsTx(ctx context.Context) bool {
	return e.missListeners.Load() != 0 || e.behind.Load() || e.checkBeginSlow(ctx) != nil
}

// notifyMiss keeps a read that has found nothing, if somebody wants to hear of that. It reports
// whether the transaction has to begin again, as others read beside it.
func (tx *Tx) notifyMiss(k Key) (again bool) {
	if tx.eng.missListeners.Load() == 0 {
		return false
	}
	if tx.shared != nil {
		return true
	}
	before := len(tx.events)
	tx.notify(event.KeyMiss, None, k)
	tx.onUndo(func() { tx.events = tx.events[:before] }) // as in Publish
	return false
}
