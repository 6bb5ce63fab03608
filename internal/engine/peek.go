package engine

import (
	"cmp"
	"context"
	"errors"
	"time"
)

// This file lets diagnostic tools read the keyspace without affecting it. These reads count no hit or miss, record no
// access and delete no expired key. They lock one stripe at a time, for a bounded amount of work. Their callbacks run
// under that lock: they must be brief, must not use the engine, and must copy the data that they retain.

// ErrLeased is returned by Peek and PeekScan if a running transaction has reserved a key that they would read, which
// may therefore have uncommitted changes.
var ErrLeased = errors.New("reside: the key is locked by a running transaction")

const (
	peekTimeout = 10 * time.Millisecond // the longest wait for a lease
	peekBatch   = 32                    // entries and buckets that PeekScan visits under one lock
	sampleBatch = 512                   // entries of each class that Sample visits under one lock
)

// peek calls f with the keys of database db in s, unless there are none.
func (s *stripe) peek(db int, f func(*index)) error {
	return scope{stripe: s, whole: true, shared: true}.peek(db, f)
}

// peek is like stripe.peek, but f may read only the keys in c.
func (c scope) peek(db int, f func(*index)) error {
	s := c.stripe
	if err := s.eng.Err(); err != nil {
		return err
	}
	s.lock()
	if c.conflict(nil) != nil {
		s.unlock()
		ctx, cancel := context.WithTimeout(context.Background(), peekTimeout)
		defer cancel()
		if c.await(ctx) != nil {
			return ErrLeased
		}
	}
	defer s.unlock()
	if sp := s.space(db); sp != nil && sp.keys.len() > 0 {
		f(&sp.keys)
	}
	return nil
}

// ExpiryCutoff returns the earliest expiration time, in Unix milliseconds, of a key or field that has not expired.
func (e *Engine) ExpiryCutoff() int64 { return e.Now() + e.expiryOffset }

func (e *Entry) liveAt(cutoff int64) bool { return e.Deadline() == 0 || cutoff <= e.Deadline() }

// KeyHash returns the hash of the entry's key. It takes constant time even for a long key.
func (e *Entry) KeyHash() uint64 {
	if e.packed() {
		return KeyOf(e.Key()).Hash
	}
	return e.asObject().hash
}

// Peek calls fn with an unexpired entry of db whose key has the given hash, if there is one.
func (e *Engine) Peek(db int, hash uint64, fn func(*Entry)) error {
	cutoff := e.ExpiryCutoff()
	return e.keyScope(hash, true).peek(db, func(x *index) {
		for at := x.words.First(hash); at.Found(); at = x.words.Next(at, hash) {
			if ent := x.entry(at.Ref()); ent.KeyHash() == hash && ent.liveAt(cutoff) {
				fn(ent)
				return
			}
		}
	})
}

// PeekScan calls fn with a batch of unexpired entries of db, and returns the next cursor, or 0 at the end. It has the
// cursors and guarantees of Tx.Scan. fn also receives a cursor from which a scan visits its entry again. With
// ErrLeased, next skips the rest of the stripe.
func (e *Engine) PeekScan(db int, cursor uint64, fn func(at uint64, ent *Entry)) (next uint64, err error) {
	n := uint64(len(e.stripes))
	cutoff := e.ExpiryCutoff()
	i, inner := cursor%n, cursor/n
	next = (i + 1) % n
	err = e.stripes[i].peek(db, func(x *index) {
		for work := 0; work < peekBatch; work++ {
			at := inner*n + i
			inner = x.scan(inner, 1, func(ent *Entry) {
				work++
				if ent.liveAt(cutoff) {
					fn(at, ent)
				}
			})
			if inner == 0 {
				return
			}
		}
		next = inner*n + i
	})
	return next, err
}

// Sample calls fn with a sample of the entries of db, including expired ones that still use memory. weight is the
// number of entries that ent represents; it is 1 for all entries if the sample is complete.
//
// The sample has about limit packed entries and limit objects. A few large keys can use most of the memory, so
// fn is called for all objects: with weight 1 for those that use at least 1/limit of the engine's
// memory, and with weight 0 for smaller ones that are not in the sample. Sample skips the stripes that may have
// uncommitted changes, and returns the fraction of stripes that it has read.
func (e *Engine) Sample(ctx context.Context, db, limit int, fn func(ent *Entry, weight float64)) (read float64, err error) {
	quota := min(max(limit/len(e.stripes), 1), sampleBatch)
	large := e.Memory() / int64(limit)
	for _, s := range e.all {
		objects := 0
		err := s.peek(db, func(x *index) {
			x.samplePacked(quota, fn)
			objects = len(x.objects)
		})
		step := (objects + quota - 1) / quota
		for from := 0; from < objects && err == nil; from += sampleBatch {
			err = cmp.Or(ctx.Err(), s.peek(db, func(x *index) { x.sampleObjects(from, step, large, fn) }))
		}
		if err == nil {
			read++
		} else if err != ErrLeased {
			return 0, err
		}
	}
	return read / float64(len(e.stripes)), nil
}

// samplePacked calls fn with the packed entries among the first quota entries of the hash table, whose order is
// unrelated to names and sizes.
func (x *index) samplePacked(quota int, fn func(*Entry, float64)) {
	left := min(quota, x.len())
	weight := float64(x.len()) / float64(left)
	for ent := range x.all() {
		if ent.packed() {
			fn(ent, weight)
		}
		left--
		if left == 0 {
			return
		}
	}
}

// sampleObjects calls fn with the objects in sampleBatch slots, starting at from. The sample consists of the objects
// that use at least large bytes, and of the others in every step-th slot.
func (x *index) sampleObjects(from, step int, large int64, fn func(*Entry, float64)) {
	for i := from; i < min(from+sampleBatch, len(x.objects)); i++ {
		switch obj := x.objects[i]; {
		case obj == nil:
		case obj.Memory() >= large:
			fn(&obj.Entry, 1)
		case i%step == 0:
			fn(&obj.Entry, float64(min(step, len(x.objects)-i)))
		default:
			fn(&obj.Entry, 0)
		}
	}
}
