package engine

import (
	"context"
	"slices"
	"strconv"

	"github.com/residedb/reside/internal/ds/dict"
	"github.com/residedb/reside/internal/ds/slab"
)

// What is here changes what is there in the most common case, without a Tx: nobody has to hear of
// it. There is no journal, listener, watcher, waiter or cut, nothing that could keep a call from
// beginning, and room within the limit of memory. Where that is not so nothing has changed, and the command
// has to be run. Short strings are put so beside replicas, too.

// SetFast is PutString, without a deadline, for a key that holds a string about as long, or
// nothing. The key is marked as used in a unix second, unless that is 0.
func (e *Engine) SetFast(ctx context.Context, k *Key, value []byte, second uint32) bool {
	s, old := e.lockFast(ctx, k, String, allowMissing|allowRelay)
	if s == nil {
		return false
	}
	c := WriteGuard{s: s}
	defer c.Guard()
	ok := s.put(k, old, value, second)
	c.unlock()
	return ok
}

// IncrByFast adds to the integer that a key holds, 0 if it is missing, and returns the sum. It marks
// the key as SetFast does.
func (e *Engine) IncrByFast(ctx context.Context, k *Key, by int64, second uint32) (n int64, ok bool) {
	s, old := e.lockFast(ctx, k, String, allowMissing|allowRelay)
	if s == nil {
		return 0, false
	}
	c := WriteGuard{s: s}
	defer c.Guard()
	if ok = old == nil; !ok {
		n, ok = ParseShortInt(old.Bytes())
	}
	if ok = ok && -maxFastIncr < by && by < maxFastIncr; ok {
		var text [20]byte
		n += by
		ok = s.put(k, old, strconv.AppendInt(text[:0], n, 10), second)
	}
	c.unlock()
	return n, ok
}

// EditBytesFast lets edit write over bytes of a string that is edited in place, short or long. If edit
// is not ok it has changed nothing, and the command has to be run. The key is marked as SetFast does.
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

// rawString asks quick for a string of any length that is edited in place. No entry is of that kind.
const rawString = None

// editable is simple for such a string.
func (e *Entry) editable() bool {
	return e.Kind() == String && e.form() == formRaw && (e.fastWritable(String) || !e.packed() && e.asObject().fastWritable())
}

// DeleteFast deletes a short string and reports whether there was one. It is not ok where the command has to
// be run, as for what else a key may hold.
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

// drop takes an entry out, and gives memory back if there is much by now.
func (s *stripe) drop(k Key, e *Entry) {
	if s.unlink(k, e); s.needsCompaction {
		s.compact()
	}
}

// maxFastIncr is more than an integer of 18 digits, and so small that no sum overflows.
const maxFastIncr = 1_000_000_000_000_000_000

// ParseShortInt reads an integer as strconv writes it, if it has no more than 18 digits.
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

// WriteGuard is exclusive access to a collection, until Done. See also Guard.
type WriteGuard struct {
	s *stripe
	b *object
}

// AcquireWrite lends the collection of a key to who changes a few elements and gives it back at once;
// nil if the command has to be run: there is no such collection, it or some of it may expire, or
// somebody has to hear of the change. The key is marked as used in a unix second, unless that is 0.
func (e *Engine) AcquireWrite(ctx context.Context, k *Key, kind Kind, second uint32) (c WriteGuard, coll Collection) {
	s, ent := e.lockFast(ctx, k, kind, 0)
	if s == nil {
		return c, nil
	}
	ent.access = s.accessFast(k, ent, second)
	c = WriteGuard{s, ent.asObject()}
	return c, c.b.coll
}

// AcquireOrCreate is Change for who adds elements: a key that has nothing, and is not long, gets an
// empty collection, the zero value of its type.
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

// linkEmpty gives a missing key an empty collection. The stripe stays locked unless linkEmpty panics.
func (s *stripe) linkEmpty(k *Key, kind Kind, second uint32) *Entry {
	c := WriteGuard{s: s}
	defer c.Guard()
	b := kind.collectionType().empty()
	b.init(*k, kind, s.accessFast(k, nil, second))
	s.link(b, k.DB)
	c.s = nil
	return &b.Entry
}

// CountHit counts the lookup, for a command that Redis counts as a read.
func (c *WriteGuard) CountHit() { c.s.stats.hits++ }

// Release gives the collection back, which is deleted if it is empty. It tells whether something
// has changed; if not, nothing may be counted.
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

// fastOptions is what a quick change can deal with beside the plain case.
type fastOptions uint8

const (
	allowMissing fastOptions = 1 << iota // there is no such key
	allowRelay                           // the relay has to hear of it, and nobody else
)

// lockFast locks the stripe of a key that can be changed so, and finds its value, nil for none if
// that will do. The stripe is nil if the key cannot be changed so.
func (e *Engine) lockFast(ctx context.Context, k *Key, kind Kind, will fastOptions) (*stripe, *Entry) {
	if ctxDone(ctx) {
		return nil, nil
	}
	s := e.stripe(k.Hash)
	if !s.gate.TryLockRaw() {
		return nil, nil
	}
	if !s.gate.IsOpen() && s.interest == nil && e.withinLimit() && (e.unrestricted() || will&allowRelay != 0 && e.onlyRelayed()) && e.listeners.Load() == nil {
		if sp := s.space(k.DB); sp != nil && sp.snapshot == nil {
			_, old := sp.keys.find(k.B, k.Hash)
			if old != nil && (old.fastWritable(kind) || kind == rawString && old.editable()) || old == nil && will&allowMissing != 0 && len(k.B) <= maxPackedKey {
				return s, old
			}
		}
	}
	s.gate.Unlock() // nothing has changed
	return nil, nil
}

// fastWritable reports whether it is of the kind, and a short string or a collection of which
// nothing is ever due and that nobody shares.
func (e *Entry) fastWritable(kind Kind) bool {
	switch {
	case kind == String:
		return e.flags&(packedBit|expiryBit) == packedBit
	case e.Kind() != kind:
		return false
	}
	return e.asObject().fastWritable()
}

// fastWritable reports whether nothing of it is ever due, and nobody shares it.
func (b *object) fastWritable() bool { return b.heapPos == 0 && !b.shared && b.preimage == nil }

// put gives a key its first value, or another one, if that can be done so.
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

// overwrite gives a short string another value, if that fits its block.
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

// commitPut gives what put has done its place among the transactions.
func (s *stripe) commitPut(k *Key, value []byte) {
	if r := s.eng.journal.relay.Load(); r != nil {
		s.relayPut(*r, k, value)
	} else {
		s.commits++
	}
	s.eng.fireOnChange()
}

// Pair is a key with a value.
type Pair struct {
	Key   Key
	Value []byte
}

// SetManyFast is SetFast for several keys at one moment, of which nobody sees a part. It reports false
// for more than MaxPrefetch.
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

// tryLockAll locks the stripes of the keys, each once. It waits for none, so their order does not
// matter. free is false if one of them is in use.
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

// setMany changes nothing if one of the keys cannot be changed so. It looks at all words, then at
// all blocks, for which the processor waits together.
func (e *Engine) setMany(pairs []Pair, second uint32) bool {
	var places [MaxPrefetch]dict.Slot
	for i := range pairs {
		k := &pairs[i].Key
		sp := e.stripe(k.Hash).space(k.DB)
		if sp == nil || sp.snapshot != nil || !canPack(k.B, len(pairs[i].Value)) {
			return false
		}
		places[i] = sp.keys.words.First(k.Hash)
	}
	for i := range pairs {
		if at, k := places[i], &pairs[i].Key; at.Found() {
			x := &e.stripe(k.Hash).spaces[k.DB].keys
			if ent := x.entry(at.Ref()); !ent.fastWritable(String) || string(ent.Key()) != string(k.B) {
				return false
			}
		}
	}
	for i := range pairs {
		k, value := pairs[i].Key, pairs[i].Value
		s := e.stripe(k.Hash)
		_, old := s.spaces[k.DB].keys.find(k.B, k.Hash) // again, as those before may have moved it
		p := packedSpec{k.B, len(value), 0, formAuto, s.accessFast(&k, old, second)}
		s.pack(k, old, p, value).access = p.access
	}
	return true
}
