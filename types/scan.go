package types

import (
	"context"
	"iter"
	"slices"
	"sync"
	"unsafe"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/ds/short"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/marshal"
)

// An iterator reads about batch elements per lock acquisition, or fewer if they have about batchBytes bytes.
const (
	batch      = 128
	batchBytes = batch * engine.ElementBytes
)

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

	// The items of the current page. They have no pointers, which would cost write barriers.
	data   []byte // the concatenated items
	ends   []int  // item i is data[ends[i]:ends[i+1]]
	scores []float64

	arena short.Arena
}

var scannerPool = sync.Pool{New: func() any { return new(scanner) }}

// newScanner returns a scanner at the start of a collection. The caller must free it.
func newScanner(a scanArgs) *scanner {
	s := scannerPool.Get().(*scanner)
	s.scanArgs = a
	return s
}

func (s *scanner) free() {
	*s = scanner{data: emptyForReuse(s.data), ends: emptyForReuse(s.ends)}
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
	s.cursor = p.Cursor
	s.scores = p.Scores
	ends := slices.Grow(s.ends[:0], len(p.Items)+1)[:len(p.Items)+1]
	size := 0
	ends[0] = 0
	for i, b := range p.Items {
		size += len(b)
		ends[i+1] = size
	}
	data := slices.Grow(s.data[:0], size)[:size]
	for i, b := range p.Items {
		short.Copy(data[ends[i]:ends[i+1]], b)
	}
	s.data = data
	s.ends = ends
	return nil
}

// item returns item i of the current page, for decoding with c. If the caller or a codec may retain the
// bytes, item returns a copy.
func (s *scanner) item(i int, c *codec) []byte {
	rest := s.data[s.ends[i]:]
	n := s.ends[i+1] - s.ends[i]
	if c.format() == marshal.Msgpack || c.isScalar() {
		return rest[:n:n]
	}
	return s.arena.Bytes(rest[:n], len(rest))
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
			for i := 0; i+width < len(s.ends); i += width {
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
func scannedItem[T any](s *scanner, i int) (T, error) { return decodeItem[T](s, i, &s.members) }

// decodeItem decodes item i of the current page.
func decodeItem[T any](s *scanner, i int, c *codec) (v T, err error) {
	b := s.item(i, c)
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
