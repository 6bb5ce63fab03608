package types

import (
	"context"
	"iter"
	"sync"
	"unsafe"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/marshal"
)

// batch is the approximate number of elements that an iterator reads per lock acquisition.
const batch = 128

// scanArgs describe a scan of a collection with HSCAN, SSCAN or ZSCAN.
type scanArgs struct {
	raw     rawHandle
	def     *command.Def[command.ScanArgs, command.Page]
	pattern string // empty for all elements
	members codec  // or that of the fields of a hash
	values  codec  // of a hash
	pairs   bool   // each element is a field and its value
}

// A scanner reads a collection page by page. It only copies a page, so a loop that ends early does not decode the rest.
type scanner struct {
	scanArgs
	cursor uint64
	remote *command.RemoteScan

	copiers [2]batchDecoder // for the members and the values
	items   [][]byte        // of the current page
	scores  []float64
}

var scannerPool = sync.Pool{New: func() any { return new(scanner) }}

// newScanner returns a scanner at the start of a collection. The caller must free it.
func newScanner(a scanArgs) *scanner {
	s := scannerPool.Get().(*scanner)
	s.scanArgs = a
	s.copiers[0].codec = a.members
	s.copiers[1].codec = a.values
	return s
}

func (s *scanner) free() {
	s.dropPage()
	*s = scanner{items: emptyForReuse(s.items)}
	scannerPool.Put(s)
}

// width returns the number of items per element.
func (s *scanner) width() int {
	if s.pairs {
		return 2
	}
	return 1
}

// next reads the next page. After the last page, s.cursor is 0.
func (s *scanner) next(ctx context.Context) error {
	if s.raw.tgt.Remote != nil && s.remote == nil {
		s.remote = new(command.RemoteScan)
	}
	a := command.ScanArgs{
		Key: s.raw.key(), Cursor: s.cursor, Remote: s.remote, NoValues: s.def == command.HScan && !s.pairs,
		Count: batch, HasCount: true,
		Match: unsafeBytes(s.pattern), HasMatch: s.pattern != "",
	}
	return command.Do(ctx, s.raw.tgt, s.def, a.Key, a, s.take)
}

// take replaces the current page with a copy of p.
func (s *scanner) take(p command.Page) error {
	s.dropPage()
	s.cursor = p.Cursor
	s.scores = p.Scores
	s.items = reserve(s.items, len(p.Items))[:len(p.Items)]
	width := s.width()
	for column := range width {
		d := &s.copiers[column]
		d.n = len(p.Items) / width
		for i := range d.n {
			at := i*width + column
			s.items[at] = d.copy(i, p.Items[at])
		}
	}
	return nil
}

// dropPage releases the memory of the current page.
func (s *scanner) dropPage() {
	clear(s.items)
	s.copiers[0].buf.free()
	s.copiers[1].buf.free()
}

// scan returns an iterator over the elements that a selects. Each element is decoded by a call of element with the index of its
// first item. scan is not inlined, because each caller would get a copy of the closure.
//
//go:noinline
func scan[E any](ctx context.Context, a scanArgs, element func(*scanner, int) (E, error)) iter.Seq2[E, error] {
	return func(yield func(E, error) bool) {
		var zero E
		s := newScanner(a)
		defer s.free()
		width := s.width()
		for {
			if err := s.next(ctx); err != nil {
				yield(zero, err)
				return
			}
			for i := 0; i+width <= len(s.items); i += width {
				e, err := element(s, i)
				if err != nil {
					yield(zero, err)
					return
				}
				if !yield(e, nil) {
					return
				}
			}
			if s.cursor == 0 {
				return
			}
		}
	}
}

// scannedItem decodes a member of a set or a field of a hash.
func scannedItem[T any](s *scanner, i int) (T, error) {
	return decodeOwned[T](&s.members, s.items[i])
}

// decodeOwned is like decodeValue for a result of batchDecoder.copy. It does not copy a string or byte slice again.
func decodeOwned[T any](c *codec, b []byte) (v T, err error) {
	switch c.format() {
	case marshal.String:
		*(*string)(unsafe.Pointer(&v)) = unsafeString(b)
	case marshal.Bytes:
		*(*[]byte)(unsafe.Pointer(&v)) = b
	default:
		return decodeValue[T](*c, b)
	}
	return v, nil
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
