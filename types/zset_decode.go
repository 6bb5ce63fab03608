package types

import (
	"reflect"
	"unsafe"

	"github.com/residedb/reside/internal/command"
)

// A scoredDecoder decodes members with scores; see batchDecoder.
type scoredDecoder[T any] struct {
	batch batchDecoder
	list  []Scored[T]
}

func newScoredDecoder[T any](c codec) *scoredDecoder[T] {
	return &scoredDecoder[T]{batch: batchDecoder{codec: c}}
}

func (d *scoredDecoder[T]) take(s command.Scores) error {
	d.list = make([]Scored[T], len(s.Entries))
	d.batch.begin(len(s.Entries))
	for i := range s.Entries {
		e := &s.Entries[i]
		d.list[i].Score = e.Score
		d.batch.add(i, e.Member, unsafe.Pointer(&d.list[i].Member))
	}
	return nil
}

// finish returns the members that could be decoded.
func (d *scoredDecoder[T]) finish(commandErr error) ([]Scored[T], error) {
	if failed(commandErr) {
		return nil, commandErr
	}
	for i := range d.batch.copies {
		d.list[i].Member = decodeCopy[T](&d.batch, i)
	}
	for _, i := range d.batch.gaps {
		d.batch.err.values.scores = append(d.batch.err.values.scores, d.list[i].Score)
	}
	return withoutGaps(d.list, d.batch.gaps), d.batch.end(reflect.TypeFor[T](), commandErr)
}
