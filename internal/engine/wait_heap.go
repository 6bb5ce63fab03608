package engine

import "container/heap"

// A waitHeap orders waiting callers by priority, and then by ticket. The lowest values come first. Adding and removing
// an item take O(log n) time.
//
// It is not generic, because each package that imports the engine would compile its methods for every type argument.
type waitHeap []*heapItem

// A heapItem is an element of at most one waitHeap at a time.
type heapItem struct {
	value    any // a pointer of the same type for all items of a heap
	priority int64
	ticket   uint64

	in    *waitHeap // nil unless the item is in a heap
	index int
}

func (h *waitHeap) add(item *heapItem) { heap.Push(h, item) }

// firstIn returns the value of the first item of h, or nil if h is empty.
func firstIn[T any](h waitHeap) *T {
	if len(h) == 0 {
		return nil
	}
	return h[0].value.(*T)
}

// remove removes the item from its heap, if it is in one.
func (item *heapItem) remove() {
	if item.in != nil {
		heap.Remove(item.in, item.index)
	}
}

// setTicket changes the item's ticket, and its position if it is in a heap.
func (item *heapItem) setTicket(ticket uint64) {
	item.ticket = ticket
	if item.in != nil {
		heap.Fix(item.in, item.index)
	}
}

// Len implements heap.Interface.
func (h *waitHeap) Len() int { return len(*h) }

// Less implements heap.Interface.
func (h *waitHeap) Less(i, j int) bool {
	a, b := (*h)[i], (*h)[j]
	if a.priority != b.priority {
		return a.priority < b.priority
	}
	return a.ticket < b.ticket
}

// Swap implements heap.Interface.
func (h *waitHeap) Swap(i, j int) {
	items := *h
	items[i], items[j] = items[j], items[i]
	items[i].index = i
	items[j].index = j
}

// Push implements heap.Interface.
func (h *waitHeap) Push(x any) {
	item := x.(*heapItem)
	item.in = h
	item.index = len(*h)
	*h = append(*h, item)
}

// Pop implements heap.Interface.
func (h *waitHeap) Pop() any {
	items := *h
	last := len(items) - 1
	item := items[last]
	item.in = nil
	items[last] = nil
	*h = items[:last]
	return item
}

// A signal wakes one waiting goroutine. It retains a wakeup that comes before the goroutine sleeps.
type signal chan struct{}

func newSignal() signal { return make(signal, 1) }

func (s signal) send() {
	select {
	case s <- struct{}{}:
	default:
	}
}
