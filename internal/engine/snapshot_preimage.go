package engine

import (
	"sync/atomic"

	"github.com/residedb/reside/internal/wire/bufpool"
)

// preimage is the value that an object had when a snapshot was taken. The object may have changed since.
type preimage struct {
	item  Item
	value reader
	size  int // bytes copied to create it

	// The stripe whose lock guards the value, and the object that holds it. Both are nil if the preimage is
	// independent of later changes. RENAME updates them.
	home   atomic.Pointer[stripe]
	object *object

	begun bool
}

// A reader reads the elements that a value had at the time of a snapshot. Read buffers up to n more elements, under
// the value's lock, and reports whether more may remain. each passes the buffered elements to emit without the
// lock, and reuses one slice of parts to avoid garbage.
type reader interface {
	Read(n int) (more bool)
	each(emit func(parts [][]byte))
	Len() int    // number of elements at the time of the snapshot, or bytes of a string
	Whole() bool // the reader is self-contained: it needs no lock and no copy-on-write
	Close()
}

// savePreimage preserves the current value of obj for the open snapshot. It must be called before obj is changed. It
// does nothing if no snapshot is open or the snapshot no longer needs obj.
func (s *stripe) savePreimage(obj *object) {
	if snap := obj.space.snapshot; snap != nil && obj.snapshotID != snap.id {
		snap.saved = append(snap.saved, snap.newPreimage(s, obj))
	}
}

// newPreimage returns a preimage of obj, an object in stripe s: a reader for obj's current value that later writes do
// not affect. It marks obj so that this snapshot does not save it again.
func (c *spaceSnapshot) newPreimage(s *stripe, obj *object) *preimage {
	obj.snapshotID = c.id
	img := &preimage{value: obj.reader()}
	img.item = Item{c.db, obj.Key(), obj.Kind(), obj.deadline, int64(obj.form()), int64(img.value.Len())}
	if obj.coll != nil {
		img.item.Form = obj.Kind().collectionType().form(obj.coll)
	}

	copier, copies := img.value.(interface{ Copied() int })
	switch {
	case !img.value.Whole():
		// The reader still depends on the live value. obj.preimage keeps writers from overwriting it unsaved, and home
		// tells the visitor which lock to take.
		obj.preimage = img
		img.object = obj
		img.home.Store(s)
	case copies:
		img.size = copier.Copied()
	default:
		img.size = int(obj.mem)
	}
	return img
}

// reader returns a reader for the current value of b.
func (b *object) reader() reader {
	if b.coll != nil {
		return b.Kind().collectionType().visit(b.coll, b.shared)
	}
	return &stringReader{str: b.str}
}

// lock acquires the lock needed to read img, a snapshot's version of a value, and returns a function that releases
// it. While img still reads from the live value, that is the lock of the value's stripe; lock retries if a
// concurrent RENAME moves the value to another stripe. If img has its own copy of the value, lock locks nothing.
func (img *preimage) lock() (unlock func()) {
	for {
		s := img.home.Load()
		if s == nil {
			return func() {}
		}
		s.lock()

		// A rename changes home while it holds the old stripe, so home is stable only once that stripe is locked.
		if s == img.home.Load() {
			return s.unlock
		}
		s.unlock()
	}
}

// step passes the next batch of the saved value's elements to the visitor, and reports whether more remain. The
// first call passes the key before them.
func (img *preimage) step(to Visitor) (more bool, err error) {
	if !img.begun {
		img.begun = true
		if err := to.Key(img.item); err != nil {
			// Reporting more keeps the preimage in its part's list, where Close finds and detaches it.
			return true, err
		}
	}

	// read has released the lock by the time that the visitor runs, so a slow visitor does not block writers.
	more = img.read()
	img.value.each(func(parts [][]byte) {
		if err == nil {
			err = to.Element(parts...)
		}
	})
	return more, err
}

// read buffers the next batch of the saved value's elements under the stripe's lock, and reports whether more
// remain.
func (img *preimage) read() (more bool) {
	unlock := img.lock()
	defer unlock()

	more = img.value.Read(batchEntries)
	if !more {
		img.detach()
	}
	return more
}

// close releases the preimage without reading the rest of it.
func (img *preimage) close() {
	unlock := img.lock()
	defer unlock()
	img.detach()
}

// detach closes the reader and disconnects the preimage from its object, so that writers stop saving data for it.
// The value's lock must be held.
func (img *preimage) detach() {
	img.value.Close()
	if img.object != nil && img.object.preimage == img {
		img.object.preimage = nil
	}
}

// moveTo records that the live value from which img reads now belongs to the object obj in stripe s, as after a
// RENAME.
func (img *preimage) moveTo(s *stripe, obj *object) {
	img.object = obj
	img.home.Store(s)
}

// stringReader reads a long string for a snapshot, in pieces of a few pages.
type stringReader struct {
	str   blob
	at    int            // the next page to read
	saved map[int][]byte // pages saved because they were changed before they were read
	piece []byte
}

const (
	// stringPage is the unit in which a write saves the old contents of a string.
	stringPage = 64 << 10
	// stringPiece is the number of bytes that are read per lock acquisition. Each piece becomes a chunk of the snapshot,
	// which has a fixed cost, so it is as many pages as fit into a buffer of effect.MaxReuse bytes with a header.
	stringPiece = 3 * stringPage
)

// clone returns a copy of up to n bytes from the start of page i, in a buffer from bufpool.
func (r *stringReader) clone(i, n int) []byte {
	b := r.str.bytes()[i*stringPage:]
	b = b[:min(n, len(b))]
	return append(bufpool.Get(len(b)), b...)
}

// savePages preserves the old contents of a long string for a snapshot, before n bytes are written at the given
// offset. It copies the affected pages that have not been read yet. It does nothing if str, the string's current
// buffer, is no longer the buffer being read.
func (r *stringReader) savePages(str blob, from, n int) {
	if str.first != r.str.first {
		return
	}

	// Bytes beyond the old length are not part of the snapshot.
	to := min(from+n, int(r.str.len))
	for i := max(from/stringPage, r.at); i*stringPage < to; i++ {
		// Only the first copy of a page has the contents from the time of the snapshot.
		if r.saved[i] == nil {
			if r.saved == nil {
				r.saved = map[int][]byte{}
			}
			r.saved[i] = r.clone(i, stringPage)
		}
	}
}

func (r *stringReader) Read(int) (more bool) {
	// The piece is copied, because the visitor uses it without the lock and writers no longer save its pages.
	r.piece = r.clone(r.at, stringPiece)
	for offset := 0; offset < len(r.piece); offset += stringPage {
		if page := r.saved[r.at]; page != nil {
			copy(r.piece[offset:], page)
			bufpool.Put(page)
			delete(r.saved, r.at)
		}
		r.at++
	}
	return r.at*stringPage < int(r.str.len)
}

func (r *stringReader) each(emit func(parts [][]byte)) {
	emit([][]byte{r.piece})
	bufpool.Put(r.piece)
	r.piece = nil
}

func (r *stringReader) Len() int    { return int(r.str.len) }
func (r *stringReader) Whole() bool { return false }
func (r *stringReader) Close()      { r.str = blob{} }
