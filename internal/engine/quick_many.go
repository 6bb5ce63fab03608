package engine

import (
	"context"
	"slices"

	"github.com/residedb/reside/internal/ds/dict"
)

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
	var places [AheadMost]dict.Place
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
