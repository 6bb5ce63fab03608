package types

import (
	"context"
	"iter"

	"github.com/residedb/reside/internal/command"
)

// batch is the approximate number of elements that an iterator reads per lock acquisition.
const batch = 128

// A scanner reads a collection page by page, with HSCAN, SSCAN or ZSCAN.
type scanner struct {
	raw      rawHandle
	def      *command.Def[command.ScanArgs, command.Page]
	pattern  string // empty for all elements
	noValues bool

	cursor uint64
	remote *command.RemoteScan
}

// next returns a copy of the next page. The last page has the cursor 0.
func (s *scanner) next(ctx context.Context) (page command.Page, err error) {
	if s.raw.tgt.Remote != nil && s.remote == nil {
		s.remote = new(command.RemoteScan)
	}
	a := command.ScanArgs{
		Key: s.raw.key(), Cursor: s.cursor, Remote: s.remote, NoValues: s.noValues,
		Count: batch, HasCount: true,
		Match: unsafeBytes(s.pattern), HasMatch: s.pattern != "",
	}
	err = command.Do(ctx, s.raw.tgt, s.def, a.Key, a, func(p command.Page) error {
		page = p
		page.Items = copyAll(p.Items)
		return nil
	})
	s.cursor = page.Cursor
	return page, err
}

// scan returns an iterator over the pages of start. Each element consists of step items, and is decoded by a call of
// element with the index of the first. scan is not inlined, because each caller would get a copy of the closure.
//
//go:noinline
func scan[E any](
	ctx context.Context, start scanner, step int, element func(rawHandle, command.Page, int) (E, error),
) iter.Seq2[E, error] {
	return func(yield func(E, error) bool) {
		var zero E
		s := start // a copy, so that the iterator can be reused
		for {
			page, err := s.next(ctx)
			if err != nil {
				yield(zero, err)
				return
			}
			for i := 0; i < len(page.Items); i += step {
				e, err := element(s.raw, page, i)
				if err != nil {
					yield(zero, err)
					return
				}
				if !yield(e, nil) {
					return
				}
			}
			if page.Cursor == 0 {
				return
			}
		}
	}
}

// scannedItem decodes a member of a set or a field of a hash.
func scannedItem[T any](h rawHandle, p command.Page, i int) (T, error) {
	return decodeValue[T](codecOf[T](&h), p.Items[i])
}

// copyAll returns copies of parts that share one allocation.
func copyAll(parts [][]byte) [][]byte {
	n := 0
	for _, b := range parts {
		n += len(b)
	}
	block := make([]byte, 0, n)
	copies := make([][]byte, len(parts))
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
