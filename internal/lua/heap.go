package lua

import (
	"context"
	"unsafe"
)

// DefaultMemory is the default memory limit of a script, in bytes.
const DefaultMemory = 1 << 30

// A heap enforces the memory limit of a script. It counts every allocation. Go's garbage collector does not report
// freed memory, so when the count passes a threshold the heap measures the reachable values.
type heap struct {
	in       *Interp
	used     int // bytes live at the last measurement, plus those allocated since
	next     int // the value of used at which to measure again
	limit    int
	building int    // bytes that library functions hold outside of any value
	live     int    // bytes live at the last measurement of this run
	retained int    // the last result of Retained
	epoch    uint16 // marks the objects that the current measurement has counted
	sweep    bool   // the next checkpoint should drop stale references
	orphans  bool   // the last measurement found unreachable coroutines
}

const (
	// measureInterval is the minimum number of bytes allocated between measurements, unless the limit is low.
	measureInterval = 64 << 20
	// grace is the number of bytes that a function may allocate while its library is over the limit, so that it can
	// still free memory.
	grace = 64 << 10
	// maxString is the length of the longest string, which is also the limit of a value in Redis.
	maxString = 512 << 20
)

var noMemory = newStr("not enough memory")

// SetMemory limits the memory of a script, in bytes, including the variables that loaded libraries
// keep between calls. Past the limit, allocations raise the Lua error "not enough memory". A script
// can exceed the limit by a quarter before that is noticed. SetMemory takes constant time.
// The default is DefaultMemory.
func (in *Interp) SetMemory(limit int) {
	if h := in.heap; limit != h.limit {
		h.limit = limit
		h.next = min(h.next, limit)
	}
}

// Live returns the memory, in bytes, that the running script held at the last measurement. It is 0 until the script
// has allocated 64 MiB, or its limit if that is less. Live may be called from the methods of the Host and of the
// script's context.
func (in *Interp) Live() int { return in.heap.live }

// Retained estimates the bytes of memory that the loaded function libraries keep between calls. Measuring is
// expensive, so Retained returns its previous result unless scripts have allocated a significant amount since then.
// It must not be called while a script is running.
func (in *Interp) Retained() int {
	const least = 64 << 10
	if h := in.heap; h.live > 0 || h.used-h.retained > max(least, h.retained/4) {
		in.ctx = context.Background()
		h.retained = int(in.measureAll().live)
		in.ctx = nil
		h.used = h.retained
		h.live = 0
	}
	return in.heap.retained
}

// reset prepares the memory accounting for a new script run.
func (h *heap) reset() {
	h.building = 0
	h.live = 0
	switch {
	case len(h.in.registered) == 0: // nothing survives a run
		h.used = 0
		h.next = min(measureInterval, h.limit)
	case h.next == 0 && h.used-h.limit < h.limit/2:
		h.next = h.used + grace
	}
}

// charge counts n bytes that are about to be allocated. It raises a Lua error if they would exceed the memory
// limit.
func (h *heap) charge(n int) {
	h.used += n
	if h.used > h.next {
		h.measure(n)
	}
}

// hold charges to the script n bytes of memory that no Lua value refers to, such as a buffer. They count against
// the memory limit until h.release is called, or until a Lua error unwinds the function that holds them.
func (h *heap) hold(n int) {
	h.charge(n)
	h.building += n
}

func (h *heap) release(n int) { h.building -= n }

// measure recomputes the script's live memory and schedules the next measurement. It raises a Lua error if n more
// bytes would exceed the limit.
func (h *heap) measure(n int) {
	h.used -= n // in case the measurement is canceled
	h.in.arena.disownTables()
	w := h.in.measureAll()
	h.sweep = true
	h.orphans = len(w.orphans) > 0
	h.in.steps = 0
	h.live = int(w.live)
	limit := int64(h.limit)
	h.used = int(w.live)
	if w.live > limit || (w.live+w.stale)/2 > limit {
		h.next = 0 // a script that catches the error must not get another interval
		h.in.outOfMemory()
	}
	fits := w.live+int64(n) <= limit
	if fits {
		h.used += n
	}
	h.next = h.used + max(min(h.used, h.limit-h.used), min(measureInterval, h.limit/4))
	if !fits {
		h.in.outOfMemory()
	}
}

func (in *Interp) outOfMemory() { in.raise(&luaError{val: text(noMemory), memory: true}) }

// checkStringSize raises an error if a string of size bytes would exceed the memory limit or the maximum string
// length.
func (in *Interp) checkStringSize(size int64) {
	switch {
	case size > int64(in.heap.limit):
		in.outOfMemory()
	case size > maxString:
		in.fail("resulting string too large")
	}
}

// sweep lets Go's garbage collector free values that finished Lua calls have left on the stack. It clears the slice
// free and all unused stack space after it, and closes unreachable coroutines. Every live value must be in a
// register before that slice, or registered with in.pin.
func (in *Interp) sweep(free []value) {
	in.heap.sweep = false
	clear(free[:cap(free)])
	for _, c := range in.chunks[in.top+1:] {
		clear(c)
	}
	in.frame.next = nil
	if in.heap.orphans {
		in.collectThreads()
	}
}

// pin keeps v counted as script memory while no register or table refers to it.
func (in *Interp) pin(v value) { in.pinned = append(in.pinned, v) }

// unpin releases the last n values that in.pin registered to keep them counted as script memory.
func (in *Interp) unpin(n int) {
	for range n {
		last := len(in.pinned) - 1
		in.pinned[last] = value{}
		in.pinned = in.pinned[:last]
	}
}

// holdings records the memory that library functions hold, so that it can be restored after an error.
type holdings struct{ pinned, building int }

func (in *Interp) holdings() holdings { return holdings{len(in.pinned), in.heap.building} }

func (in *Interp) restore(h holdings) {
	in.unpin(len(in.pinned) - h.pinned)
	in.heap.building = h.building
}

func (in *Interp) newTable(array, hash int) *table {
	in.heap.charge(tableSize)
	if t := in.arena.newTable(array, hash); t != nil {
		t.heap = in.heap
		in.heap.charge(array*valueSize + hash*nodeSize)
		return t
	}
	t := &table{heap: in.heap}
	if array > 0 || hash > 0 {
		t.resize(array, hash)
	}
	return t
}

// stringOf converts b to a string without copying. b must not be modified while the string is in use.
func stringOf(b []byte) string { return unsafe.String(unsafe.SliceData(b), len(b)) }

// bytesOf converts s to a byte slice without copying. The result must not be modified.
func bytesOf(s string) []byte { return unsafe.Slice(unsafe.StringData(s), len(s)) }
