package types

import (
	"unsafe"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/ds/short"
	"github.com/residedb/reside/internal/marshal"
)

// takeSpan is like d.take for a range of a list.
func takeSpan[T any](d *listDecoder[T], s command.Span) {
	d.list = make([]T, s.Len())
	if d.batch.codec.format() == marshal.String {
		copySpanStrings(s, *(*[]string)(unsafe.Pointer(&d.list)))
		return
	}
	d.batch.begin(s.Len())
	next := 0
	s.Runs(func(run command.Run) {
		data := run.Data
		for i := range run.Len() {
			n := run.Length(i)
			d.batch.add(next, data[:n], unsafe.Pointer(&d.list[next]))
			data = data[n:]
			next++
		}
	})
}

// copySpanStrings copies the elements of s to dst. They share allocations as in a [short.Arena]. The elements of a run
// are contiguous, so each allocation needs only one copy.
func copySpanStrings(s command.Span, dst []string) {
	s.Runs(func(run command.Run) {
		elements := dst[:run.Len()]
		dst = dst[run.Len():]
		data := run.Data
		for first := 0; first < len(elements); {
			size := run.Length(first)
			end := first + 1
			for end < len(elements) && size+run.Length(end) <= short.MaxShared {
				size += run.Length(end)
				end++
			}
			block := string(data[:size])
			data = data[size:]
			for ; first < end; first++ {
				n := run.Length(first)
				elements[first] = block[:n]
				block = block[n:]
			}
		}
	})
}
