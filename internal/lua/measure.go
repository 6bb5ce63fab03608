package lua

import "unsafe"

// Sizes in bytes. Those of strings and functions are rough.
const (
	valueSize    = int(unsafe.Sizeof(value{}))
	tableSize    = int(unsafe.Sizeof(table{}))
	threadSize   = int(unsafe.Sizeof(thread{}))
	sliceHeader  = int(unsafe.Sizeof([]byte{}))
	textSize     = 32
	functionSize = 64
	upvalueSize  = 8 + valueSize
)

// A measurement is the result of measuring the memory that an interpreter keeps alive.
type measurement struct {
	live    int64     // bytes that the script can reach
	stale   int64     // bytes that only unused registers, finished calls and orphans refer to
	orphans []*thread // suspended coroutines that nothing refers to
}

// A measurer sums the memory of all objects reachable from a set of values, counting each object once, like the
// mark phase of a garbage collector.
type measurer struct {
	in      *Interp
	epoch   uint16
	bytes   int64
	todo    []value        // tables, functions and coroutines whose contents are not added yet
	stacks  []*stack       // stacks whose unused parts have not been added yet
	scanned map[*value]int // number of registers already added, keyed by the last element of their array
}

// measureAll traverses everything that the interpreter keeps alive. It returns the bytes that the script can reach
// (live), the bytes that it cannot reach but that are still referenced (stale), and the unreachable coroutines.
func (in *Interp) measureAll() (measurement measurement) {
	in.heap.epoch = max(in.heap.epoch+1, 1) // new objects have the mark zero
	s := &measurer{in: in, epoch: in.heap.epoch, scanned: map[*value]int{}}
	s.count(in.heap.building + cap(in.argBuf)*sliceHeader + cap(in.argDigits))
	s.addTable(in.keys)
	s.addTable(in.argv)
	s.addAll(in.pinned)
	s.addAll(in.registered)
	s.addStack(&in.stack)
	for _, t := range in.threads {
		if t.state != suspended {
			s.add(threadOf(t))
		}
	}
	s.drain()
	measurement.live = s.bytes
	s.drainStale()
	for _, t := range in.threads {
		if t.seen != s.epoch {
			measurement.orphans = append(measurement.orphans, t)
			s.add(threadOf(t))
		}
	}
	s.drainStale()
	measurement.stale = s.bytes - measurement.live
	return measurement
}

func (s *measurer) count(n int) { s.bytes += int64(n) }

// mark marks an object as visited in the current memory measurement, and reports whether this is the first visit.
// The parameter seen points to the object's mark field.
func (s *measurer) mark(seen *uint16) bool {
	first := *seen != s.epoch
	*seen = s.epoch
	return first
}

func (s *measurer) add(v value) {
	s.in.spend(1)
	switch v.bits {
	case kindString:
		if t := v.str(); !t.shared && s.mark(&t.seen) {
			s.count(textSize + len(t.text))
		}
	case kindTable:
		s.addTable(v.table())
	case kindFunction:
		if f := v.fn(); f != nil && !f.shared && s.mark(&f.seen) {
			s.todo = append(s.todo, v)
		}
	case kindThread:
		if s.mark(&v.thread().seen) {
			s.todo = append(s.todo, v)
		}
	case kindCell:
		s.count(valueSize)
		s.add(*v.cell())
	}
}

// addTable queues t to be measured unless it is already marked. It skips read-only tables: they belong to the
// sandbox, and scripts cannot store anything in them.
func (s *measurer) addTable(t *table) {
	if t != nil && !t.readOnly && s.mark(&t.seen) {
		s.todo = append(s.todo, tableOf(t))
	}
}

func (s *measurer) addAll(list []value) {
	for _, v := range list {
		s.add(v)
	}
}

// addStack measures the stack t and the registers of its active calls.
func (s *measurer) addStack(t *stack) {
	if t.thread != nil {
		s.count(t.peak)
	} else {
		s.count(t.stackBytes)
	}
	for _, c := range t.chunks {
		s.count(len(c) * valueSize)
	}
	for f := t.frame; f != nil; f = f.prev {
		s.count(frameSize)
		s.add(funcOf(f.fn))
		s.addAll(f.regs)
		if f.fn != nil && f.fn.proto.isVararg {
			s.addAll(f.varargs)
			if len(f.varargs) > firstChunk { // probably not in a chunk
				s.count(len(f.varargs) * valueSize)
			}
		}
	}
	s.stacks = append(s.stacks, t)
}

// drain measures the queued tables, functions and coroutines, and everything reachable from them.
func (s *measurer) drain() {
	for len(s.todo) > 0 {
		v := s.todo[len(s.todo)-1]
		s.todo = s.todo[:len(s.todo)-1]
		switch v.bits {
		case kindTable:
			s.addEntries(v.table())
		case kindFunction:
			s.addClosure(v.fn())
		default:
			t := v.thread()
			s.count(threadSize)
			if t.state != dead {
				s.add(t.fn)
				s.addAll(t.passed)
				s.addStack(&t.stack)
			}
		}
	}
}

func (s *measurer) addEntries(t *table) {
	s.count(tableSize + cap(t.array)*valueSize + len(t.nodes)*nodeSize)
	s.addTable(t.meta)
	s.addAll(t.array)
	for i := range t.nodes {
		s.add(t.nodes[i].key)
		s.add(t.nodes[i].val)
	}
}

func (s *measurer) addClosure(f *function) {
	s.count(functionSize + len(f.ups)*upvalueSize)
	for _, up := range f.ups {
		s.add(*up)
	}
	if f.proto != nil {
		if c := f.proto.chunk; !c.shared && s.mark(&c.seen) {
			s.count(c.size)
			s.addAll(c.constants)
		}
	}
}

// drainStale measures stale objects: those that only unused registers and finished frames refer to, on the stacks
// visited so far. Scripts cannot reach them, but Go's garbage collector keeps them alive.
func (s *measurer) drainStale() {
	s.drain()
	for len(s.stacks) > 0 {
		t := s.stacks[len(s.stacks)-1]
		s.stacks = s.stacks[:len(s.stacks)-1]
		for _, c := range t.chunks {
			s.addRegisters(c)
		}
		f := t.frame
		for f.prev != nil {
			f = f.prev
		}
		for ; f != nil; f = f.next {
			s.add(funcOf(f.fn))
			s.add(funcOf(f.tail))
			for _, list := range [...][]value{f.spill, f.regs, f.varargs, f.ret} {
				s.count(s.addRegisters(list) * valueSize)
			}
		}
		s.drain()
	}
}

// addRegisters measures the values in list, a slice of the value stack, up to its capacity. Such slices overlap, so
// it skips the registers that an earlier call has measured. It returns the number of registers that it measured.
func (s *measurer) addRegisters(list []value) int {
	if cap(list) == 0 {
		return 0
	}
	list = list[:cap(list)]
	last := &list[len(list)-1]
	n := max(len(list)-s.scanned[last], 0)
	s.scanned[last] += n
	s.addAll(list[:n])
	return n
}
