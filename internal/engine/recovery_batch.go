package engine

import (
	"slices"

	"github.com/residedb/reside/internal/ds/zset"
	"github.com/residedb/reside/internal/effect"
	"github.com/residedb/reside/internal/engine/protected"
)

// This file speeds up the replay of writes to sorted sets in the lexicographic encoding. Most of its time would go to
// random insertions. Nothing reads the sets during a recovery, so their changes are collected, and applied in batches.

// maxBatchedBytes limits the total size of the collected changes.
const maxBatchedBytes = 32 << 20

// batches holds the changes of sorted sets that a recovery has not applied yet.
type batches struct {
	byKey map[batchKey]*zsetBatch
	bytes int
}

type batchKey struct {
	db   int
	name string
}

// A zsetBatch holds the changes of one sorted set.
type zsetBatch struct {
	*zset.Batch
	stripe *stripe
	obj    *object
}

// collect reports whether it has added ef to a batch. Otherwise the caller must apply ef, and collect has applied the
// batches that ef may depend on. tx must hold the stripes of ef and of the batches.
func (b *batches) collect(tx *Tx, ef *effect.Effect) bool {
	if movesKeys(ef.Op) || b.bytes >= maxBatchedBytes {
		b.applyAll()
	}

	pending := b.byKey[batchKey{ef.DB, string(ef.Key)}]
	canCollect := len(ef.Blobs) > 0 && (addsZeroScores(ef) || (ef.Op == effect.ZSetRemove && len(ef.Ints) == 0))
	if pending == nil && canCollect {
		pending = b.begin(tx, ef)
	}
	if pending == nil {
		return false
	}

	b.bytes -= pending.Bytes()
	if !canCollect || totalLen(ef.Blobs) > maxBatchedBytes || !pending.add(ef) {
		pending.apply()
		delete(b.byKey, batchKey{ef.DB, string(ef.Key)})
		return false
	}
	b.bytes += pending.Bytes()
	tx.changes++
	return true
}

// movesKeys reports whether op may move or delete keys other than that of its effect.
func movesKeys(op effect.Op) bool {
	return op == effect.Rename || op == effect.FlushDB || op == effect.SwapDB
}

// addsZeroScores reports whether ef is a valid effect.ZSetPut whose scores are all +0.
func addsZeroScores(ef *effect.Effect) bool {
	return ef.Op == effect.ZSetPut && len(ef.Ints) == len(ef.Blobs) &&
		!slices.ContainsFunc(ef.Ints, func(bits int64) bool { return bits != 0 })
}

// begin returns a new batch for the key of ef, or nil if that is not a sorted set in the lexicographic encoding.
func (b *batches) begin(tx *Tx, ef *effect.Effect) *zsetBatch {
	if !protected.ReplayedInBatches(ef.Key) || ef.DB >= tx.eng.Databases() {
		return nil
	}
	k := KeyOf(ef.Key).In(ef.DB)
	s := tx.eng.stripe(k.Hash)
	e := s.lookup(k)
	if e == nil || e.Kind() != ZSet {
		return nil
	}
	changes := zset.NewBatch(e.ZSet())
	if changes == nil {
		return nil
	}

	if b.byKey == nil {
		b.byKey = map[batchKey]*zsetBatch{}
	}
	pending := &zsetBatch{changes, s, e.asObject()}
	b.byKey[batchKey{ef.DB, string(ef.Key)}] = pending
	return pending
}

// add adds ef to the batch, and reports whether it did. A removal that might delete the key is declined.
func (b *zsetBatch) add(ef *effect.Effect) bool {
	if ef.Op == effect.ZSetRemove {
		return b.Remove(ef.Blobs)
	}
	b.Add(ef.Blobs)
	return true
}

func (b *zsetBatch) apply() {
	b.Apply()
	b.stripe.account(b.obj, b.obj.size())
}

// applyAll applies all batches.
func (b *batches) applyAll() {
	for _, pending := range b.byKey {
		pending.apply()
	}
	*b = batches{}
}
