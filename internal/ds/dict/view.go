package dict

import (
	"unsafe"

	"github.com/residedb/reside/internal/base/prefetch"
	"github.com/residedb/reside/internal/ds/slab"
)

// View is an immutable copy of the directory of an Index, for optimistic readers that take no lock. The slots that
// it points to may change concurrently. When Index.Viewed returns false, the view is outdated and must be replaced.
type View struct {
	shift uint8 // right shift that turns a tag into an index in parts
	parts []segmentView
}

// segmentView describes one segment in a View.
type segmentView struct {
	words    unsafe.Pointer
	slots    uint32 // number of slots
	homes    uint16
	depth    uint8
	overflow bool // the segment has an overflow list
}

// View returns a View, through which readers can search the index without locking. It must be replaced once Viewed
// reports false.
func (x *Index) View() View {
	x.viewed = true
	if x.bits == 0 {
		return View{32, []segmentView{viewOf(&x.one)}}
	}
	v := View{32 - x.bits, make([]segmentView, len(x.dir))}
	for i, s := range x.dir {
		v.parts[i] = viewOf(s)
	}
	return v
}

func viewOf(s *segment) segmentView {
	return segmentView{unsafe.Pointer(unsafe.SliceData(s.words)), uint32(len(s.words)), uint16(s.homes), s.depth, len(s.overflow) > 0}
}

// Viewed reports whether the last result of x.View is still current, that is, whether the index still uses the same
// segments.
func (x *Index) Viewed() bool { return x.viewed }

// First returns the first reference stored for hash, or 0 if there is none. ok is false if the reference may be in
// an overflow list; the caller must then repeat the lookup under the lock. The slots may be modified concurrently,
// so the caller must validate the result.
func (v *View) First(hash uint64) (r slab.Ref, ok bool) {
	tag := uint32(hash)
	p := &v.parts[uint64(tag)>>(v.shift&63)]
	i := uint64(tag<<(p.depth&31)) * uint64(p.homes) >> 32
	if i+8 > uint64(p.slots) {
		return p.search(tag, i)
	}
	if r, ok = probe8((*[8]word)(unsafe.Add(p.words, i*8)), tag); ok {
		return r, r != 0 || !p.overflow
	}
	return p.search(tag, i)
}

// Prefetch starts loading the slots that First reads for hash into the CPU cache.
func (v *View) Prefetch(hash uint64) {
	tag := uint32(hash)
	p := &v.parts[uint64(tag)>>(v.shift&63)]
	if i := uint64(tag<<(p.depth&31)) * uint64(p.homes) >> 32; i < uint64(p.slots) {
		prefetch.Range((*word)(unsafe.Add(p.words, i*8)), 65)
	}
}

// probe8 searches eight index slots for the 32-bit hash tag. w must start at the slot where probing for tag begins.
// It returns the reference in the first matching slot, or 0. ok is false if a match may be stored after these
// slots.
//
// It must not be inlined; see nearest.
//
//go:noinline
func probe8(words *[8]word, tag uint32) (r slab.Ref, ok bool) {
	w := nearest(words, tag)
	if w.tag() == tag && w.ref() != 0 {
		return w.ref(), true
	}
	return 0, w.tag() > tag // a word with a greater tag ends the search
}

// search is the slow path of View.First. It probes linearly for tag, starting at slot i.
func (p *segmentView) search(tag uint32, i uint64) (r slab.Ref, ok bool) {
	for _, w := range unsafe.Slice((*word)(p.words), p.slots)[i:] {
		if w == 0 || w.tag() > tag {
			break
		}
		if w.tag() == tag {
			return w.ref(), true
		}
	}
	return 0, !p.overflow
}
