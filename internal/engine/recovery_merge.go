package engine

import (
	"context"

	"github.com/residedb/reside/internal/engine/event"
)

// mergeBatchSize is the number of keys that Merge moves in one transaction.
const mergeBatchSize = 64

// Merge moves the keys and function libraries of src into e, and closes src. src must come from NewTemp and must
// not be in use. Each key or library replaces an existing one of the same name or, if keepExisting is set, is
// skipped. Merge returns the number of skipped keys.
//
// Keys move in small transactions, so other callers can run meanwhile. After each transaction, Merge calls progress
// with the number of keys in it. On error, the keys merged so far remain. Merge returns ErrIncompatible if the
// engines differ in stripes or databases. O(keys), regardless of the size of collections.
func (e *Engine) Merge(ctx context.Context, src *Engine, keepExisting bool, progress func(keys int)) (skipped int64, err error) {
	// With equal numbers of stripes, the keys of one stripe of src also share a stripe in e, as mergeBatch requires.
	if len(e.stripes) != len(src.stripes) || len(e.counts) != len(src.counts) {
		return 0, ErrIncompatible
	}
	defer src.Close()

	// The level is checked first, so that data that is too new is rejected before any of it has been merged.
	if err := e.checkLevel(src.FeatureLevel()); err != nil {
		return 0, err
	}
	if err := e.mergeLibraries(ctx, src.Libraries(), keepExisting); err != nil {
		return 0, err
	}

	// src is read without locks: the caller does not use it, and its active expiration is off.
	for i := range src.stripes {
		s := &src.stripes[i]
		for _, sp := range s.spaces {
			if sp == nil {
				continue
			}
			n, err := e.mergeSpace(ctx, sp, keepExisting, progress)
			skipped += n
			if err != nil {
				return skipped, err
			}
		}

		// The memory of the merged keys is released stripe by stripe, so that the packed strings do not all exist
		// twice. The view refers to the same memory.
		s.beginWrite()
		s.spaces = nil
		s.viewStale = true
		s.seqlock().view.Store(nil)
	}
	return skipped, nil
}

func (e *Engine) mergeSpace(ctx context.Context, sp *space, keep bool, done func(keys int)) (skipped int64, err error) {
	entries := make([]*Entry, 0, mergeBatchSize)
	keys := make([]Key, 0, mergeBatchSize)
	span := sp.keys.span()
	for at := 0; at < span; {
		entries = entries[:0]
		keys = keys[:0]
		for ; at < span && len(entries) < mergeBatchSize; at++ {
			if entry := sp.keys.at(at); entry != nil {
				entries = append(entries, entry)
				keys = append(keys, sp.keyOf(entry))
			}
		}

		n, err := e.mergeBatch(ctx, entries, keys, keep)
		skipped += n
		if err != nil {
			return skipped, err
		}
		done(len(keys))
	}
	return skipped, nil
}

// mergeBatch stores entries from another engine under the given keys, in one transaction. They must all belong to
// one stripe. If keepExisting is set, it skips the keys that already exist, and returns their number.
func (e *Engine) mergeBatch(ctx context.Context, entries []*Entry, keys []Key, keepExisting bool) (skipped int64, err error) {
	if e.Closed() {
		return 0, e.Err()
	}

	// Both waits come before the transaction. Admit may block for long, and eviction may need this batch's stripe.
	if err := e.Admit(ctx); err != nil {
		return 0, err
	}
	if e.Config().MaxMemory != 0 {
		if err := e.AwaitMemory(ctx); err != nil {
			return 0, err
		}
	}

	tx, err := e.BeginCtx(ctx, keys, false, true)
	for err == nil {
		tx.Guard(func() { skipped, err = tx.mergeKeys(keys, entries, keepExisting) })
		if err != ErrRestart {
			return skipped, err
		}

		// A client that is blocked on one of the keys also needs a stripe that was busy.
		tx, err = tx.RestartCtx(ctx, keys...)
	}
	return 0, err
}

// mergeKeys calls mergeKey for each key. It ends the transaction unless it returns ErrRestart.
func (tx *Tx) mergeKeys(keys []Key, entries []*Entry, keepExisting bool) (skipped int64, err error) {
	for i, k := range keys {
		n, err := tx.mergeKey(k, entries[i], keepExisting)
		if err == ErrRestart {
			return 0, err
		}
		if err != nil {
			tx.Rollback()
			return 0, err
		}
		skipped += n
	}
	tx.Commit()
	return skipped, nil
}

// mergeKey stores the value of e, an entry of another engine, at k. If keepExisting is set and k exists, it changes
// nothing and returns 1.
func (tx *Tx) mergeKey(k Key, e *Entry, keepExisting bool) (skipped int64, err error) {
	if keepExisting {
		if old, err := tx.LookupNoEffects(k); old != nil || err != nil {
			return 1, err
		}
	}
	if e.Kind() == String {
		return 0, tx.As(event.Restore).putString(k, e.Bytes(), e.Deadline(), e.form())
	}
	return 0, tx.As(event.Restore).Replace(k, e.Kind(), e.Collection(), e.Deadline())
}
