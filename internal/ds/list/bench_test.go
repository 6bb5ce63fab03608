package list

import (
	"testing"
	"unsafe"

	"github.com/residedb/reside/internal/ds/dstest"
)

// BenchmarkQueue pops an element at the front and pushes one at the back. The peer is a ring buffer of strings, which
// copies no elements.
func BenchmarkQueue(b *testing.B) {
	dstest.Compare(b, func(elements [][]byte) func([]byte) {
		l, lim := New(), DefaultLimits()
		l.PushAll(true, elements, lim)
		return func(v []byte) {
			l.Pop(false)
			l.AfterRemove(lim)
			l.PushAll(true, [][]byte{v}, lim)
		}
	}, func(elements [][]byte) func([]byte) {
		ring, head := make([]string, len(elements)), 0
		return func(v []byte) {
			ring[head] = unsafe.String(&v[0], len(v))
			if head++; head == len(ring) {
				head = 0
			}
		}
	})
}
