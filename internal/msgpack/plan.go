package msgpack

import (
	"reflect"
	"sync/atomic"
	"unsafe"

	"github.com/residedb/reside/internal/typeinfo"
)

// A plan is what all goroutines may know about a type without a pooled state. It is immutable.
type plan struct {
	typ      unsafe.Pointer // see typeinfo.TypeID
	flat     *record        // nil unless the type is a struct whose fields all have fast paths
	lossless *record        // flat, or nil if a mode rejects the type

	keepsEncoding bool
}

var (
	plans       typeinfo.Cache[reflect.Type, *plan]
	recentPlans [256]atomic.Pointer[plan]
)

func planFor(t reflect.Type) *plan {
	id := typeinfo.TypeID(t)
	recent := &recentPlans[uintptr(id)/32%uintptr(len(recentPlans))]
	if p := recent.Load(); p != nil && p.typ == id {
		return p
	}
	p := plans.Get(t, newPlan)
	recent.Store(p)
	return p
}

func newPlan(t reflect.Type) *plan {
	root := newState().rootFor(t)
	p := &plan{typ: typeinfo.TypeID(t), keepsEncoding: root.typ.Losses(typeinfo.Dropped|typeinfo.Untyped).List == nil}
	if c, ok := root.coder.(*record); ok && c.isFlat {
		p.flat = c
	}
	if root.check(Exact) == nil {
		p.lossless = p.flat
	}
	return p
}
