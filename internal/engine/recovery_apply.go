package engine

import (
	"fmt"

	"github.com/residedb/reside/internal/effect"
)

// Apply applies one record atomically, with all stripes held and with the record's time as the transaction's time.
// If the record is invalid, Apply returns an error and changes nothing.
func (e *Engine) Apply(rec Record) error {
	tx := e.Begin(Plan{AllKeys: true, Undo: true})

	// The record must find the keys that its writer found, even those that have expired since.
	tx.replaying = true
	tx.SetNow(rec.Clock)

	r := effect.NewReader(rec.Effects)
	for ef, ok := r.Next(); ok; ef, ok = r.Next() {
		if err := tx.Apply(ef); err != nil {
			tx.Rollback()
			return err
		}
	}

	// Next reports a corrupt effect in the same way as the end of the record.
	if r.Err() != nil {
		tx.Rollback()
		return r.Err()
	}
	tx.Commit()
	return nil
}

// Apply runs the mutator that ef describes.
func (tx *Tx) Apply(ef *effect.Effect) error { return tx.applyTo(KeyOf(ef.Key).In(ef.DB), ef) }

// applyTo is like Apply for a caller that has k, the key of ef.
func (tx *Tx) applyTo(k Key, ef *effect.Effect) error {
	if err := tx.eng.checkDB(int64(ef.DB)); err != nil {
		return err
	}

	// Effects come from files and from the network, and the operations index their arguments without checking.
	op := operationOf(ef.Op)
	if op == nil || len(ef.Blobs) < op.blobs {
		return ErrMalformed
	}
	if op.ints != anyInts && len(ef.Ints) != op.ints {
		return ErrMalformed
	}

	if err := tx.RequireFeatureLevel(ef.Level()); err != nil {
		return err
	}
	return op.run(tx, k, ef)
}

// anyKind is the pseudo-type of the keyspace itself. Its operations apply to keys of any kind.
type anyKind struct{}

func (anyKind) name() string            { return "none" }
func (anyKind) order() Order            { return Pieces }
func (anyKind) operations() []operation { return keyOperations[:] }

// keyOperations lists the type-independent effects, except those that occur only in snapshots.
var keyOperations = [...]operation{
	effect.Delete:      {0, 0, applyDelete},
	effect.Deadline:    {1, 0, applyDeadline},
	effect.Rename:      {1, 1, applyRename},
	effect.Replace:     {3, 1, applyReplace},
	effect.FlushDB:     {0, 0, applyFlushDB},
	effect.SwapDB:      {1, 0, applySwapDB},
	effect.Library:     {0, 0, applyLibrary},
	effect.SetReplInfo: {anyInts, 0, applyReplInfo},
}

func applyDelete(tx *Tx, k Key, _ *effect.Effect) error {
	_, err := tx.Delete(k)
	return err
}

func applyFlushDB(tx *Tx, k Key, _ *effect.Effect) error {
	_, err := tx.FlushDB(k.DB)
	return err
}

func applyDeadline(tx *Tx, k Key, ef *effect.Effect) error {
	if ef.Ints[0] < 0 {
		return ErrMalformed
	}
	_, err := tx.SetDeadline(k, ef.Ints[0])
	return err
}

func applyRename(tx *Tx, k Key, ef *effect.Effect) error {
	if err := tx.eng.checkDB(ef.Ints[0]); err != nil {
		return err
	}
	_, err := tx.Rename(k, KeyOf(ef.Blobs[0]).In(int(ef.Ints[0])))
	return err
}

func applySwapDB(tx *Tx, k Key, ef *effect.Effect) error {
	if err := tx.eng.checkDB(ef.Ints[0]); err != nil {
		return err
	}
	return tx.SwapDB(k.DB, int(ef.Ints[0]))
}

// checkDB returns ErrDB if db is out of range, as happens with data from a store that had more databases.
func (e *Engine) checkDB(db int64) error {
	if db < 0 || db >= int64(e.Databases()) {
		return fmt.Errorf("%w: a snapshot or log record refers to database %d, but the store has only %d databases",
			ErrDB, db, e.Databases())
	}
	return nil
}

func applyReplace(tx *Tx, k Key, ef *effect.Effect) error {
	kind := ef.Ints[0]
	deadline := ef.Ints[1]
	if collectionTypeOf(kind) == nil || deadline < 0 {
		return ErrMalformed
	}
	coll, err := tx.Assemble(Kind(kind), ef.Blobs, ef.Ints[2])
	if err != nil {
		return err
	}
	return tx.Replace(k, Kind(kind), coll, deadline)
}
