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

// PutShort is PutString, without a deadline, for a key that holds a string about as long, or
// nothing. The key is marked as used in a unix second, unless that is 0.
func (e *Engine) PutShort(ctx context.Context, k *Key, value []byte, second uint32) bool {
	s, old := e.quick(ctx, k, String, orNone|orRelayed)
	if s == nil {
		return false
	}
	c := Change{s: s}
	defer c.Guard()
	ok := s.put(k, old, value, second)
	c.unlock()
	return ok
}

// AddTo adds to the integer that a key holds, 0 if it is missing, and returns the sum. It marks
// the key as PutShort does.
func (e *Engine) AddTo(ctx context.Context, k *Key, by int64, second uint32) (n int64, ok bool) {
	s, old := e.quick(ctx, k, String, orNone|orRelayed)
	if s == nil {
		return 0, false
	}
	c := Change{s: s}
	defer c.Guard()
	if ok = old == nil; !ok {
		n, ok = ShortInt(old.Bytes())
	}
	if ok = ok && -farthest < by && by < farthest; ok {
		var text [20]byte
		n += by
		ok = s.put(k, old, strconv.AppendInt(text[:0], n, 10), second)
	}
	c.unlock()
	return n, ok
}

// EditBytes lets edit write over bytes of a string that is edited in place, short or long. If edit
// is not ok it has changed nothing, and the command has to be run. The key is marked as PutShort does.
func (e *Engine) EditBytes(ctx context.Context, k *Key, second uint32, edit func(b []byte) (changed, ok bool)) bool {
	s, ent := e.quick(ctx, k, rawString, 0)
	if s == nil {
		return false
	}
	c := Change{s: s}
	defer c.Guard()
	if ent.packed() {
		s.change()
	}
	changed, ok := edit(ent.Bytes())
	if ok {
		ent.access = s.useQuickly(k, ent, second)
	}
	if changed {
		s.commits++
		e.changed()
	}
	c.unlock()
	return ok
}

// rawString asks quick for a string of any length that is edited in place. No entry is of that kind.
const rawString = None

// editable is simple for such a string.
func (e *Entry) editable() bool {
	return e.Kind() == String && e.form() == formRaw && (e.simple(String) || !e.packed() && e.box().alone())
}

// Drop deletes a short string and reports whether there was one. It is not ok where the command has to
// be run, as for what else a key may hold.
func (e *Engine) Drop(ctx context.Context, k *Key) (was, ok bool) {
	s, old := e.quick(ctx, k, String, orNone)
	if s == nil {
		return false, false
	}
	c := Change{s: s}
	defer c.Guard()
	if old != nil {
		s.drop(*k, old)
		s.commits++
		e.changed()
	}
	c.unlock()
	return old != nil, true
}

// drop takes an entry out, and gives memory back if there is much by now.
func (s *stripe) drop(k Key, e *Entry) {
	if s.unlink(k, e); s.loose {
		s.tidy()
	}
}

// farthest is more than an integer of 18 digits, and so small that no sum overflows.
const farthest = 1_000_000_000_000_000_000

// ShortInt reads an integer as strconv writes it, if it has no more than 18 digits.
func ShortInt(b []byte) (n int64, ok bool) {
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

// Change is exclusive access to a collection, until Done. See also Guard.
type Change struct {
	s *stripe
	b *box
}

// Change lends the collection of a key to who changes a few elements and gives it back at once;
// nil if the command has to be run: there is no such collection, it or some of it may expire, or
// somebody has to hear of the change. The key is marked as used in a unix second, unless that is 0.
func (e *Engine) Change(ctx context.Context, k *Key, kind Kind, second uint32) (c Change, obj Object) {
	s, ent := e.quick(ctx, k, kind, 0)
	if s == nil {
		return c, nil
	}
	ent.access = s.useQuickly(k, ent, second)
	c = Change{s, ent.box()}
	return c, c.b.obj
}

// ChangeOrMake is Change for who adds elements: a key that has nothing, and is not long, gets an
// empty collection, the zero value of its type.
func (e *Engine) ChangeOrMake(ctx context.Context, k *Key, kind Kind, second uint32) (c Change, obj Object) {
	s, ent := e.quick(ctx, k, kind, orNone)
	switch {
	case s == nil:
		return c, nil
	case ent == nil:
		ent = s.linkEmpty(k, kind, second)
	default:
		ent.access = s.useQuickly(k, ent, second)
	}
	c = Change{s, ent.box()}
	return c, c.b.obj
}

// linkEmpty gives a missing key an empty collection. The stripe stays locked unless linkEmpty panics.
func (s *stripe) linkEmpty(k *Key, kind Kind, second uint32) *Entry {
	c := Change{s: s}
	defer c.Guard()
	b := kind.collection().empty()
	b.name(*k, kind, s.useQuickly(k, nil, second))
	s.link(b, k.DB)
	c.s = nil
	return &b.Entry
}

// Hit counts the lookup, for a command that Redis counts as a read.
func (c *Change) Hit() { c.s.stats.hits++ }

// Done gives the collection back, which is deleted if it is empty. It tells whether something
// has changed; if not, nothing may be counted.
func (c *Change) Done(changed bool) {
	if c.b.obj.Len() == 0 {
		c.s.drop(c.b.ref(), &c.b.Entry)
	} else if changed {
		c.s.account(c.b, c.b.size())
	}
	if changed {
		c.s.commits++
		c.s.eng.changed()
	}
	c.unlock()
}

// willing is what a quick change can deal with beside the plain case.
type willing uint8

const (
	orNone    willing = 1 << iota // there is no such key
	orRelayed                     // the relay has to hear of it, and nobody else
)

// quick locks the stripe of a key that can be changed so, and finds its value, nil for none if
// that will do. The stripe is nil if the key cannot be changed so.
func (e *Engine) quick(ctx context.Context, k *Key, kind Kind, will willing) (*stripe, *Entry) {
	if ended(ctx) {
		return nil, nil
	}
	s := e.stripe(k.Hash)
	if !s.gate.Try() {
		return nil, nil
	}
	if !s.gate.IsOpen() && s.interest == nil && e.hasRoom() && (e.unhindered() || will&orRelayed != 0 && e.onlyRelayed()) && e.listeners.Load() == nil {
		if sp := s.space(k.DB); sp != nil && sp.cut == nil {
			_, old := sp.keys.find(k.B, k.Hash)
			if old != nil && (old.simple(kind) || kind == rawString && old.editable()) || old == nil && will&orNone != 0 && len(k.B) <= maxPackedKey {
				return s, old
			}
		}
	}
	s.gate.Unlock() // nothing has changed
	return nil, nil
}

// simple reports whether it is of the kind, and a short string or a collection of which
// nothing is ever due and that nobody shares.
func (e *Entry) simple(kind Kind) bool {
	switch {
	case kind == String:
		return e.marks&(packedBit|dueBit) == packedBit
	case e.Kind() != kind:
		return false
	}
	return e.box().alone()
}

// alone reports whether nothing of it is ever due, and nobody shares it.
func (b *box) alone() bool { return b.heapPos == 0 && !b.shared && b.image == nil }

// put gives a key its first value, or another one, if that can be done so.
func (s *stripe) put(k *Key, old *Entry, value []byte, second uint32) bool {
	if old != nil {
		return s.overwrite(k, old, value, second)
	}
	if !fits(k.B, len(value)) {
		return false
	}
	s.add(*k, plan{k.B, len(value), 0, formAuto, s.useQuickly(k, nil, second)}, value)
	s.countPut(k, value)
	return true
}

// overwrite gives a short string another value, if that fits its block.
func (s *stripe) overwrite(k *Key, e *Entry, value []byte, second uint32) bool {
	if n := len(value); n != int(e.valueLen) {
		if n > maxPackedValue || slab.Size(e.length()) != slab.Size(e.length()-int(e.valueLen)+n) {
			return false
		}
	}
	s.change()
	e.valueLen = uint16(len(value))
	e.setForm(formAuto)
	copy(e.Bytes(), value)
	e.access = s.useQuickly(k, e, second)
	s.countPut(k, value)
	return true
}

// countPut gives what put has done its place among the transactions.
func (s *stripe) countPut(k *Key, value []byte) {
	if r := s.eng.journal.relay.Load(); r != nil {
		s.relayPut(*r, k, value)
	} else {
		s.commits++
	}
	s.eng.changed()
}

// Pair is a key with a value.
type Pair struct {
	Key   Key
	Value []byte
}

// PutAll is PutShort for several keys at one moment, of which nobody sees a part. It reports false
// for more than AheadMost.
func (e *Engine) PutAll(ctx context.Context, pairs []Pair, second uint32) bool {
	if len(pairs) > AheadMost || ended(ctx) {
		return false
	}
	var room [AheadMost]*stripe
	held, free := e.tryAll(room[:0], pairs)
	returned := false
	defer func() {
		if !returned {
			e.fail()
		}
		for _, s := range held {
			s.unlock()
		}
	}()
	ok := free && e.hasRoom() && e.unhindered() && e.listeners.Load() == nil && e.putAll(pairs, second)
	if ok {
		held[0].commits++
		e.changed()
	}
	returned = true
	return ok
}

// tryAll locks the stripes of the keys, each once. It waits for none, so their order does not
// matter. free is false if one of them is in use.
func (e *Engine) tryAll(held []*stripe, pairs []Pair) (_ []*stripe, free bool) {
	for i := range pairs {
		s := e.stripe(pairs[i].Key.Hash)
		if slices.Contains(held, s) {
			continue
		}
		if !s.gate.Try() {
			return held, false
		}
		held = append(held, s)
		if s.gate.IsOpen() || s.interest != nil {
			return held, false
		}
	}
	return held, len(held) > 0
}

// putAll changes nothing if one of the keys cannot be changed so. It looks at all words, then at
// all blocks, for which the processor waits together.
func (e *Engine) putAll(pairs []Pair, second uint32) bool {
	var places [AheadMost]dict.Slot
	for i := range pairs {
		k := &pairs[i].Key
		sp := e.stripe(k.Hash).space(k.DB)
		if sp == nil || sp.cut != nil || !fits(k.B, len(pairs[i].Value)) {
			return false
		}
		places[i] = sp.keys.words.First(k.Hash)
	}
	for i := range pairs {
		if at, k := places[i], &pairs[i].Key; at.Found() {
			x := &e.stripe(k.Hash).spaces[k.DB].keys
			if ent := x.entry(at.Ref()); !ent.simple(String) || string(ent.Key()) != string(k.B) {
				return false
			}
		}
	}
	for i := range pairs {
		k, value := pairs[i].Key, pairs[i].Value
		s := e.stripe(k.Hash)
		_, old := s.spaces[k.DB].keys.find(k.B, k.Hash) // again, as those before may have moved it
		p := plan{k.B, len(value), 0, formAuto, s.useQuickly(&k, old, second)}
		s.pack(k, old, p, value).access = p.access
	}
	return true
}
