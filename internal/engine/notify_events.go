package engine

import (
	"context"
	"slices"

	"github.com/residedb/reside/internal/effect"
	"github.com/residedb/reside/internal/engine/event"
)

// Event is what happened to a key in a transaction that is committed.
type Event struct {
	Name   event.Name
	Key    string
	DB     int
	Kind   Kind // of the value
	Other  string
	InDB   int    // of a rename or a move: the other name and its database
	Old    *Entry // what expired or was evicted; nobody changes it any more
	Memory int64  // bytes that Old was accounted for
}

// Listener hears what happened in each transaction, in order, when it is committed and
// while its keys are locked. It copies what it keeps of the slice, returns
// quickly, and never calls the engine.
type Listener func([]Event)

// listeners are those who listen; nil while nobody does. It is never modified.
type listeners []*Listener

// Listen lets the listener hear of every transaction that is committed after Listen has
// returned, until stop is called; a transaction under way then may still come.
// Those that began before are waited for, one stripe after another; on an error of ctx
// nobody listens.
func (e *Engine) Listen(ctx context.Context, to Listener) (stop func(), err error) {
	e.changeListeners(func(list listeners) listeners { return append(list, &to) })
	stop = func() {
		e.changeListeners(func(list listeners) listeners {
			return slices.DeleteFunc(list, func(x *Listener) bool { return x == &to })
		})
	}
	for _, s := range e.all {
		tx, err := e.beginOne(ctx, s)
		if err != nil {
			stop()
			return nil, err
		}
		tx.unlock()
	}
	return stop, nil
}

func (e *Engine) changeListeners(change func(listeners) listeners) {
	e.configMu.Lock()
	defer e.configMu.Unlock()
	e.replaceListeners(change)
}

// replaceListeners is changeListeners for who has configMu.
func (e *Engine) replaceListeners(change func(listeners) listeners) {
	var list listeners
	if old := e.listeners.Load(); old != nil {
		list = slices.Clone(*old)
	}
	if list = change(list); len(list) == 0 {
		e.listeners.Store(nil)
		return
	}
	e.listeners.Store(&list)
}

// As gives the event of the next mutator another name than the one that follows
// from its effect: INCR puts a string, and what happens is event.IncrBy.
//
//	return n, tx.As(event.IncrBy).PutString(k, text, deadline)
func (tx *Tx) As(name event.Name) *Tx {
	tx.nextEvent = name
	return tx
}

// notify keeps an event for the commit. Its caller has seen that somebody listens.
func (tx *Tx) notify(name event.Name, kind Kind, k Key) *Event {
	tx.retained += len(k.B)
	tx.events = append(tx.events, Event{Name: name, Key: string(k.B), DB: k.DB, Kind: kind})
	return &tx.events[len(tx.events)-1]
}

// notifyEffect keeps what an effect on an entry has for events.
func (tx *Tx) notifyEffect(e *Entry, k Key, op effect.Op, ints []int64) {
	kind := e.Kind()
	if tx.isNew || tx.event == event.CopyTo || tx.event == event.Restore { // which delete before they write
		tx.notify(event.New, kind, k)
	}
	switch name := tx.event; {
	case name == event.Silent:
	case name != event.None:
		tx.notify(name, kind, k)
	case op == effect.StringPut && ints[0] != 0:
		tx.notify(event.Set, kind, k)
		tx.notify(event.Expire, kind, k)
	default:
		if name := defaultEvent(op, ints); name != event.None {
			tx.notify(name, kind, k)
		}
	}
	if !e.linked() {
		tx.notify(event.Del, kind, k)
	}
}

// notifyRemoval keeps the deletion of an entry, which is there still; what the store
// deletes by itself goes with its value.
func (tx *Tx) notifyRemoval(name event.Name, e *Entry, k Key) {
	ev := tx.notify(name, e.Kind(), k)
	if name == event.Expired || name == event.Evicted {
		ev.Old, ev.Memory = e.detach(), e.Memory()
	}
}

// notifyRename keeps what happens to the two names when an entry moves.
func (tx *Tx) notifyRename(src, dst Key, kind Kind) {
	from, to := event.RenameFrom, event.RenameTo
	if src.DB != dst.DB {
		from, to = event.MoveFrom, event.MoveTo
	}
	tx.notify(event.New, kind, dst) // also where there was one: it went first
	ev := tx.notify(from, kind, src)
	ev.Other, ev.InDB = string(dst.B), dst.DB
	ev = tx.notify(to, kind, dst)
	ev.Other, ev.InDB = string(src.B), src.DB
}

// defaultEvent is what an effect is called where no command has another name for it: as
// the command would be that it is written as.
func defaultEvent(op effect.Op, ints []int64) event.Name {
	names := &operationOf(op).events
	if len(ints) > 0 && ints[0] != 0 && names[1] != event.None {
		return names[1]
	}
	return names[0]
}

// fixedEvent is the name of what an effect does, whatever its numbers are.
func fixedEvent(name event.Name) [2]event.Name { return [2]event.Name{name} }

// deliverEvents tells everybody who listens what happened, and sends messages.
func (tx *Tx) deliverEvents() {
	if len(tx.events) == 0 {
		return
	}
	if tx.listeners != nil {
		for _, l := range *tx.listeners {
			(*l)(tx.events)
		}
	}
	for i := range tx.events {
		tx.eng.send(&tx.events[i])
	}
	tx.events = resetSlice(tx.events)
}
