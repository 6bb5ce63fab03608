// Package overcommit limits the keys that a queue's handlers may add to a full store.
//
// A store that is full of jobs gains room only when handlers succeed, and they may need a lock or a limiter to do so.
// A full store rejects a script only if its first write may add data, so a script that begins with another write, such
// as a deletion, can exceed the limit. A budget bounds the excess.
//
// A caller first makes its usual call. If the store is full, it reserves the key in its context's budget, repeats the
// call in the form that the store accepts, and ends the reservation with the time for which the key may still exist.
package overcommit

import (
	"context"
	"maps"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// The size of a budget in each store, in keys with short names.
const (
	baseKeys      = 1000
	keysPerWorker = 4
	// maxCounters has room for the token counters of all 16,384 hash slots, and for their floors.
	maxCounters = 17_000
	// bytesPerKey is the length of name for which a key counts once more.
	bytesPerKey = 128
	// keyMemory is about the memory of a key with a short name.
	keyMemory = 100
)

// Forever is the TTL of a key that does not expire.
const Forever = 100 * 365 * 24 * time.Hour

// A Store identifies a store, and provides the time by which its keys expire. It must be comparable.
type Store interface{ Wall() time.Time }

// A Key identifies a key. It also stands for the few auxiliary keys that are named after it.
type Key struct {
	Store Store
	DB    int
	Name  string
	// Counter is true for a token counter. Counters outlive their locks and would crowd out all other keys, so they
	// have their own limit.
	Counter bool
}

func (k Key) cost() int { return 1 + len(k.Name)/bytesPerKey }

type contextKey struct{}

// With returns a copy of ctx that has a new budget for the given number of workers.
func With(ctx context.Context, workers int) context.Context {
	b := &budget{maxKeys: baseKeys + keysPerWorker*workers, accounts: map[accountID]*account{}}
	return context.WithValue(ctx, contextKey{}, b)
}

// HasBudget reports whether ctx is derived from a result of With.
func HasBudget(ctx context.Context) bool { return ctx.Value(contextKey{}) != nil }

// Credit records that a deleted job has freed size bytes. Keys of that size no longer count toward the budget of ctx,
// so a backlog drains even if each job leaves a key with a long TTL.
func Credit(ctx context.Context, size int64) {
	// Credit accumulates while the store has room too, so it is limited to the size of the budget.
	if b, ok := ctx.Value(contextKey{}).(*budget); ok {
		if room := int64(b.maxKeys) - b.credit.Load(); room > 0 {
			b.credit.Add(min(size/keyMemory, room))
		}
	}
}

// A budget has two accounts for each store that was found full.
type budget struct {
	maxKeys int
	credit  atomic.Int64 // the number of keys whose memory has been freed elsewhere

	mu       sync.Mutex
	accounts map[accountID]*account
}

type accountID struct {
	store    Store
	counters bool
}

func (b *budget) accountOf(key Key) *account {
	b.mu.Lock()
	defer b.mu.Unlock()
	id := accountID{key.Store, key.Counter}
	a := b.accounts[id]
	if a == nil {
		a = &account{free: b.maxKeys, entries: map[Key]*entry{}}
		if key.Counter {
			a.free = maxCounters
		}
		b.accounts[id] = a
	}
	return a
}

// An account is a bounded set of keys.
type account struct {
	mu        sync.Mutex // also guards the entries' fields
	free      int
	entries   map[Key]*entry
	nextSweep time.Time // no entry without reservations expires earlier
}

// An entry is a key that may exist in the store. It remains until its reservations have ended and it has expired.
type entry struct {
	account      *account
	key          Key
	reservations int
	expires      time.Time
}

// sweep removes the expired entries. The caller must hold a.mu.
func (a *account) sweep(now time.Time) {
	if now.Before(a.nextSweep) {
		return
	}
	a.nextSweep = now.Add(Forever)
	maps.DeleteFunc(a.entries, func(_ Key, e *entry) bool { return a.reclaim(e, now) })
}

// spend uses credit to remove entries without reservations, until the account has room for cost. The caller must hold
// a.mu.
func (a *account) spend(credit *atomic.Int64, cost int) {
	for key, e := range a.entries {
		if a.free >= cost || credit.Load() <= 0 {
			return
		}
		if e.reservations == 0 {
			credit.Add(-int64(key.cost()))
			a.free += key.cost()
			delete(a.entries, key)
		}
	}
}

// reclaim reports whether the caller must remove e, and if so returns its cost to the account. The caller must hold
// a.mu.
func (a *account) reclaim(e *entry, now time.Time) bool {
	if e.reservations > 0 {
		return false
	}
	if !e.expires.After(now) {
		a.free += e.key.cost()
		return true
	}
	if e.expires.Before(a.nextSweep) {
		a.nextSweep = e.expires
	}
	return false
}

// A Reservation permits writing a key to a full store. The zero value permits nothing, and its methods have no effect.
type Reservation struct{ entry *entry }

// Reserve reserves key in the budget of ctx. A key that is already in the budget costs nothing more. The result is not
// granted if ctx has no budget, or the budget has no room.
func Reserve(ctx context.Context, key Key) Reservation {
	b, ok := ctx.Value(contextKey{}).(*budget)
	if !ok {
		return Reservation{}
	}
	now := key.Store.Wall()
	a := b.accountOf(key)
	a.mu.Lock()
	defer a.mu.Unlock()

	e := a.entries[key]
	if e == nil {
		if key.cost() > a.free {
			a.sweep(now)
			a.spend(&b.credit, key.cost())
		}
		if key.cost() > a.free {
			return Reservation{}
		}
		// The name may be part of a much longer string, which the budget must not retain.
		key.Name = strings.Clone(key.Name)
		e = &entry{account: a, key: key}
		a.entries[key] = e
		a.free -= key.cost()
	}
	e.reservations++
	return Reservation{e}
}

// Granted reports whether the caller may write the key.
func (r Reservation) Granted() bool { return r.entry != nil }

// Clone returns another reservation of the same key, which must be ended too. r must not have ended.
func (r Reservation) Clone() Reservation {
	if e := r.entry; e != nil {
		e.account.mu.Lock()
		e.reservations++
		e.account.mu.Unlock()
	}
	return r
}

// End ends the reservation, and must be called exactly once. ttl is how long the caller's writes may keep the key in
// the store, or 0 if the caller has written nothing or has deleted the key.
func (r Reservation) End(ttl time.Duration) {
	if r.entry != nil {
		r.entry.end(ttl)
	}
}

func (e *entry) end(ttl time.Duration) {
	now := e.key.Store.Wall()
	a := e.account
	a.mu.Lock()
	defer a.mu.Unlock()
	e.reservations--
	if expires := now.Add(ttl); ttl > 0 && expires.After(e.expires) {
		e.expires = expires
	}
	if a.reclaim(e, now) {
		delete(a.entries, e.key)
	}
}
