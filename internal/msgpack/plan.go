package msgpack

import (
	"reflect"
	"sync"
	"sync/atomic"
	"unsafe"
)

// A plan is what all goroutines may know about a type without a pooled state. It is immutable.
type plan struct {
	typ  unsafe.Pointer // see TypeID
	flat *record        // nil unless the type is a struct without losses whose fields all have fast paths

	keepsEncoding bool
}

var (
	plans       sync.Map // from reflect.Type to *plan
	recentPlans [256]atomic.Pointer[plan]
)

// TypeID returns a pointer that identifies t.
func TypeID(t reflect.Type) unsafe.Pointer {
	return (*[2]unsafe.Pointer)(unsafe.Pointer(&t))[1] // the data word of the interface
}

func planFor(t reflect.Type) *plan {
	id := TypeID(t)
	recent := &recentPlans[uintptr(id)/32%uintptr(len(recentPlans))]
	if p := recent.Load(); p != nil && p.typ == id {
		return p
	}
	p := loadPlan(t)
	recent.Store(p)
	return p
}

func loadPlan(t reflect.Type) *plan {
	if p, ok := plans.Load(t); ok {
		return p.(*plan)
	}
	k := newState()
	p := &plan{typ: TypeID(t), keepsEncoding: len(Losses(t, "", true)) == 0}
	if c, ok := k.coderFor(t).(*record); ok && c.isFlat && k.lossesOf(c, t, Exact) == nil {
		p.flat = c
	}
	plans.Store(t, p)
	return p
}
