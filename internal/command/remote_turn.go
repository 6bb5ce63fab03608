package command

import (
	"context"

	"github.com/residedb/reside/internal/engine"
)

// An Item is the data on which optimistic calls conflict: the fields or members of a key in [Low, High), or the whole
// key if High is empty.
type Item struct {
	DB        int
	Key       string
	Low, High string
}

// KeyItem returns the Item for all of k.
func KeyItem(k engine.Key) Item { return Item{DB: k.DB, Key: string(k.B)} }

// A TurnSource is a client of remote servers whose optimistic calls can take turns.
type TurnSource interface {
	// Turns returns the Turns for a new call that writes. The result may be nil.
	Turns() Turns
}

// Turns lets one optimistic call take turns with other calls that use the same items, also in other processes. A turn
// only makes a conflict unlikely, so the call must still validate its reads. Turns is not safe for concurrent use.
//
// The functions named writes report whether the run has changed an item, or would have.
type Turns interface {
	// Await is called at the start of each run, and before the run reads items. It waits for a turn on the items on
	// which earlier runs have conflicted, and on those of the given items that are contended. It reports whether it
	// has taken a turn. It returns early if ctx is done.
	Await(ctx context.Context, items ...Item) bool
	// Conflict ends a run that has failed because one of items has changed.
	Conflict(ctx context.Context, items []Item, writes func(Item) bool)
	// End ends the last run. It must be called on every path.
	End(ctx context.Context, writes func(Item) bool)
}

// An ItemTurns takes turns for a call that reads one item in one step and writes it in another. A nil ItemTurns does
// nothing.
type ItemTurns struct {
	turns Turns
	items [1]Item
}

// ItemTurns returns an ItemTurns for the result of item. It returns nil, and does not call item, unless the calls of t
// run on a server, outside a transaction. A transaction takes its own turns.
func (t *Target) ItemTurns(item func() Item) *ItemTurns {
	if t.Remote == nil || t.Tx != nil {
		return nil
	}
	_, client := t.Client()
	source, ok := client.(TurnSource)
	if !ok {
		return nil
	}
	turns := source.Turns()
	if turns == nil {
		return nil
	}
	return &ItemTurns{turns: turns, items: [1]Item{item()}}
}

// Await waits for a turn if the item is contended, and reports whether it has taken one.
func (r *ItemTurns) Await(ctx context.Context) bool {
	return r != nil && r.turns.Await(ctx, r.items[:]...)
}

// Conflict ends a turn after which the item has turned out to have changed.
func (r *ItemTurns) Conflict(ctx context.Context) {
	if r != nil {
		r.turns.Conflict(ctx, r.items[:], func(Item) bool { return true })
	}
}

// End ends the call.
func (r *ItemTurns) End(ctx context.Context, wrote bool) {
	if r != nil {
		r.turns.End(ctx, func(Item) bool { return wrote })
	}
}
