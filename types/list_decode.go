package types

import (
	"unsafe"

	"github.com/residedb/reside/internal/command"
)

// takeSpan is like d.take for a range of a list.
func takeSpan[T any](d *listDecoder[T], s command.Span) {
	d.list = make([]T, s.Len())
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
