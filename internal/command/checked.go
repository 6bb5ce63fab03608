package command

import (
	"bytes"
	"cmp"
	"context"
	"math"
	"sync/atomic"

	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/engine/runner"
)

// This file lets a handle use the engine's record of the type that has encoded a collection's elements. The record only
// saves work, so the functions leave errors to the commands that follow them.

// IsChecked reports whether the key, which must be local, is missing or checked for the type typ; see
// [engine.Elems]. O(1).
func IsChecked(ctx context.Context, t *Target, key engine.Key, kind engine.Kind, typ engine.ElemType) bool {
	key.Elems = &engine.Elems{Type: typ}
	if t.Tx == nil {
		if guard, _, ok := t.Engine.Acquire(ctx, &key, kind, 0); ok {
			guard.Cancel()
			return key.Elems.IsChecked
		}
	}
	withEntry(ctx, t, &key, func(*engine.Tx, *engine.Entry) {})
	return key.Elems.IsChecked
}

// Check calls check, which reads a sample or all elements of the collection at key without holding a lock. If they
// pass, and the collection has not changed meanwhile, Check records that for the type typ.
func Check(
	ctx context.Context, t *Target, key *engine.Key, kind engine.Kind, typ engine.ElemType, check func() (passed, all bool),
) {
	var number uint32
	withEntry(ctx, t, key, func(tx *engine.Tx, e *engine.Entry) {
		if e != nil && e.Kind() == kind {
			number = tx.Unpack(*key).BeginCheck()
		}
	})
	passed, all := check()
	if !passed || number == 0 {
		return
	}
	withEntry(ctx, t, key, func(_ *engine.Tx, e *engine.Entry) {
		if e != nil && e.Kind() == kind {
			e.EndCheck(number, typ, all)
		}
	})
}

// A Coverage tells which members a call of CheckMembers has found to be valid.
type Coverage uint8

// The results of CheckMembers.
const (
	CheckedInPart  Coverage = iota // a later call continues
	CheckedEarlier                 // all, possibly in earlier calls; members may have been added since
	CheckedNow                     // all, in this call
)

const (
	checkPageLen    = 128
	checkPagesPerTx = 8
	checkComplete   = math.MaxUint64 // the cursor after the last page
)

// CheckMembers calls check, without holding a lock, with copies of the members of the local set, sorted set or hash at
// key. Unless the collection is small, each member passes only once for the type typ: after an error, a later call
// continues with the page that has failed. In a transaction, which reserves the key, it reads only a few pages.
func CheckMembers(
	ctx context.Context, t *Target, key engine.Key, kind engine.Kind, typ engine.ElemType, check func([]byte) error,
) (Coverage, error) {
	var progress *atomic.Uint64
	withEntry(ctx, t, &key, func(_ *engine.Tx, e *engine.Entry) {
		if e != nil && e.Kind() == kind {
			progress = e.CheckCursor(typ)
		}
	})
	coverage := CheckedEarlier
	if progress == nil {
		progress = new(atomic.Uint64)
		coverage = CheckedNow
	}

	for pages := 0; ; pages++ {
		cursor := progress.Load()
		if cursor == checkComplete {
			return coverage, nil
		}
		if t.Tx != nil && pages == checkPagesPerTx {
			return CheckedInPart, nil
		}
		page, err := scanMembers(ctx, t, key, kind, cursor)
		if err != nil {
			return CheckedInPart, err
		}
		for _, member := range page.Items {
			if err := check(member); err != nil {
				return CheckedInPart, err
			}
		}
		progress.CompareAndSwap(cursor, cmp.Or(page.Cursor, checkComplete)) // a concurrent call may be further on
	}
}

// scanMembers returns a copy of the page of members at cursor.
func scanMembers(ctx context.Context, t *Target, key engine.Key, kind engine.Kind, cursor uint64) (p Page, err error) {
	a := ScanArgs{Key: key, Cursor: cursor, Count: checkPageLen, HasCount: true, NoValues: true, NoScores: true}
	err = Do(ctx, t, ScanOf(kind), key, a, func(page Page) error {
		p.Cursor = page.Cursor
		for _, member := range page.Items {
			p.Items = append(p.Items, bytes.Clone(member))
		}
		return nil
	})
	return p, err
}

// withEntry calls f with the entry of key, or nil, under the exclusive lock of its stripe. It does nothing for a
// remote store.
func withEntry(ctx context.Context, t *Target, key *engine.Key, f func(*engine.Tx, *engine.Entry)) {
	if t.Remote != nil {
		return
	}
	_ = t.runKey(ctx, runner.ReadOnly, key, func(tx *engine.Tx) error {
		e, err := tx.LookupNoEffects(*key)
		if err == nil {
			f(tx, e)
		}
		return err
	})
}
