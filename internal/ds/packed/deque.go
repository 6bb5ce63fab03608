package packed

// Deque is a slice-backed double-ended queue that grows at both ends in amortized O(1). The zero value is an empty
// deque.
type Deque[T any] struct {
	items []T // the live items are items[head:]
	head  int
}

// Len returns the number of items.
func (d *Deque[T]) Len() int { return len(d.items) - d.head }

// At returns a pointer to item i.
func (d *Deque[T]) At(i int) *T { return &d.items[d.head+i] }

// PushBack adds an item at the end.
func (d *Deque[T]) PushBack(v T) {
	if len(d.items) == cap(d.items) && d.head > len(d.items)/2 {
		d.shift(0)
	}
	d.items = append(d.items, v)
}

// PushFront adds an item at the front.
func (d *Deque[T]) PushFront(v T) {
	if d.Len() == 0 {
		d.PushBack(v)
		return
	}
	if d.head == 0 {
		d.shift(d.Len()/2 + 1)
	}
	d.head--
	d.items[d.head] = v
}

// shift moves the items within the underlying slice, reallocating it if necessary. The parameter free is the number
// of unused slots to leave before the first item.
func (d *Deque[T]) shift(free int) {
	n := d.Len()
	old := d.items
	next := old[:cap(old)]
	if free+n > len(next) || (free == 0 && n == len(next)) {
		next = make([]T, free+n, free+n+n/2+1)
	} else {
		next = next[:free+n]
	}
	copy(next[free:], old[d.head:])
	clear(next[:free])
	clear(old[min(free+n, len(old)):])
	d.items = next
	d.head = free
}

// Insert inserts v at index i and shifts the following items. O(n).
func (d *Deque[T]) Insert(i int, v T) {
	if i == 0 {
		d.PushFront(v)
		return
	}
	d.PushBack(v)
	live := d.items[d.head:]
	copy(live[i+1:], live[i:])
	live[i] = v
}

// Delete removes n items starting at index i, and releases memory if most of it is unused. O(Len), or amortized
// O(n) at either end.
func (d *Deque[T]) Delete(i, n int) {
	live := d.items[d.head:]
	if i == 0 {
		clear(live[:n])
		d.head += n
	} else {
		copy(live[i:], live[i+n:])
		clear(live[len(live)-n:])
		d.items = d.items[:len(d.items)-n]
	}
	switch n := d.Len(); {
	case n == 0:
		d.items = d.items[:0]
		d.head = 0
	case cap(d.items) > minShrink && n < cap(d.items)/4:
		d.items = append(make([]T, 0, 2*n), d.items[d.head:]...)
		d.head = 0
	}
}

// minShrink is the capacity up to which a deque never shrinks.
const minShrink = 64

// Cap returns the capacity of the underlying slice.
func (d *Deque[T]) Cap() int { return cap(d.items) }

// Clone returns a shallow copy of the deque.
func (d *Deque[T]) Clone() Deque[T] {
	return Deque[T]{items: append([]T(nil), d.items[d.head:]...)}
}
