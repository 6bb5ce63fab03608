package engine

import (
	"context"
	"fmt"
	"strconv"

	"github.com/residedb/reside/internal/engine/event"
	"github.com/residedb/reside/internal/engine/protected"
)

// mergeBatchSize is the number of unrelated keys that Merge moves in one transaction.
const mergeBatchSize = 64

// MergeOptions configure Merge. The zero value overwrites existing keys and libraries.
type MergeOptions struct {
	// KeepExisting skips the keys and libraries that exist.
	KeepExisting bool
	// Selected reports whether the source would have a key if its file had it. A group is skipped if one of its
	// existing keys is not selected. The default is true for all keys.
	Selected func(db int, name []byte, kind Kind) bool
}

// MergeCounts are the numbers of keys that Merge has added and skipped.
type MergeCounts struct{ Added, Skipped int64 }

// Merge moves the keys and function libraries of src into e, and closes src. src must come from NewTemp and must
// not be in use. The counts are valid after an error too.
//
// Keys move in small transactions, so other callers can run meanwhile. Related keys ([protected.MergedWith]) move in
// the same transaction, and each group of them is overwritten or skipped as a whole. On error, the keys merged so far
// remain.
//
// Merge returns ErrIncompatible if the engines differ in stripes or databases. O(keys), regardless of the size of
// collections.
func (e *Engine) Merge(ctx context.Context, src *Engine, o MergeOptions) (MergeCounts, error) {
	// With equal numbers of stripes, the keys of one stripe of src also share a stripe in e, so a batch locks only one.
	if len(e.stripes) != len(src.stripes) || len(e.counts) != len(src.counts) {
		return MergeCounts{}, ErrIncompatible
	}
	defer src.Close()

	// The level is checked first, so that data that is too new is rejected before any of it has been merged.
	if err := e.checkLevel(src.FeatureLevel()); err != nil {
		return MergeCounts{}, err
	}
	if err := e.mergeLibraries(ctx, src.Libraries(), o.KeepExisting); err != nil {
		return MergeCounts{}, err
	}

	// src is read without locks: the caller does not use it, and its active expiration is off.
	m := merger{MergeOptions: o, dst: e, src: src, moved: map[*Entry]bool{}}
	for i := range src.stripes {
		s := &src.stripes[i]
		for _, sp := range s.spaces {
			if sp == nil {
				continue
			}
			if err := m.mergeSpace(ctx, sp); err != nil {
				return m.counts, err
			}
		}

		// The memory of the merged keys is released stripe by stripe, so that the packed entries do not all exist
		// twice. The view refers to the same memory.
		s.beginWrite()
		s.spaces = nil
		s.viewStale = true
		s.seqlock().view.Store(nil)
	}
	return m.counts, nil
}

// A merger holds the state of a call to Merge.
type merger struct {
	MergeOptions
	dst, src *Engine
	moved    map[*Entry]bool // entries that have moved with related keys before their own turn
	counts   MergeCounts
}

// A mergeItem is one key of a transaction of Merge.
type mergeItem struct {
	key      Key
	entry    *Entry // in the source; nil for a key of a group that the source lacks
	kind     Kind   // the declared type of a key of a group
	excluded bool   // by MergeOptions.Selected, so the key must not change
}

func (m *merger) mergeSpace(ctx context.Context, sp *space) error {
	batch := make([]mergeItem, 0, mergeBatchSize)
	for entry := range sp.keys.all() {
		if m.moved[entry] {
			delete(m.moved, entry)
			continue
		}

		key := sp.keyOf(entry)
		if groups := protected.MergedWith(key.B, uint8(entry.Kind())); groups != nil {
			if err := m.mergeGroups(ctx, key.DB, groups); err != nil {
				return err
			}
			delete(m.moved, entry)
			continue
		}

		batch = append(batch, mergeItem{key: key, entry: entry})
		if len(batch) == mergeBatchSize {
			if err := m.mergeBatch(ctx, batch); err != nil {
				return err
			}
			batch = batch[:0]
		}
	}
	return m.mergeBatch(ctx, batch)
}

// mergeBatch moves unrelated keys in one transaction.
func (m *merger) mergeBatch(ctx context.Context, batch []mergeItem) error {
	if len(batch) == 0 {
		return nil
	}
	groups := make([][]mergeItem, len(batch))
	for i := range batch {
		groups[i] = batch[i : i+1]
	}
	return m.commit(ctx, groups)
}

// mergeGroups moves related keys in one transaction. It is called for the first of them that Merge finds, so
// the stripes of the others have not been released.
func (m *merger) mergeGroups(ctx context.Context, db int, groups []protected.Group) error {
	var present [][]mergeItem
	var size int64
	for _, group := range groups {
		var items []mergeItem
		inSource := false
		for _, member := range group {
			item := mergeItem{key: StringKey(member.Name).In(db), kind: Kind(member.Kind)}
			item.entry = m.find(item.key, item.kind)
			if item.entry != nil {
				m.moved[item.entry] = true
				inSource = true
				size += item.entry.size()
			}
			item.excluded = m.Selected != nil && !m.Selected(db, item.key.B, item.kind)
			items = append(items, item)
		}
		if inSource {
			present = append(present, items)
		}
	}

	// These keys are never evicted, so they would evict all others, and then block all writes.
	if limit := m.dst.Config().MaxMemory; limit > 0 && size > limit {
		return fmt.Errorf("a table or a queue of %d bytes exceeds the memory limit of %d: %w", size, limit, ErrOversized)
	}
	return m.commit(ctx, present)
}

// find returns the source's entry of k if it has the given kind, and otherwise nil.
func (m *merger) find(k Key, kind Kind) *Entry {
	sp := m.src.stripe(k.Hash).space(k.DB)
	if sp == nil {
		return nil
	}
	if _, entry := sp.keys.find(k.B, k.Hash); entry != nil && entry.Kind() == kind {
		return entry
	}
	return nil
}

// commit stores groups of keys in one transaction.
func (m *merger) commit(ctx context.Context, groups [][]mergeItem) error {
	e := m.dst
	if e.Closed() {
		return e.Err()
	}
	if err := ctx.Err(); err != nil {
		return err
	}

	// Both waits come before the transaction. Admit may block for long, and eviction may need this batch's stripe.
	if err := e.Admit(ctx); err != nil {
		return err
	}
	if e.Config().MaxMemory != 0 {
		if err := e.AwaitMemory(ctx); err != nil {
			return err
		}
	}

	keys := make([]Key, 0, len(groups))
	for _, group := range groups {
		for _, item := range group {
			keys = append(keys, item.key)
		}
	}
	tx, err := e.BeginCtx(ctx, Plan{Keys: keys, Undo: true})
	for err == nil {
		tx.Guard(func() { err = m.store(tx, groups) })
		if err != ErrRestart {
			return err
		}

		// A client that is blocked on one of the keys also needs a stripe that was busy.
		tx, err = tx.RestartCtx(ctx, keys...)
	}
	return err
}

// store calls storeGroup for each group. It ends the transaction unless it returns ErrRestart.
func (m *merger) store(tx *Tx, groups [][]mergeItem) error {
	counts := m.counts
	for _, group := range groups {
		err := m.storeGroup(tx, group, &counts)
		if err == ErrRestart {
			return err
		}
		if err != nil {
			tx.Rollback()
			return err
		}
	}
	tx.Commit()
	m.counts = counts
	return nil
}

// storeGroup makes the keys of a group equal to those in the source, unless one of them exists and must not change. It
// adds the source's keys in the group to counts.
func (m *merger) storeGroup(tx *Tx, group []mergeItem, counts *MergeCounts) error {
	var keys int64
	keep := false
	for _, item := range group {
		if item.entry != nil {
			keys++
		}
		if !m.KeepExisting && !item.excluded {
			continue
		}
		old, err := tx.LookupNoEffects(item.key)
		if err != nil {
			return err
		}
		keep = keep || item.replaces(old)
	}
	if keep {
		counts.Skipped += keys
		return nil
	}

	for _, item := range group {
		if err := item.store(tx); err != nil {
			return err
		}
	}
	counts.Added += keys
	return nil
}

// replaces reports whether old, which may be nil, is in the item's way. A key that only has the name of a member of a
// group, and not its type, belongs to the program.
func (item mergeItem) replaces(old *Entry) bool {
	return old != nil && (item.entry != nil || old.Kind() == item.kind)
}

// store gives the item's key the source's value, or deletes the key if the source lacks it.
func (item mergeItem) store(tx *Tx) error {
	k := item.key
	e := item.entry
	if e == nil {
		old, err := tx.LookupNoEffects(k)
		if err == nil && item.replaces(old) {
			_, err = tx.Delete(k)
		}
		return err
	}
	if e.Kind() != String {
		return tx.As(event.Restore).Replace(k, e.Kind(), e.Collection(), e.Deadline())
	}

	if protected.MergedByMaximum(k.B) {
		old, err := tx.LookupNoEffects(k)
		if err != nil || counterValue(old) > counterValue(e) {
			return err
		}
	}
	return tx.As(event.Restore).putString(k, e.Bytes(), e.Deadline(), e.form())
}

// counterValue returns the number in a string, or 0 if e is nil or holds something else.
func counterValue(e *Entry) float64 {
	if e == nil || e.Kind() != String {
		return 0
	}
	n, _ := strconv.ParseFloat(string(e.Bytes()), 64)
	return n
}
