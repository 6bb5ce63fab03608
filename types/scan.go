package types

import (
	"context"
	"iter"

	"github.com/residedb/reside/internal/command"
)

// batch is the approximate number of elements that an iterator reads per lock acquisition.
const batch = 128

// scan returns an iterator over a collection, using HSCAN, SSCAN or ZSCAN. It copies each page under the lock, and
// calls decode after releasing it.
func scan[E any](ctx context.Context, h handle, row *command.Def[command.ScanArgs, command.Page], a command.ScanArgs, decode func(command.Page) ([]E, error)) iter.Seq2[E, error] {
	a.Key, a.Count, a.HasCount = h.key(), batch, true
	return func(yield func(E, error) bool) {
		a := a // a copy, so that the iterator can be reused
		if h.tgt.Remote != nil {
			a.Remote = new(command.RemoteScan)
		}
		for more := true; more; more = a.Cursor != 0 {
			var page command.Page
			err := command.Do(ctx, h.tgt, row, h.key(), a, func(p command.Page) error {
				page = p
				page.Items = copyAll(p.Items)
				return nil
			})
			var list []E
			if err == nil {
				list, err = decode(page)
			}
			if !yieldAll(list, err, yield) {
				return
			}
			a.Cursor = page.Cursor
		}
	}
}

// matching returns scan arguments that select the elements matching pattern, or all elements if pattern is empty.
func matching(pattern string) command.ScanArgs {
	return command.ScanArgs{Match: []byte(pattern), HasMatch: pattern != ""}
}

// copyAll returns copies of parts that share one allocation.
func copyAll(parts [][]byte) [][]byte {
	n := 0
	for _, b := range parts {
		n += len(b)
	}
	block, copies := make([]byte, 0, n), make([][]byte, len(parts))
	for i, b := range parts {
		at := len(block)
		block = append(block, b...)
		copies[i] = block[at:len(block):len(block)]
	}
	return copies
}

// yieldAll yields the elements of list, and then err if it is not nil. It reports whether the iteration should
// continue.
func yieldAll[E any](list []E, err error, yield func(E, error) bool) bool {
	for _, e := range list {
		if !yield(e, nil) {
			return false
		}
	}
	if err != nil {
		var none E
		yield(none, err)
	}
	return err == nil
}
