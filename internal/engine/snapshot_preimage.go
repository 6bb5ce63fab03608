package engine

import (
	"slices"
	"sync/atomic"
)

// preimage is the value that a box had at a cut, while the box may have another.
type preimage struct {
	item  Item
	value reader
	size  int // bytes that were copied for it

	// Whose lock guards the value, and the box that has it, nil if it is no concern
	// of the image what becomes of them. They change with RENAME.
	home   atomic.Pointer[stripe]
	object *object

	begun bool
}

// reader reads the elements of a value as it was. Read takes up to n more, under the
// value's lock, and reports whether there may be more; each hands them on without, in one
// list of parts over and over: a list for each element would be garbage.
type reader interface {
	Read(n int) (more bool)
	each(emit func(parts [][]byte))
	Len() int    // elements that there were, bytes of a string
	Whole() bool // it needs no lock, and nobody has to save anything for it
	Close()
}

// savePreimage makes sure that a cut gets the value which the box has now, if it has not read it.
func (s *stripe) savePreimage(b *object) {
	if c := b.space.snapshot; c != nil && b.snapshotID != c.id {
		c.saved = append(c.saved, c.newPreimage(s, b))
	}
}

// newPreimage makes the image of a box.
func (c *spaceSnapshot) newPreimage(s *stripe, b *object) *preimage {
	b.snapshotID = c.id
	img := &preimage{value: b.reader()}
	img.item = Item{c.db, b.Key(), b.Kind(), b.deadline, int64(b.form()), int64(img.value.Len())}
	if b.coll != nil {
		img.item.Form = b.Kind().collectionType().form(b.coll)
	}
	switch r, copies := img.value.(interface{ Copied() int }); {
	case !img.value.Whole():
		b.preimage, img.object = img, b
		img.home.Store(s)
	case copies:
		img.size = r.Copied()
	default:
		img.size = int(b.mem)
	}
	return img
}

// reader reads the value that the box has now.
func (b *object) reader() reader {
	if b.coll != nil {
		return b.Kind().collectionType().visit(b.coll, b.shared)
	}
	return &stringReader{str: b.str}
}

// lock locks what guards the value, and returns how to unlock it.
func (img *preimage) lock() (unlock func()) {
	for {
		s := img.home.Load()
		if s == nil {
			return func() {}
		}
		l := s.lockMeta()
		if s == img.home.Load() {
			return func() { s.unlockMeta(l) }
		}
		s.unlockMeta(l)
	}
}

// step hands on some elements and reports whether there are more.
func (img *preimage) step(to Visitor) (more bool, err error) {
	if !img.begun {
		img.begun = true
		if err := to.Key(img.item); err != nil {
			return true, err
		}
	}
	more = img.read()
	img.value.each(func(parts [][]byte) {
		if err == nil {
			err = to.Element(parts...)
		}
	})
	return more, err
}

// read copies some elements under the lock and reports whether there are more.
func (img *preimage) read() (more bool) {
	defer img.lock()()
	if more = img.value.Read(batchEntries); !more {
		img.detach()
	}
	return more
}

// close ends the image.
func (img *preimage) close() {
	defer img.lock()()
	img.detach()
}

// detach makes the box, if one has the value, one that is not visited. Its lock is held.
func (img *preimage) detach() {
	img.value.Close()
	if img.object != nil && img.object.preimage == img {
		img.object.preimage = nil
	}
}

// moveTo tells the image where its value is now.
func (img *preimage) moveTo(s *stripe, b *object) {
	img.object = b
	img.home.Store(s)
}

// stringReader reads the memory of a long string, page by page.
type stringReader struct {
	str   blob
	at    int            // page
	saved map[int][]byte // pages that were changed before their turn
	piece []byte
}

// stringPage is how many bytes of a string are read under one lock.
const stringPage = 64 << 10

// page is a copy of page i.
func (r *stringReader) page(i int) []byte {
	b := r.str.bytes()
	return slices.Clone(b[i*stringPage : min((i+1)*stringPage, len(b))])
}

// savePages saves the pages in which bytes from an index on are to be changed, unless the
// string is in other memory by now.
func (r *stringReader) savePages(str blob, from, n int) {
	if str.first != r.str.first {
		return
	}
	to := min(from+n, int(r.str.len))
	for i := max(from/stringPage, r.at); i*stringPage < to; i++ {
		if r.saved[i] == nil {
			if r.saved == nil {
				r.saved = map[int][]byte{}
			}
			r.saved[i] = r.page(i)
		}
	}
}

func (r *stringReader) Read(int) (more bool) {
	if r.piece = r.saved[r.at]; r.piece == nil {
		r.piece = r.page(r.at)
	}
	delete(r.saved, r.at)
	r.at++
	return r.at*stringPage < int(r.str.len)
}

func (r *stringReader) each(emit func(parts [][]byte)) { emit([][]byte{r.piece}) }
func (r *stringReader) Len() int                       { return int(r.str.len) }
func (r *stringReader) Whole() bool                    { return false }
func (r *stringReader) Close()                         { r.str = blob{} }
