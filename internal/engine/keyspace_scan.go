package engine

import (
	"context"
	"encoding/binary"
	"slices"
	"strings"
)

// Each calls emit with every element of the entry's value. The parts of an element depend on the kind: a string's
// bytes; a list element; a set member; a sorted set member and the bits of its score; or a hash field, its value
// and its expiration time.
func (e *Entry) Each(emit func(parts ...[]byte)) {
	if e.Kind() == String {
		emit(e.Bytes())
		return
	}
	e.Kind().collectionType().each(e.Collection(), emit)
}

// EachEntry calls fn with every unexpired entry of db, in unspecified order, while holding the entry's stripe. It
// stops at the first error.
func (tx *Tx) EachEntry(db int, fn func(*Entry) error) error {
	for i := range tx.eng.stripes {
		if err := tx.NeedStripe(i); err != nil {
			return err
		}
		sp := tx.eng.stripes[i].space(db)
		if sp == nil {
			continue
		}
		if err := tx.eachLive(sp, fn); err != nil {
			return err
		}
	}
	return nil
}

// eachLive calls fn with each unexpired entry of sp. It checks the expiration times of a batch of entries first, so
// that their cache misses overlap.
func (tx *Tx) eachLive(sp *space, fn func(*Entry) error) error {
	x := &sp.keys
	var live [32]*Entry
	span := x.span()
	for at := 0; at < span; {
		n := 0
		for ; at < span && n < len(live); at++ {
			if e := x.at(at); e != nil && tx.visible(e, sp.db) {
				live[n] = e
				n++
			}
		}
		for _, e := range live[:n] {
			if err := fn(e); err != nil {
				return err
			}
		}
	}
	return nil
}

// visible reports whether the transaction can see e, an entry of db, that is, whether e is unexpired. A transaction
// that replays a log or a primary's commands sees expired entries too.
func (tx *Tx) visible(e *Entry, db int) bool {
	at := e.Deadline()
	switch {
	case tx.replaying:
		return true
	case e.hasFieldTTLs() && tx.hidesHash(e, false):
		return false
	case at == 0:
		return true
	case tx.runsUserCode(): // only then is the key's hash worth computing
		return tx.keyCutoff(e.KeyHash(), db) <= at
	}
	return tx.expiryCutoff() <= at
}

// WithExpired calls f, during which the transaction sees expired keys that have not been deleted yet.
func (tx *Tx) WithExpired(f func()) {
	was := tx.replaying
	tx.replaying = true
	f()
	tx.replaying = was
}

// Scan visits up to about n keys of db, and calls fn with each unexpired entry whose key satisfies match. It returns the next
// cursor, or 0 at the end. A key that exists throughout a full scan is visited exactly once, regardless of
// concurrent changes. (SCAN)
func (tx *Tx) Scan(db int, cursor uint64, n int, match func(key []byte) bool, fn func(*Entry)) (uint64, error) {
	numStripes := uint64(len(tx.eng.stripes))
	stripeIndex, inner := cursor%numStripes, cursor/numStripes
	if err := tx.needForScan(tx.eng.all[stripeIndex]); err != nil {
		return 0, err
	}

	sp := tx.eng.stripes[stripeIndex].space(db)
	if sp == nil {
		inner = 0
	} else {
		// The sizes of the keys are not known in advance, but they are at most those of the entries.
		n = int(BatchLen(int64(n), sp.keys.len(), sp.mem))

		var expired []Key
		inner = sp.keys.scan(inner, n, func(e *Entry) {
			switch {
			case !match(e.Key()):
			case tx.visible(e, db):
				fn(e)
			default: // if the key is reserved, the lookup waits and the step is repeated
				expired = append(expired, KeyOf(tx.Copy(e.Key())).In(db))
			}
		})
		if err := tx.expireAll(expired); err != nil {
			return 0, err
		}
	}

	if inner != 0 {
		return inner*numStripes + stripeIndex, nil
	}
	if stripeIndex+1 < numStripes {
		return stripeIndex + 1, nil
	}
	return 0, nil
}

// needForScan prepares the transaction for one step of a scan in s.
//
// A lease reserves all stripes at once, because it would otherwise block the first ones while it waits for each of the
// others. A single command need not wait for leases that have only overwritten values, because it returns only names.
func (tx *Tx) needForScan(s *stripe) error {
	if tx.lease() != nil {
		return tx.NeedAll()
	}
	if err := tx.lock(s); err != nil {
		return err
	}
	keysMoved := s.reserved != nil && s.reserved.moved
	if tx.multi == nil && !keysMoved {
		return nil
	}
	return tx.NeedStripe(int(s.index))
}

// expireAll looks up each of the expired keys, which deletes them by lazy expiration.
func (tx *Tx) expireAll(keys []Key) error {
	for _, k := range keys {
		if _, err := tx.LookupNoEffects(k); err != nil {
			return err
		}
	}
	return nil
}

// RandomEntry returns a uniformly random entry of db, or nil if db is empty. It locks all stripes. (RANDOMKEY)
func (tx *Tx) RandomEntry(db int) (*Entry, error) {
	if err := tx.NeedAll(); err != nil {
		return nil, err
	}
	for total := tx.Len(db); total > 0; total = tx.Len(db) {
		s, e := tx.pick(db, tx.IntN(int(total)))
		if tx.visible(e, db) {
			return e, nil
		}
		if !tx.mayExpire(s, e.KeyHash(), false) {
			return tx.randomLive(db)
		}
		k := s.space(db).keyOf(e)
		k.B = tx.Copy(k.B)
		tx.deleteExpired(s, k, e)
	}
	return nil, nil
}

// randomLive returns a random unexpired entry of db, or nil if there is none. RandomEntry falls back to it when it
// may not delete expired keys.
func (tx *Tx) randomLive(db int) (found *Entry, err error) {
	order := tx.RandomOrder()
	var lowest uint64
	err = tx.EachEntry(db, func(e *Entry) error {
		if rank := order.Rank(e.Key()); found == nil || rank < lowest {
			found = e
			lowest = rank
		}
		return nil
	})
	return found, err
}

// pick returns a random entry of db and its stripe. i must be a random number less than the number of keys in db;
// it selects the stripe.
func (tx *Tx) pick(db, i int) (*stripe, *Entry) {
	for _, s := range tx.eng.all {
		sp := s.space(db)
		if sp == nil {
			continue
		}
		if n := sp.keys.len(); i >= n {
			i -= n
			continue
		}
		return s, tx.pickEntry(s, sp)
	}
	panic("engine: key count of the database does not match its stripes")
}

// Dump returns all keys and values as sorted text, so that tests can compare two engines.
func (e *Engine) Dump() string {
	tx, _ := e.BeginKeyless(context.Background(), true)
	defer tx.End()

	// The result must not depend on the engine's role, but a replica hides a hash whose fields have all expired.
	cutoff := tx.expiryCutoff()
	var lines []string
	tx.WithExpired(func() {
		for db := range e.counts {
			_ = tx.EachEntry(db, func(ent *Entry) error {
				if ent.liveAt(cutoff) {
					lines = append(lines, ent.dump(db))
				}
				return nil
			})
		}
	})
	slices.Sort(lines)
	return strings.Join(lines, "\n")
}

// eachLogical calls emit with every element of the entry's value as a user sees it. Unlike Entry.Each, it unpacks
// internal batches, such as the blocks of a stream.
func (e *Entry) eachLogical(emit func(parts ...[]byte)) {
	if s := e.Kind().batchedType(); s != nil {
		e.Each(func(parts ...[]byte) { s.expand(parts, emit) })
		return
	}
	e.Each(emit)
}

func (e *Entry) dump(db int) string {
	var parts []string
	e.eachLogical(func(p ...[]byte) {
		var b []byte
		for _, x := range p {
			b = binary.AppendUvarint(b, uint64(len(x)))
			b = append(b, x...)
		}
		parts = append(parts, string(b))
	})
	if e.Kind().Order() == AnyOrder {
		slices.Sort(parts)
	}

	var s strings.Builder
	s.WriteString(quote(db, e.Kind(), string(e.Key()), e.Deadline()))
	for _, p := range parts {
		s.WriteString(" " + quoteBytes(p))
	}
	return s.String()
}
