package types

import (
	"reflect"
	"unsafe"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/marshal"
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
	if d.batch.codec.format() == marshal.String {
		*(*[]Scored[string])(unsafe.Pointer(&d.list)) = copyStringMembers(s.Entries)
		return nil
	}
	d.list = make([]Scored[T], len(s.Entries))
	d.batch.begin(len(s.Entries))
	for i, e := range s.Entries {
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

// maxSharedBytes limits the total size of the members that share one allocation.
const maxSharedBytes = 1024

// copyStringMembers copies entries whose members are strings. Consecutive members share an allocation of limited
// size, so a caller that retains one member retains only a few others with it.
func copyStringMembers(entries []command.Entry) []Scored[string] {
	list := make([]Scored[string], len(entries))
	for from := 0; from < len(entries); {
		size, to := sharedRun(entries, from)
		memory := make([]byte, size)
		for ; from < to; from++ {
			e := &entries[from]
			n := copy(memory, e.Member)
			list[from].Member = unsafeString(memory[:n])
			list[from].Score = e.Score
			memory = memory[n:]
		}
	}
	return list
}

// sharedRun chooses the members entries[from:to] that will share one allocation: as many as fit in maxSharedBytes,
// but at least one. It returns their total size in bytes and the end index.
func sharedRun(entries []command.Entry, from int) (size, to int) {
	size = len(entries[from].Member)
	for to = from + 1; to < len(entries) && size+len(entries[to].Member) <= maxSharedBytes; to++ {
		size += len(entries[to].Member)
	}
	return size, to
}
