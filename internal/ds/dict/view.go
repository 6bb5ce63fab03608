package dict

import (
	"unsafe"

	"github.com/residedb/reside/internal/ds/slab"
)

// View is where the references of Index stand, for who reads them while they change. It
// never changes; when Viewed reports false there has to be another one.
type View struct {
	shift uint8 // of a tag, to its part
	parts []segmentView
}

// segmentView is a segment.
type segmentView struct {
	words    unsafe.Pointer
	n        uint32 // words
	homes    uint16
	depth    uint8
	overflow bool // there are more, which found no room
}

// View makes a view of the words.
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

// Viewed reports whether the last view still shows where the words are.
func (x *Index) Viewed() bool { return x.viewed }

// First is the first reference of a hash, 0 if there is none. It is not sure if others may
// have it: then somebody has to look who keeps the words from being changed. What stands
// there may change at any time.
func (v *View) First(hash uint64) (r slab.Ref, ok bool) {
	tag := uint32(hash)
	p := &v.parts[uint64(tag)>>(v.shift&63)]
	i := uint64(tag<<(p.depth&31)) * uint64(p.homes) >> 32
	if i+8 > uint64(p.n) {
		return p.search(tag, i)
	}
	if r, ok = probe8((*[8]word)(unsafe.Add(p.words, i*8)), tag); ok {
		return r, r != 0 || !p.overflow
	}
	return p.search(tag, i)
}

// probe8 is the reference of a tag's first word among the eight from its home on, 0 if there is
// none; it is not sure where that may be behind them.
//
// The least difference is that of the tag's own word, if there is one, as that has no more
// than a reference. Lesser words, and gaps, have the greatest. This has to be a function of its own:
// where an address depends on it, the compiler makes branches of it.
//
//go:noinline
func probe8(w *[8]word, tag uint32) (r slab.Ref, ok bool) {
	t := word(tag) << 32
	d := min(min(min(w[0]-t, w[1]-t), min(w[2]-t, w[3]-t)), min(min(w[4]-t, w[5]-t), min(w[6]-t, w[7]-t)))
	if d-1 < 1<<32-1 {
		return d.ref(), true
	}
	return 0, d != 0 && d+t > t // there is a greater one
}

// search looks at one word after another, from a place on.
func (p *segmentView) search(tag uint32, i uint64) (r slab.Ref, ok bool) {
	for _, w := range unsafe.Slice((*word)(p.words), p.n)[i:] {
		if w == 0 || w.tag() > tag {
			break
		}
		if w.tag() == tag {
			return w.ref(), true
		}
	}
	return 0, !p.overflow
}
