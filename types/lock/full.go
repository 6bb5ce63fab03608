package lock

import (
	"context"
	"errors"
	"time"

	"github.com/residedb/reside/internal/base/overcommit"
	"github.com/residedb/reside/internal/bridge"
	"github.com/residedb/reside/types"
)

// This file lets a queue's handlers take locks in a full store; see package overcommit. Renewals, releases and
// withdrawals add no data, so a full store accepts them from every caller.

// reserveRoom reserves the lock's keys in the budget of ctx. The result covers the lock and the keys of its waiters.
func (l *Lock) reserveRoom(ctx context.Context) overcommit.Reservation {
	room := overcommit.Reserve(ctx, l.budgetKey(l.key))
	if room.Granted() && !l.reserveCounters(ctx) {
		room.End(0)
		return overcommit.Reservation{}
	}
	return room
}

// reserveCounters reports whether the budget of ctx covers the keys that outlive the lock. They cannot be omitted or
// deleted with the lock, because tokens could then decrease.
func (l *Lock) reserveCounters(ctx context.Context) bool {
	if l.remote {
		return l.reserveCounter(ctx, l.counter, overcommit.Forever)
	}
	return l.reserveCounter(ctx, l.floor, overcommit.Forever) && l.reserveCounter(ctx, l.counter, counterTTL)
}

func (l *Lock) reserveCounter(ctx context.Context, name string, ttl time.Duration) bool {
	// Most counters exist and need no more memory. Charging for them would use up the budget for good.
	exists, err := types.NewString[string](l.store, name).Exists(ctx)
	if err == nil && exists {
		return true
	}
	key := l.budgetKey(name)
	key.Counter = true
	room := overcommit.Reserve(ctx, key)
	defer room.End(ttl)
	return room.Granted()
}

func (l *Lock) budgetKey(name string) overcommit.Key {
	return overcommit.Key{Store: l.eng, DB: bridge.Target(l.store).DB, Name: name}
}

// freeRoom ends the reservation of a lock whose release has returned err.
func (l *Lock) freeRoom(room overcommit.Reservation, err error) {
	if !room.Granted() {
		return
	}
	if err != nil && !errors.Is(err, ErrLost) {
		room.End(l.ttl)
		return
	}
	room.End(0)

	// A full Redis 8.8 refuses SUBSCRIBE, so each handover between two workers would take a poll interval.
	if q := queueOf(l); q != nil {
		q.notify()
	}
}

// waitersTTL returns the longest TTL that turn.lua gives to the keys of waiters.
func (l *Lock) waitersTTL() time.Duration { return 20*max(l.poll, defaultPoll) + maxGrace }
