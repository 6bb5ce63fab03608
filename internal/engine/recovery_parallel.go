package engine

import (
	"cmp"
	"runtime"
	"sync"

	"github.com/residedb/reside/internal/effect"
)

// This file replays a long log on all processors.
//
//	                    ┌▸ worker: batch ▸ prefetch ▸ apply ▸ its stripes
//	records ▸ decode ───┼▸ worker: batch ▸ prefetch ▸ apply ▸ its stripes
//	                    └▸ barrier: complete all batches, then apply
//
// The recovery's transaction keeps all stripes locked, and lends a range of them to each worker. The effects on one
// key all go to one worker, in order. Nothing reads the data during a recovery, so the order between keys does not
// matter. An effect on several keys is a barrier.
//
// A worker has a goroutine only while it applies a full batch, and the caller fills the next batch meanwhile. The
// caller applies incomplete batches itself, so that frequent barriers cost no context switches.

const (
	// sequentialRecords is the number of records that ReplayLog applies before it creates workers.
	sequentialRecords = 4096

	// maxWorkers is more workers than the one goroutine that decodes the records can keep busy with typical effects.
	maxWorkers = 16

	// A batch is full when it reaches either limit. Applying it takes far longer than starting a goroutine.
	maxQueuedEffects = 2048
	maxQueuedBytes   = 256 << 10

	// maxCopiedEffect is the size of the largest effect that is worth copying to a batch.
	maxCopiedEffect = 32 << 10
)

// ReplayLog calls read, which must pass the records of a log to replay in order, and stop at the first error. It has
// the same result as calling [Recovery.Replay] for each record, but is faster. No goroutine outlives the call.
//
// The error of an invalid record may be found only after later records have been passed to replay, or after read has
// returned. ReplayLog then returns that error instead of the result of read.
func (r *Recovery) ReplayLog(read func(replay func(Record) error) error) error {
	return r.replayLog(replayPlan{runtime.GOMAXPROCS(0), sequentialRecords, maxQueuedEffects}, read)
}

// A replayPlan holds the parameters of ReplayLog that tests vary.
type replayPlan struct {
	processors int
	sequential int // records before the workers are created
	batchLen   int // effects in a full batch
}

func (r *Recovery) replayLog(plan replayPlan, read func(replay func(Record) error) error) error {
	// read may run user code that panics, and the caller then ends the recovery.
	defer func() {
		for _, w := range r.workers {
			w.running.Wait()
		}
		r.workers = nil
	}()

	r.plan = plan
	err := read(r.replayPlanned)

	// The buffered effects precede whatever made read stop, so their error comes first.
	if failed := r.completeBatches(); failed != nil {
		return failed
	}
	r.settleWorkers()
	return err
}

// replayPlanned applies or queues rec, and creates the workers once the log has proved to be long.
func (r *Recovery) replayPlanned(rec Record) error {
	if err := r.replayRecord(&rec); err != nil {
		return err
	}
	r.records++
	if r.records == r.plan.sequential {
		r.createWorkers(min(r.plan.processors, maxWorkers, len(r.eng.stripes)))
	}
	return nil
}

// A worker applies the effects on the keys of some stripes.
type worker struct {
	// Only the goroutine that decodes the records uses these fields.
	filling   *effectBatch
	collected int // batches.bytes before the running batch
	running   sync.WaitGroup

	_ [64]byte // keeps the fields that the two goroutines use in different cache lines

	// While the worker is running, only its goroutine may use these fields.
	replayer
	applying *effectBatch
	current  effect.Effect
	failed   queuedEffect // the first effect that could not be applied, if err is not nil
	err      error
}

// An effectBatch holds copies of effects that have not been applied yet. They are already decoded, but have no
// pointers that the garbage collector would have to follow.
type effectBatch struct {
	effects []queuedEffect
	bytes   []byte  // the key and the blobs of each effect
	numbers []int64 // the ints of each effect, and the lengths of its blobs
}

// A queuedEffect describes an effect in a batch.
type queuedEffect struct {
	hash   uint64 // of the key
	seq    int64  // of the record
	clock  int64  // of the record
	offset int64  // the record's replication offset if this is its last effect in the batch, or noOffset
	index  int    // among the effects of the record
	db     int32
	op     effect.Op

	keyLen, ints, blobs uint16 // limited by maxCopiedEffect
}

const noOffset = -1

// add appends a copy of ef, the effect with the given index in rec. hash is that of its key.
func (b *effectBatch) add(rec *Record, index int, hash uint64, ef *effect.Effect) {
	b.effects = append(b.effects, queuedEffect{
		hash: hash, seq: rec.Seq, clock: rec.Clock, offset: noOffset, index: index, db: int32(ef.DB), op: ef.Op,
		keyLen: uint16(len(ef.Key)), ints: uint16(len(ef.Ints)), blobs: uint16(len(ef.Blobs)),
	})
	b.bytes = append(b.bytes, ef.Key...)
	b.numbers = append(b.numbers, ef.Ints...)
	for _, blob := range ef.Blobs {
		b.bytes = append(b.bytes, blob...)
		b.numbers = append(b.numbers, int64(len(blob)))
	}
}

// size returns the number of bytes of the operands in b.
func (b *effectBatch) size() int { return len(b.bytes) + 8*len(b.numbers) }

// decode sets ef to the effect q, whose operands begin bytes and numbers, and returns the rest of these slices.
func (q *queuedEffect) decode(ef *effect.Effect, bytes []byte, numbers []int64) ([]byte, []int64) {
	ef.Op = q.op
	ef.DB = int(q.db)
	ef.Key = bytes[:q.keyLen:q.keyLen]
	ef.Ints = numbers[:q.ints:q.ints]
	ef.Blobs = ef.Blobs[:0]
	bytes = bytes[q.keyLen:]
	numbers = numbers[q.ints:]
	for _, n := range numbers[:q.blobs] {
		ef.Blobs = append(ef.Blobs, bytes[:n:n])
		bytes = bytes[n:]
	}
	return bytes, numbers[q.blobs:]
}

// createWorkers divides the stripes among n workers.
func (r *Recovery) createWorkers(n int) {
	r.settle()
	for range n {
		w := &worker{filling: new(effectBatch), applying: new(effectBatch)}
		w.tx = &Tx{eng: r.eng, options: r.tx.options, stamp: r.tx.stamp}
		r.workers = append(r.workers, w)
	}
	for _, s := range r.eng.all {
		tx := r.workerOf(s).tx
		tx.held = append(tx.held, s)
	}
}

// workerOf returns the worker that has the stripe s.
func (r *Recovery) workerOf(s *stripe) *worker {
	return r.workers[int(s.index)*len(r.workers)>>(64-r.eng.shift)]
}

// dispatch passes ef, the effect with the given index in rec, to the worker of its key, or applies it as a barrier.
func (r *Recovery) dispatch(rec *Record, index int, ef *effect.Effect) error {
	// An effect for a missing database is not queued, so that a wrong option is reported before the log is repaired.
	if !ef.Op.SingleKey() || ef.DB >= r.eng.Databases() {
		return r.applyBarrier(rec, ef)
	}

	hash := HashOf(ef.Key)
	w := r.workerOf(r.eng.stripe(hash))
	if len(ef.Key)+totalLen(ef.Blobs)+len(ef.Ints)+len(ef.Blobs) > maxCopiedEffect {
		if err := r.completeBatches(); err != nil {
			return err
		}
		err := w.apply(rec.Seq, rec.Clock, hash, ef)
		r.changed = max(r.changed, w.changed)
		return err
	}

	// A full batch is started only now, because queueOffset needs the record's last effect in a batch that is still
	// being filled.
	if len(w.filling.effects) == r.plan.batchLen || w.filling.size() >= maxQueuedBytes {
		if err := r.startBatch(w); err != nil {
			return err
		}
	}
	w.filling.add(rec, index, hash, ef)
	return nil
}

// applyBarrier applies ef, which may use any stripe, after all earlier effects.
func (r *Recovery) applyBarrier(rec *Record, ef *effect.Effect) error {
	if err := r.completeBatches(); err != nil {
		return err
	}
	if movesKeys(ef.Op) {
		for _, w := range r.workers {
			w.batches.applyAll()
		}
	}
	err := r.apply(rec.Seq, rec.Clock, HashOf(ef.Key), ef)

	// The transaction must keep no object of a stripe that it lends again.
	if len(r.tx.toPack) > 0 {
		r.tx.packAll()
	}
	return err
}

// startBatch starts applying the full batch of w, after its previous one.
func (r *Recovery) startBatch(w *worker) error {
	w.running.Wait()
	if w.err != nil {
		return r.completeBatches()
	}

	// Each worker limits the changes that it collects for sorted sets, but the limit also applies to their sum.
	r.collected += w.batches.bytes - w.collected
	w.collected = w.batches.bytes
	if r.collected > maxBatchedBytes && w.collected < r.collected {
		if err := r.completeBatches(); err != nil {
			return err
		}
		r.settleWorkers()
		return nil
	}

	w.filling, w.applying = w.applying, w.filling
	if len(r.workers) == 1 {
		w.applyFullBatch()
		return nil
	}
	w.running.Go(func() {
		err := r.eng.Contain("replaying the log", func() error {
			w.applyFullBatch()
			return nil
		})
		w.err = cmp.Or(w.err, err)
	})
	return nil
}

// completeBatches returns when all queued effects have been applied. If any has failed, it returns the error of the
// earliest, as a sequential replay would.
func (r *Recovery) completeBatches() error {
	var first *worker
	for _, w := range r.workers {
		w.running.Wait()
		w.applyBatch(w.filling)
		r.changed = max(r.changed, w.changed)
		if w.err != nil && (first == nil || w.failed.precedes(&first.failed)) {
			first = w
		}
	}
	if first == nil {
		return nil
	}
	return first.err
}

func (q *queuedEffect) precedes(other *queuedEffect) bool {
	return cmp.Or(cmp.Compare(q.seq, other.seq), cmp.Compare(q.index, other.index)) < 0
}

// settleWorkers completes the work that the workers have deferred. None may be running.
func (r *Recovery) settleWorkers() {
	for _, w := range r.workers {
		w.settle()
		w.collected = 0
		if w.wrote.seq > r.wrote.seq {
			r.wrote = w.wrote
		}
	}
	r.collected = 0
}

// queueOffset passes the replication offset of the record seq to the workers that have yet to apply a part of it.
func (r *Recovery) queueOffset(seq, offset int64) {
	for _, w := range r.workers {
		queued := w.filling.effects
		if n := len(queued); n > 0 && queued[n-1].seq == seq {
			queued[n-1].offset = offset
		}
	}
}

// applyFullBatch applies w.applying. All workers share the engine's count of memory, so it updates that only once.
func (w *worker) applyFullBatch() {
	before := w.deferCharges(true)
	w.applyBatch(w.applying)
	after := w.deferCharges(false)
	w.tx.eng.addMemory(after - before)
}

// deferCharges sets whether the worker's stripes leave the engine's count of memory unchanged, and returns the size of
// their entries.
func (w *worker) deferCharges(on bool) (mem int64) {
	for _, s := range w.tx.held {
		s.defersCharges = on
		for _, sp := range s.spaces {
			if sp != nil {
				mem += sp.mem
			}
		}
	}
	return mem
}

// applyBatch applies the effects of b, unless an earlier one has failed, and empties b.
func (w *worker) applyBatch(b *effectBatch) {
	eng := w.tx.eng
	queued := b.effects
	bytes := b.bytes
	numbers := b.numbers
	ef := &w.current
	for i := 0; i < len(queued) && w.err == nil; i++ {
		// An entry can be found only when its slot has arrived, so the slots are prefetched twice as far ahead.
		if ahead := i + MaxPrefetch; ahead < len(queued) {
			eng.prefetchSlots(int(queued[ahead].db), queued[ahead].hash)
		}
		if ahead := i + MaxPrefetch/2; ahead < len(queued) {
			eng.prefetchEntry(int(queued[ahead].db), queued[ahead].hash)
		}

		q := &queued[i]
		bytes, numbers = q.decode(ef, bytes, numbers)
		if err := w.apply(q.seq, q.clock, q.hash, ef); err != nil {
			w.failed = *q
			w.err = recordError(q.seq, err)
		}
		if q.offset != noOffset {
			w.recordOffset(q.seq, q.offset)
		}
	}
	b.effects = b.effects[:0]
	b.bytes = b.bytes[:0]
	b.numbers = b.numbers[:0]
}
