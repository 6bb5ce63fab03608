package types

import (
	"unsafe"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/marshal"
)

// takeSpan is like d.take for a range of a list. It copies each run, a contiguous block of elements, into one
// allocation that the elements share.
func takeSpan[T any](d *listDecoder[T], s command.Span) {
	d.list = make([]T, s.Len())
	switch c := d.batch.codec; {
	case c.format() == marshal.String:
		copySpanStrings(s, *(*[]string)(unsafe.Pointer(&d.list)))
	case c.format() == marshal.Bytes:
		copySpanBytes(s, *(*[][]byte)(unsafe.Pointer(&d.list)))
	case !c.isPlain():
		d.batch.begin(s.Len())
		copySpanBytes(s, d.batch.copies)
	default: // scalars need no copy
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
}

func copySpanStrings(s command.Span, dst []string) {
	s.Runs(func(run command.Run) {
		run.Split(string(run.Data), dst[:run.Len()])
		dst = dst[run.Len():]
	})
}

func copySpanBytes(s command.Span, dst [][]byte) {
	s.Runs(func(run command.Run) {
		data := append([]byte{}, run.Data...)
		for i := range run.Len() {
			n := run.Length(i)
			dst[i] = data[:n:n]
			data = data[n:]
		}
		dst = dst[run.Len():]
	})
}
