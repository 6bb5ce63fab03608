package engine

import (
	"context"
	"slices"

	"github.com/residedb/reside/internal/base/glob"
	"github.com/residedb/reside/internal/engine/event"
)

// A Listener receives the events of each transaction, in order, at commit and while the keys are still locked. It
// must not retain the slice, must return quickly, and must not call the engine. A nil slice means that SwapData has
// replaced all keys.
type Listener func([]Event)

// An EventFilter selects keyspace events. The engine does not build an event that no listener's filter selects.
type EventFilter struct {
	Names   event.Names
	DB      int    // the database, unless AllDBs is set
	AllDBs  bool   // select the events of every database
	Pattern []byte // a glob pattern for the key; "*" selects every key
}

// Selects reports whether f selects the event with the given name on a key in database db.
func (f *EventFilter) Selects(name event.Name, db int, key []byte) bool {
	inDB := f.AllDBs || f.DB == db
	if !f.Names[name] || !inDB {
		return false
	}
	return glob.All(f.Pattern) || glob.Match(f.Pattern, key)
}

// filterByName returns a filter for all keys that selects the events for which selected returns true.
func filterByName(selected func(event.Name) bool) *EventFilter {
	f := &EventFilter{AllDBs: true, Pattern: []byte("*")}
	for name := event.None + 1; name <= event.Last; name++ {
		f.Names[name] = selected(name)
	}
	return f
}

// A subscription is a registered listener.
type subscription struct {
	filter   *EventFilter
	listener Listener // nil for the subscription that stands for notify-keyspace-events
}

// listeners is an immutable set of subscriptions. The engine's pointer to it is nil if there are none.
type listeners struct {
	list  []*subscription
	names event.Names // the union of the filters' names
}

// wants reports whether any listener wants the event with the given name on k.
func (l *listeners) wants(name event.Name, k *Key) bool { return l.names[name] && l.selects(name, k) }

func (l *listeners) selects(name event.Name, k *Key) bool {
	for _, s := range l.list {
		if s.filter.Selects(name, k.DB, k.B) {
			return true
		}
	}
	return false
}

// wantsWrite reports whether any listener wants the event name on k, or one of the events that may accompany it.
// isNew says whether the write creates the key, and setsTTL whether it sets a TTL.
func (l *listeners) wantsWrite(k *Key, name event.Name, isNew, setsTTL bool) bool {
	switch {
	case l.wants(name, k):
		return true
	case isNew && l.wants(event.New, k):
		return true
	case setsTTL && l.wants(event.Expire, k):
		return true
	case name == event.Set && l.wants(event.Overwritten, k):
		return true
	}
	return l.names[event.Del] && event.RemovesElements(name) && l.selects(event.Del, k)
}

// Listen registers listener for the events that f selects, in every transaction that commits after Listen
// returns, until stop is called. The listener also receives the events that other listeners want. The events of a
// transaction that is in progress when stop is called may still be delivered. A nil f selects all events. The
// caller must not modify f.
//
// A transaction that began before Listen may not be recording events, so Listen waits for all such
// transactions to end. If ctx is done first, it returns an error and registers nothing.
func (e *Engine) Listen(ctx context.Context, f *EventFilter, listener Listener) (stop func(), err error) {
	if f == nil {
		f = filterByName(func(event.Name) bool { return true })
	}
	replace := func(old, sub *subscription) {
		e.configMu.Lock()
		defer e.configMu.Unlock()
		e.replaceSubscription(old, sub)
	}

	sub := &subscription{f, listener}
	replace(nil, sub)
	tx, err := e.begin(ctx, &plan{all: true, reader: true})
	if err != nil {
		replace(sub, nil)
		return nil, err
	}
	tx.unlock()
	return func() { replace(sub, nil) }, nil
}

// replaceSubscription removes old from the engine's listeners and adds sub. Either may be nil. configMu must be held.
func (e *Engine) replaceSubscription(old, sub *subscription) {
	l := new(listeners)
	if was := e.listeners.Load(); was != nil {
		l.list = slices.DeleteFunc(slices.Clone(was.list), func(s *subscription) bool { return s == old })
	}
	if sub != nil {
		l.list = append(l.list, sub)
	}

	for _, s := range l.list {
		for name, selected := range s.filter.Names {
			l.names[name] = l.names[name] || selected
		}
	}
	if len(l.list) == 0 {
		l = nil
	}
	e.listeners.Store(l)
}
