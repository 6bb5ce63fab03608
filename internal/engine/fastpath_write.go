package engine

import (
	"context"
	"slices"
	"strconv"

	"github.com/residedb/reside/internal/ds/dict"
	"github.com/residedb/reside/internal/ds/slab"
)

// This file implements the write fast path. It updates a key under the stripe lock, without a Tx, when nothing
// observes the change: there is no journal, listener, watcher, waiter or snapshot, nothing can reject or delay the
// call, and the store is within MaxMemory. Otherwise it changes nothing, and the caller must run the command in a
// transaction. SetFast and IncrByFast also work while Redis replicas are attached.

// SetFast is the fast path of SET without a TTL. It applies if the key is missing, or holds a packed (short) string
// without a TTL whose memory block fits the new value. If it reports false, nothing has changed and the caller must
// use a transaction. The parameter second is the Unix time to record as the key's last access, or 0 for none.
func (e *Engine) SetFast(ctx context.Context, k *Key, value []byte, second uint32) bool {
	s, old := e.lockFast(ctx, k, String, allowMissing|allowPropagator)
	if s == nil {
		return false
	}
	c := WriteGuard{s: s}
	defer c.Guard()
	ok := s.put(k, old, value, second)
	c.unlock()
	return ok
}

// IncrByFast is the fast path of INCRBY. It adds delta to the integer at k, which is 0 if the key is missing, and
// returns the sum. If ok is false, nothing has changed and the caller must use a transaction. The parameter second
// is the Unix time to record as the key's last access, or 0 for none.
func (e *Engine) IncrByFast(ctx context.Context, k *Key, delta int64, second uint32) (n int64, ok bool) {
	s, old := e.lockFast(ctx, k, String, allowMissing|allowPropagator)
	if s == nil {
		return 0, false
	}
	c := WriteGuard{s: s}
	defer c.Guard()
	if ok = old == nil; !ok {
		n, ok = ParseShortInt(old.Bytes())
	}
	if ok = ok && -maxFastIncr < delta && delta < maxFastIncr; ok {
		var text [20]byte
		n += delta
		ok = s.put(k, old, strconv.AppendInt(text[:0], n, 10), second)
	}
	c.unlock()
	return n, ok
}

// EditBytesFast overwrites bytes of the raw-encoded string at k in place, without a transaction, by calling the
// callback edit with the string's bytes. The callback returns whether it changed them, and whether it could handle
// the operation (ok); if it could not, it must change nothing. If EditBytesFast reports false, the caller must use
// a transaction. The parameter second is the Unix time to record as the key's last access, or 0 for none.
func (e *Engine) EditBytesFast(ctx context.Context, k *Key, second uint32, edit func(b []byte) (changed, ok bool)) bool {
	s, ent := e.lockFast(ctx, k, rawString, 0)
	if s == nil {
		return false
	}
	c := WriteGuard{s: s}
	defer c.Guard()
	if ent.packed() {
		s.beginWrite()
	}
	changed, ok := edit(ent.Bytes())
	if ok {
		ent.access = s.accessFast(k, ent, second)
	}
	if changed {
		s.commits++
		e.fireOnChange()
	}
	c.unlock()
	return ok
}

// rawString is a pseudo-kind that asks lockFast for a raw-encoded string of any length. No entry has this kind.
const rawString = None

// editable reports whether e is a raw-encoded string that the fast path may modify in place.
func (e *Entry) editable() bool {
	return e.Kind() == String && e.form() == formRaw && (e.fastWritable(String) || !e.packed() && e.asObject().fastWritable())
}

// DeleteFast is the fast path of DEL for a packed (short) string without a TTL. It reports whether the key existed.
// If ok is false, for example because the key holds a collection, nothing has changed and the caller must use a
// transaction.
func (e *Engine) DeleteFast(ctx context.Context, k *Key) (was, ok bool) {
	s, old := e.lockFast(ctx, k, String, allowMissing)
	if s == nil {
		return false, false
	}
	c := WriteGuard{s: s}
	defer c.Guard()
	if old != nil {
		s.drop(*k, old)
		s.commits++
		e.fireOnChange()
	}
	c.unlock()
	return old != nil, true
}

// drop unlinks e, the entry of k, and compacts the stripe if it has become fragmented.
func (s *stripe) drop(k Key, e *Entry) {
	if s.unlink(k, e); s.needsCompaction {
		s.compact()
	}
}

// maxFastIncr is larger than any 18-digit integer, and small enough that the sum of two such values cannot
// overflow.
const maxFastIncr = 1_000_000_000_000_000_000

// ParseShortInt parses a decimal integer of at most 18 digits. It accepts only the canonical form that strconv
// produces.
func ParseShortInt(b []byte) (n int64, ok bool) {
	digits := b
	if len(b) > 0 && b[0] == '-' {
		digits = b[1:]
	}
	if len(digits) == 0 || len(digits) > 18 || digits[0] == '0' && len(b) > 1 {
		return 0, false
	}
	for _, c := range digits {
		if c < '0' || c > '9' {
			return 0, false
		}
		n = n*10 + int64(c-'0')
	}
	if len(digits) < len(b) {
		n = -n
	}
	return n, true
}

// WriteGuard holds exclusive access to a collection until Release. See also [WriteGuard.Guard].
type WriteGuard struct {
	s *stripe
	b *object
}

// AcquireWrite is the fast path for changing a few elements of a collection. It locks the key's stripe and returns
// the collection, and the caller must call Release promptly. The parameter second is the Unix time to record as the
// key's last access, or 0 for none.
//
// AcquireWrite returns a nil collection, with nothing locked, if the caller must use a transaction instead: the key
// does not hold a collection of this kind, the key or a field has a TTL, or the change must be reported, for
// example to a journal or a watcher.
func (e *Engine) AcquireWrite(ctx context.Context, k *Key, kind Kind, second uint32) (c WriteGuard, coll Collection) {
	s, ent := e.lockFast(ctx, k, kind, 0)
	if s == nil {
		return c, nil
	}
	ent.access = s.accessFast(k, ent, second)
	c = WriteGuard{s, ent.asObject()}
	return c, c.b.coll
}

// AcquireOrCreate is like AcquireWrite, but creates an empty collection (the zero value of its type) if the key is
// missing and at most maxPackedKey bytes long.
func (e *Engine) AcquireOrCreate(ctx context.Context, k *Key, kind Kind, second uint32) (c WriteGuard, coll Collection) {
	s, ent := e.lockFast(ctx, k, kind, allowMissing)
	switch {
	case s == nil:
		return c, nil
	case ent == nil:
		ent = s.linkEmpty(k, kind, second)
	default:
		ent.access = s.accessFast(k, ent, second)
	}
	c = WriteGuard{s, ent.asObject()}
	return c, c.b.coll
}

// linkEmpty creates an empty collection for the missing key k and returns its entry. The parameter second is the
// Unix time to record as the key's last access. The caller must hold the stripe's lock, and still holds it on
// return. If linkEmpty panics, it closes the engine and unlocks the stripe.
func (s *stripe) linkEmpty(k *Key, kind Kind, second uint32) *Entry {
	c := WriteGuard{s: s}
	defer c.Guard()
	b := kind.collectionType().empty()
	b.init(*k, kind, s.accessFast(k, nil, second))
	s.link(b, k.DB)
	c.s = nil
	return &b.Entry
}

// CountHit counts a keyspace hit, for a command whose lookup Redis counts as a read.
func (c *WriteGuard) CountHit() { c.s.stats.hits++ }

// Release unlocks the stripe, after deleting the collection if it is empty. changed says whether the caller
// modified the collection; only then does the operation count as a commit.
func (c *WriteGuard) Release(changed bool) {
	if c.b.coll.Len() == 0 {
		c.s.drop(c.b.asKey(), &c.b.Entry)
	} else if changed {
		c.s.account(c.b, c.b.size())
	}
	if changed {
		c.s.commits++
		c.s.eng.fireOnChange()
	}
	c.unlock()
}

// fastOptions lists the additional cases that a caller of lockFast can handle.
type fastOptions uint8

const (
	allowMissing    fastOptions = 1 << iota // the key does not exist
	allowPropagator                         // the Propagator, and nothing else, must receive the change
)

// lockFast locks the stripe of k for a fast-path write, and returns the stripe and the entry. The entry is nil if
// the key is missing and opts includes allowMissing. If the fast path does not apply, lockFast returns a nil stripe
// and holds no lock.
func (e *Engine) lockFast(ctx context.Context, k *Key, kind Kind, opts fastOptions) (*stripe, *Entry) {
	if ctxDone(ctx) {
		return nil, nil
	}
	s := e.stripe(k.Hash)
	if !s.gate.TryLockRaw() {
		return nil, nil
	}
	if !s.gate.IsOpen() && s.interest == nil && e.withinLimit() && (e.unrestricted() || opts&allowPropagator != 0 && e.onlyPropagated()) && e.listeners.Load() == nil {
		if sp := s.space(k.DB); sp != nil && sp.snapshot == nil {
			_, old := sp.keys.find(k.B, k.Hash)
			if old != nil && (old.fastWritable(kind) || kind == rawString && old.editable()) || old == nil && opts&allowMissing != 0 && len(k.B) <= maxPackedKey {
				return s, old
			}
		}
	}
	s.gate.Unlock() // nothing has changed
	return nil, nil
}

// fastWritable reports whether e has the given kind and the fast path may modify it: it must be a packed string
// without a TTL, or a collection that has no TTLs and is not shared with a fork or snapshot.
func (e *Entry) fastWritable(kind Kind) bool {
	switch {
	case kind == String:
		return e.flags&(packedBit|expiryBit) == packedBit
	case e.Kind() != kind:
		return false
	}
	return e.asObject().fastWritable()
}

// fastWritable reports whether b has no key or field TTL, and is not shared with a fork or snapshot.
func (b *object) fastWritable() bool { return b.heapPos == 0 && !b.shared && b.preimage == nil }

// put stores value as the packed string of k on the fast path. old is the current entry, or nil. It reports false,
// and changes nothing, if the value does not fit.
func (s *stripe) put(k *Key, old *Entry, value []byte, second uint32) bool {
	if old != nil {
		return s.overwrite(k, old, value, second)
	}
	if !canPack(k.B, len(value)) {
		return false
	}
	s.add(*k, packedSpec{k.B, len(value), 0, formAuto, s.accessFast(k, nil, second)}, value)
	s.commitPut(k, value)
	return true
}

// overwrite replaces the value of the packed string e in place. It reports false if the new value needs a block of
// another size.
func (s *stripe) overwrite(k *Key, e *Entry, value []byte, second uint32) bool {
	if n := len(value); n != int(e.valueLen) {
		if n > maxPackedValue || slab.Size(e.length()) != slab.Size(e.length()-int(e.valueLen)+n) {
			return false
		}
	}
	s.beginWrite()
	e.valueLen = uint16(len(value))
	e.setForm(formAuto)
	copy(e.Bytes(), value)
	e.access = s.accessFast(k, e, second)
	s.commitPut(k, value)
	return true
}

// commitPut counts a fast-path write of value to k as one transaction. If Redis-protocol replication is on, it also
// passes the write to the replication stream.
func (s *stripe) commitPut(k *Key, value []byte) {
	if r := s.eng.journal.propagator.Load(); r != nil {
		s.propagatePut(*r, k, value)
	} else {
		s.commits++
	}
	s.eng.fireOnChange()
}

// Pair is a key and its value.
type Pair struct {
	Key   Key
	Value []byte
}

// SetManyFast is the fast path of MSET: it sets all pairs atomically, like SetFast. It reports false, and changes
// nothing, if the fast path does not apply or there are more than MaxPrefetch pairs.
func (e *Engine) SetManyFast(ctx context.Context, pairs []Pair, second uint32) bool {
	if len(pairs) > MaxPrefetch || ctxDone(ctx) {
		return false
	}
	var buf [MaxPrefetch]*stripe
	held, free := e.tryLockAll(buf[:0], pairs)
	returned := false
	defer func() {
		if !returned {
			e.fail()
		}
		for _, s := range held {
			s.unlock()
		}
	}()
	ok := free && e.withinLimit() && e.unrestricted() && e.listeners.Load() == nil && e.setMany(pairs, second)
	if ok {
		held[0].commits++
		e.fireOnChange()
	}
	returned = true
	return ok
}

// tryLockAll tries to lock the stripes of all pairs, and appends those that it locked to held. It never blocks, so
// lock ordering does not apply. free is false if a stripe is busy, has shared readers, or has watchers, waiters or
// trackers.
func (e *Engine) tryLockAll(held []*stripe, pairs []Pair) (_ []*stripe, free bool) {
	for i := range pairs {
		s := e.stripe(pairs[i].Key.Hash)
		if slices.Contains(held, s) {
			continue
		}
		if !s.gate.TryLockRaw() {
			return held, false
		}
		held = append(held, s)
		if s.gate.IsOpen() || s.interest != nil {
			return held, false
		}
	}
	return held, len(held) > 0
}

// setMany stores all pairs as packed strings, for the fast path of MSET. The caller must have locked their stripes.
// It reports false, and changes nothing, if any key is not eligible. It loads all hash table slots and then all
// entries, so that the cache misses overlap.
func (e *Engine) setMany(pairs []Pair, second uint32) bool {
	var slots [MaxPrefetch]dict.Slot
	for i := range pairs {
		k := &pairs[i].Key
		sp := e.stripe(k.Hash).space(k.DB)
		if sp == nil || sp.snapshot != nil || !canPack(k.B, len(pairs[i].Value)) {
			return false
		}
		slots[i] = sp.keys.words.First(k.Hash)
	}
	for i := range pairs {
		if at, k := slots[i], &pairs[i].Key; at.Found() {
			x := &e.stripe(k.Hash).spaces[k.DB].keys
			if ent := x.entry(at.Ref()); !ent.fastWritable(String) || string(ent.Key()) != string(k.B) {
				return false
			}
		}
	}
	for i := range pairs {
		k, value := pairs[i].Key, pairs[i].Value
		s := e.stripe(k.Hash)
		_, old := s.spaces[k.DB].keys.find(k.B, k.Hash) // again, because earlier writes may have moved it
		p := packedSpec{k.B, len(value), 0, formAuto, s.accessFast(&k, old, second)}
		s.pack(k, old, p, value).access = p.access
	}
	return true
}
