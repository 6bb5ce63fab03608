package engine

import (
	"context"
	"slices"
	"strconv"

	"github.com/residedb/reside/internal/engine/event"
	"github.com/residedb/reside/internal/pubsub"
)

// Publish queues m to be published at commit, in order with the transaction's events. It returns the number of
// subscriptions that would receive it now.
func (tx *Tx) Publish(m pubsub.Message) int64 {
	before := len(tx.events)
	tx.retained += len(m.Channel) + len(m.Payload)
	tx.events = append(tx.events, Event{
		Name:  event.Message,
		Key:   string(m.Channel),
		Other: string(m.Payload),
		InDB:  int(m.Kind),
	})
	tx.onUndo(func() { tx.events = tx.events[:before] }) // also makes Commit publish if nothing changed
	return tx.eng.Hub().CountReceivers(m)
}

// HasMessages reports whether the transaction has called Publish. A message cannot be taken back after the commit, so
// its sender must then wait in AwaitCommit as a writer does.
func (tx *Tx) HasMessages() bool {
	return slices.ContainsFunc(tx.events, func(ev Event) bool { return ev.Name == event.Message })
}

// Publish publishes m immediately, to replicas too, and returns the number of local subscriptions that receive it.
func (e *Engine) Publish(m pubsub.Message) int64 {
	if e.broker != nil {
		return e.broker.Publish(m)
	}
	if propagator := e.journal.propagator.Load(); propagator != nil {
		(*propagator).Publish(m)
	}
	return e.hub.Publish(m)
}

// send publishes ev to pub/sub subscribers. If ev is a queued PUBLISH message, it goes to its own channel.
// Otherwise send publishes the keyspace notifications that notify-keyspace-events enables.
func (e *Engine) send(ev *Event) {
	if ev.Name == event.Message {
		e.Publish(pubsub.Message{Kind: pubsub.Kind(ev.InDB), Channel: []byte(ev.Key), Payload: []byte(ev.Other)})
		return
	}

	classes := e.config.Load().Notify
	if classes == 0 || !e.Hub().HasSubscribers() || !classes.Has(ev.Name.Class()) {
		return
	}
	if classes.Has(event.KeyspaceChannel) {
		e.publishEvent("__keyspace@", ev.DB, ev.Key, ev.Name.String())
	}
	if classes.Has(event.KeyeventChannel) {
		e.publishEvent("__keyevent@", ev.DB, ev.Name.String(), ev.Key)
	}
	if len(ev.fields) > 0 {
		e.publishFields(ev, classes)
	}
}

func (e *Engine) publishEvent(channel string, db int, suffix, payload string) {
	name := append(strconv.AppendInt([]byte(channel), int64(db), 10), "__:"...)
	m := pubsub.Message{Channel: append(name, suffix...), Payload: []byte(payload)}
	if e.broker != nil {
		e.broker.Notify(m)
		return
	}
	e.hub.Publish(m)
}

// updateNotifier handles a change of notify-keyspace-events; its parameters are the old and the new setting.
// Keyspace notifications are built from the events that transactions record, and transactions record only the events
// that a subscription selects. updateNotifier therefore maintains a subscription for the enabled classes. configMu
// must be held.
func (e *Engine) updateNotifier(old, classes event.Classes) {
	var sub *subscription
	if classes != 0 {
		sub = &subscription{filter: filterByName(func(name event.Name) bool { return classes.Has(name.Class()) })}
	}
	e.replaceSubscription(e.notifier, sub)
	e.notifier = sub

	if misses := classes.Has(event.MissClass); misses != old.Has(event.MissClass) {
		e.WatchMisses(misses)
	}
}

// WatchMisses increments the number of listeners that want event.KeyMiss if on is true, and decrements it
// otherwise. Only transactions send that event, so while the number is positive, the fast paths are off and every
// read uses a transaction.
func (e *Engine) WatchMisses(on bool) {
	by := int64(1)
	if !on {
		by = -1
	}
	e.missListeners.Add(by)
	e.slowPath.Add(by)
}

// needsTx reports whether a call must use a transaction instead of a fast path. That is the case if a
// listener wants key-miss events, or if the call must fail, for example because the engine is closed. As an
// optimization, callers skip this check while e.slowPath is 0.
func (e *Engine) needsTx(ctx context.Context) bool {
	return e.missListeners.Load() != 0 || e.behind.Load() || e.firstSync.Load() != nil || e.checkBeginSlow(ctx) != nil
}

// notifyMiss queues event.KeyMiss for k if a listener wants it. It may return ErrRestart.
func (tx *Tx) notifyMiss(k Key) error {
	if tx.eng.missListeners.Load() == 0 {
		return nil
	}
	if err := tx.needExclusive(); err != nil {
		return err
	}
	before := len(tx.events)
	tx.notify(event.KeyMiss, None, k)
	tx.onUndo(func() { tx.events = tx.events[:before] }) // as in Publish
	return nil
}
