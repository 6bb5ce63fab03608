package replay

import (
	"bytes"
	"context"

	"github.com/residedb/reside/internal/command/arg"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/engine/runner"
	"github.com/residedb/reside/internal/hashslot"
)

// trimSlots replays TRIMSLOTS RANGES n first last [first last ...], with which a Redis cluster node deletes the keys
// of the slots that it has migrated.
func (r *Runner) trimSlots(ctx context.Context, tx *engine.Tx, argv [][]byte) error {
	if len(argv) < 5 || len(argv)%2 == 0 {
		return arg.ErrArity("trimslots")
	}
	if n, _ := arg.ParseInt(argv[2]); !Is(argv[1], "ranges") || n != int64(len(argv)-3)/2 || n > hashslot.Count {
		return arg.ErrSyntax
	}
	var trimmed [hashslot.Count]bool
	for i := 3; i < len(argv); i += 2 {
		first, ok1 := arg.ParseInt(argv[i])
		last, ok2 := arg.ParseInt(argv[i+1])
		if !ok1 || !ok2 || first < 0 || last >= hashslot.Count {
			return arg.ErrNotInt
		}
		for slot := first; slot <= last; slot++ {
			trimmed[slot] = true
		}
	}
	return r.flushSlots(ctx, tx, func(slot int) bool { return trimmed[slot] })
}

// flushSlots deletes from all databases the keys whose slot is selected, in tx or, if tx is nil, in a new
// transaction. O(keys), because the engine has no index by slot.
func (r *Runner) flushSlots(ctx context.Context, tx *engine.Tx, selected func(slot int) bool) error {
	if tx == nil {
		_, err := runner.Run(ctx, r.eng, runner.AllKeys, nil, func(tx *engine.Tx) error {
			return r.flushSlots(ctx, tx, selected)
		})
		return err
	}
	tx.SetReplaying()
	var keys []engine.Key
	for db := range tx.Engine().Databases() {
		err := tx.EachEntry(db, func(e *engine.Entry) error {
			if selected(hashslot.KeySlot(e.Key())) {
				keys = append(keys, engine.KeyOf(bytes.Clone(e.Key())).In(db))
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	for _, k := range keys {
		if _, err := tx.Unlink(k); err != nil {
			return err
		}
	}
	return nil
}
