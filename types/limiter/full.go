package limiter

import (
	"context"
	"time"

	"github.com/residedb/reside/internal/base/overcommit"
	"github.com/residedb/reside/internal/bridge"
	"github.com/residedb/reside/internal/bridge/scripterr"
)

// This file lets a queue's handlers use a limiter in a full store; see package overcommit. claim.lua deletes before it
// adds, so a full store accepts it from every caller.

// reserveRoom reserves the state with the given name, and its gaps, in the budget of ctx.
func (l *Limiter) reserveRoom(ctx context.Context, name string) overcommit.Reservation {
	t := bridge.Target(l.store)
	return overcommit.Reserve(ctx, overcommit.Key{Store: t.Engine, DB: t.DB, Name: name})
}

// freeRoom ends the reservation for a script that has returned err. debt is the key's debt in microseconds after a
// success, and estimate replaces it if the outcome is unknown.
func freeRoom(room overcommit.Reservation, err error, debt, estimate int64) {
	if scripterr.IsFull(err) {
		room.End(0)
		return
	}
	if err != nil {
		debt = estimate
	}
	room.End(time.Duration(debt/1000+2) * time.Millisecond) // the TTL that the scripts set
}
