package engine

import (
	"context"
	"slices"

	"github.com/residedb/reside/internal/ds/dict"
	"github.com/residedb/reside/internal/ds/short"
	"github.com/residedb/reside/internal/effect"
	"github.com/residedb/reside/internal/engine/event"
)

// SetFast is the fast path of SET, for a key that is missing or holds a packed (short) string. ttl is in
// milliseconds, or 0 for none. If ok is false, the caller must use a transaction.
func (e *Engine) SetFast(
	ctx context.Context, key *Key, value []byte, ttl int64, second uint32,
) (point CommitPoint, ok bool) {
	if !e.canPackValue(len(value)) {
		return point, false
	}
	if c := e.config.Load(); c.MaxMemory != 0 {
		e.prefetchInsertion(c, key, len(value), ttl != 0)
	}

	// Without a TTL, now stays 0, so now+ttl is 0 as well, which means no expiration time.
	var now int64
	if ttl != 0 {
		now = e.Now()
		if !validTTL(now, ttl) {
			return point, false
		}
	}

	guard, old := e.lockFast(ctx, key, String, event.Set, true, now)
	if guard.stripe == nil {
		return point, false
	}

	// A panic from here on could leave a change that is not in the log, so Guard fails the engine.
	defer guard.Guard()
	guard.stripe.put(key, old, value, now+ttl, second)
	guard.Record(key, effect.StringPut, []int64{now + ttl, int64(formAuto)}, value)
	return guard.Release(), true
}

// validTTL reports whether ttl is positive, and gives a valid expiration time at now.
func validTTL(now, ttl int64) bool { return now > 0 && now+ttl > now }

// AcquireSet is the fast path for a SET that depends on the key's current entry, old, which is a packed string or nil.
// n is the length of the new value, and ttl is as for SetFast; deadline is the resulting expiration time. If ok is true,
// the caller must call PutString or Touch and then Release, or call Cancel. Otherwise it must use a transaction.
func (e *Engine) AcquireSet(
	ctx context.Context, k *Key, n int, ttl int64, second uint32,
) (guard WriteGuard, old *Entry, deadline int64, ok bool) {
	var now int64
	if ttl != 0 {
		now = e.Now()
	}
	if !e.canPackValue(n) {
		return guard, nil, 0, false
	}
	if ttl != 0 && !validTTL(now, ttl) {
		return guard, nil, 0, false
	}

	guard, old = e.lockFast(ctx, k, String, event.Set, true, now)
	guard.second = second
	return guard, old, now + ttl, guard.stripe != nil
}

// PutString replaces old, which AcquireSet returned for k, and records the change.
func (c *WriteGuard) PutString(k *Key, old *Entry, value []byte, deadline int64) {
	c.stripe.put(k, old, value, deadline, c.second)
	c.Record(k, effect.StringPut, []int64{deadline, int64(formAuto)}, value)
}

// Touch records an access that does not modify old, which AcquireSet returned, unless it is nil.
func (c *WriteGuard) Touch(old *Entry) {
	if old != nil && !c.stripe.eng.config.Load().Policy.lrm() {
		old.access = c.stripe.accessFast(nil, old, c.second)
	}
}

// put stores value as the packed string of k. old is the current entry, or nil.
func (s *stripe) put(k *Key, old *Entry, value []byte, deadline int64, second uint32) {
	// The access is recorded first, because replace takes the field from old and then frees that entry.
	if old != nil && (second != 0 || s.eng.config.Load().Policy.TracksUse()) {
		old.access = s.accessFast(k, old, second)
	}
	switch {
	case old == nil:
		access := s.accessFast(k, nil, second)
		s.add(*k, packedSpec{k.B, len(value), deadline, String, formAuto, access}, value)
	case !old.fits(len(value), deadline):
		s.replace(*k, packedSpec{k.B, len(value), deadline, String, formAuto, old.access}, value)
	default:
		// Unlike in pack, the block need not be saved, because fastSpace has ruled out a snapshot. The value must
		// come first: beginOverwrite makes the seqlock version odd, on which moveDeadline relies.
		s.beginOverwrite()
		old.valueLen = uint16(len(value))
		old.setForm(formAuto)
		short.Copy(old.slice(old.keyOffset()+int(old.keyLen), len(value)), value)
		if deadline != 0 {
			s.moveDeadline(k.DB, old, deadline)
		}
	}
}

// IncrByFast is the fast path of INCRBY. It adds delta to the integer at k, which is 0 if the key is missing, and
// returns the sum. If ok is false, the caller must use a transaction.
func (e *Engine) IncrByFast(
	ctx context.Context, k *Key, delta int64, second uint32,
) (sum int64, point CommitPoint, ok bool) {
	guard, old := e.lockFast(ctx, k, String, event.IncrBy, true, 0)
	if guard.stripe == nil {
		return 0, point, false
	}
	defer guard.Guard()

	var deadline int64
	ok = true
	if old != nil {
		sum, ok = short.ParseInt(old.Bytes())
		deadline = old.Deadline()
	}

	// Anything that is not an integer or could overflow is left to a transaction, which reports any error.
	ok = ok && -maxFastIncr < delta && delta < maxFastIncr
	if ok {
		sum += delta
		text := new(short.Decimal).Format(sum)

		// Both put and the effect replace the TTL, so they must repeat the old one.
		guard.stripe.put(k, old, text, deadline, second)
		guard.Record(k, effect.StringPut, []int64{deadline, int64(formAuto)}, text)
	}
	point = guard.Release()
	return sum, point, ok
}

// maxFastIncr is larger than any 18-digit integer, and small enough that the sum of two such values cannot
// overflow.
const maxFastIncr = 1_000_000_000_000_000_000

// AcquireBytes is the fast path for overwriting bytes of a raw-encoded string. name is the keyspace event of the
// change. If usable reports true for the string, AcquireBytes returns its bytes with the stripe locked, and the caller
// must call Release promptly. Otherwise it returns nil, and the caller must use a transaction.
func (e *Engine) AcquireBytes(
	ctx context.Context, k *Key, name event.Name, second uint32, usable func([]byte) bool,
) (guard WriteGuard, b []byte) {
	guard, ent := e.lockFast(ctx, k, rawString, name, false, 0)
	if ent == nil {
		return guard, nil
	}
	b = ent.Bytes()
	if len(b) == 0 || !usable(b) {
		guard.Cancel()
		return guard, nil
	}

	// The caller writes directly to the block, so the version must be odd before it gets the bytes. A long string has
	// no optimistic readers.
	if ent.packed() {
		guard.stripe.beginOverwrite()
	}

	// accessFast may call a custom clock, and the caller has no guard to defer yet.
	onPanic := guard
	defer onPanic.Guard()
	ent.access = guard.stripe.accessFast(k, ent, second)
	onPanic.stripe = nil
	return guard, b
}

// WriteString copies data to the given offset of str, which AcquireBytes returned for k, and records the change.
func (c *WriteGuard) WriteString(k *Key, str []byte, offset int, data []byte) {
	copy(str[offset:], data)
	c.Record(k, effect.StringWrite, []int64{int64(offset)}, data)
}

// Pair is a key and its value.
type Pair struct {
	Key   Key
	Value []byte
}

// SetManyFast is the fast path of MSET: it sets all pairs atomically, like SetFast. If ok is false, as it is for more
// than MaxPrefetch pairs, the caller must use a transaction.
func (e *Engine) SetManyFast(ctx context.Context, pairs []Pair, second uint32) (point CommitPoint, ok bool) {
	if len(pairs) > MaxPrefetch || ctxDone(ctx) || e.refusesSync(ctx) {
		return point, false
	}
	if e.slowPath.Load() != 0 && e.needsTx(ctx) {
		return point, false
	}

	// All stripes stay locked until the last pair is stored, so that no reader sees a part of the write.
	held, ok := e.tryLockAll(make([]*stripe, 0, MaxPrefetch), pairs)
	returned := false
	defer func() {
		// After a panic, the engine must fail before the stripes are unlocked. Unlocking would otherwise publish the
		// partial write to optimistic readers.
		if !returned {
			e.fail()
		}
		for _, s := range held {
			s.unlock()
		}
	}()

	// There is no undo log, so every pair is checked before the first is stored. As in lockFast, the state of the
	// engine is checked under the locks.
	ok = ok && !e.blocksWrites() && e.withinLimit() && e.journalAdmits() && e.canSetMany(pairs)
	if ok {
		point = e.setMany(held, pairs, second)
		e.fireOnChange()
		for _, s := range held {
			if s.needsCompaction {
				s.compact()
			}
		}
	}
	returned = true
	return point, ok
}

// tryLockAll tries to lock the stripes of all pairs, and appends those that it locked to held. It never blocks, so
// lock ordering does not apply. ok is false if a stripe is busy or does not allow the fast path.
func (e *Engine) tryLockAll(held []*stripe, pairs []Pair) (_ []*stripe, ok bool) {
	for i := range pairs {
		s := e.stripe(pairs[i].Key.Hash)
		if !slices.Contains(held, s) {
			if !s.gate.TryLockRaw() {
				return held, false
			}
			held = append(held, s)
		}
		if k := &pairs[i].Key; s.fastSpace(k.DB) == nil || s.isReserved(k.Hash, false) || s.observed(k) {
			return held, false
		}
	}
	return held, len(held) > 0
}

// canSetMany reports whether setMany may store all pairs. It loads all hash table slots and then all entries, so
// that the cache misses overlap.
func (e *Engine) canSetMany(pairs []Pair) bool {
	var slots [MaxPrefetch]dict.Slot
	l := e.listeners.Load()
	for i := range pairs {
		k := &pairs[i].Key
		if !e.canPack(k.B, len(pairs[i].Value)) {
			return false
		}
		if l != nil && l.wantsWrite(k, event.Set, true, false) {
			return false
		}
		slots[i] = e.stripe(k.Hash).spaces[k.DB].keys.words.First(k.Hash)
	}

	for i := range pairs {
		at := slots[i]
		k := &pairs[i].Key
		if at.Found() {
			// Only the first entry with this tag is examined. If it is another key, k may still exist after it, with
			// a type or TTL that has not been checked.
			ent := e.stripe(k.Hash).spaces[k.DB].keys.entry(at.Ref())
			if string(ent.Key()) != string(k.B) || !e.fastWritable(ent, String, 0) {
				return false
			}
		}
	}
	return !e.Partial()
}

// setMany stores all pairs as packed strings, and commits them as one transaction. held lists their stripes.
func (e *Engine) setMany(held []*stripe, pairs []Pair, second uint32) CommitPoint {
	// All effects are buffered in one stripe and form one record, so recovery applies all of them or none.
	guard := WriteGuard{stripe: held[0], guardFlags: guardFlags{logging: e.Logging()}}
	for i := range pairs {
		k := &pairs[i].Key
		value := pairs[i].Value
		s := e.stripe(k.Hash)
		_, old := s.spaces[k.DB].keys.find(k.B, k.Hash) // again, because earlier writes may have moved it
		s.put(k, old, value, 0, second)
		guard.Record(k, effect.StringPut, []int64{0, int64(formAuto)}, value)
	}

	// Unlocking would count the new keys stripe by stripe, and DBSIZE could then see a part of the write.
	guard.stripe.tx.commitCounts(held)
	if !guard.logging {
		guard.stripe.commits++
		return CommitPoint{}
	}

	// Every stripe gets the position, so that a reader of any of the keys waits until the record is durable.
	guard.stripe.commitLog()
	for _, s := range held {
		s.seq = guard.stripe.seq
	}
	return CommitPoint{Position: guard.stripe.seq, Wrote: true}
}
