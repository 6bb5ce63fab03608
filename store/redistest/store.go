package redistest

import (
	"cmp"
	"context"

	"github.com/residedb/reside/internal/base/asynclog"
	"github.com/residedb/reside/internal/base/clocks"
	"github.com/residedb/reside/internal/bridge"
	"github.com/residedb/reside/persist"
	"github.com/residedb/reside/store"
)

// openStore opens the store of a fake. It has few lock stripes, so that it starts quickly, and logs only panics unless
// o has a logger.
func openStore(ctx context.Context, o store.Options) (*store.Store, error) {
	bridge.OptionsOf(&o).Stripes = 4
	o.Logger = cmp.Or(o.Logger, asynclog.PanicsOnly)
	return store.OpenBackend(ctx, o)
}

// forkStore returns an independent copy of s that uses the given clock. The two share values until one changes them.
// d must be a result of withMemoryBackends. O(keys).
func forkStore(s *store.Store, clock store.Clock, d store.Durability) (*store.Store, error) {
	o := store.Options{Durability: d}
	bridge.OptionsOf(&o).Engine = bridge.Engine(s).Fork(clocks.Adapt(clock))
	return store.OpenBackend(context.Background(), o)
}

// withMemoryBackends returns d with new in-memory backends. The log is disabled unless d has SyncAlways. Unless d has
// save rules, the store takes a snapshot only on request.
func withMemoryBackends(d store.Durability) store.Durability {
	d.Snapshots = new(persist.MemorySnapshots)
	d.Log = new(persist.MemoryLog)
	d.NoLog = d.NoLog || d.Sync != store.SyncAlways
	if d.Save == nil {
		d.Save = []store.SaveRule{}
	}
	return d
}
