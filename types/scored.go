package types

import (
	"unsafe"

	"github.com/residedb/reside/internal/command"
)

// A scoredDecoder is like a listDecoder for members with scores.
type scoredDecoder[T any] struct {
	list   []Scored[T]
	copies [][]byte
	buf    copyBuffer
	gaps
}

func (r *scoredDecoder[T]) take(c *codec[T], s command.Scores) error {
	if c.format == formatString {
		r.list = copyStringMembers[T](s.Entries)
		return nil
	}
	r.list = make([]Scored[T], len(s.Entries))
	for i, e := range s.Entries {
		r.list[i].Score = e.Score
		if c.decodesUnderLock() {
			r.list[i].Member = c.read(e.Member, i, &r.gaps)
		} else {
			r.copies = append(r.copies, r.buf.copy(c.format, e.Member))
		}
	}
	return nil
}

// maxSharedBytes limits the total size of the members that share one allocation.
const maxSharedBytes = 1024

// copyStringMembers copies entries whose members are strings. Consecutive members share an allocation of limited
// size, so a caller that retains one member retains only a few others with it.
func copyStringMembers[T any](entries []command.Entry) []Scored[T] {
	list := make([]Scored[T], len(entries))
	for from := 0; from < len(entries); {
		size, to := sharedRun(entries, from)
		memory := make([]byte, size)
		for ; from < to; from++ {
			e, m := &entries[from], &list[from]
			n := copy(memory, e.Member)
			m.Member, m.Score = as[T](unsafeString(memory[:n])), e.Score
			memory = memory[n:]
		}
	}
	return list
}

// sharedRun chooses the members entries[from:to] that will share one allocation: as many as fit in maxSharedBytes,
// but at least one. It returns their total size in bytes and the end index.
func sharedRun(entries []command.Entry, from int) (size, to int) {
	size, to = len(entries[from].Member), from+1
	for ; to < len(entries) && size+len(entries[to].Member) <= maxSharedBytes; to++ {
		size += len(entries[to].Member)
	}
	return size, to
}

// unsafeString returns a string that aliases b, which must not be modified afterward.
func unsafeString(b []byte) string { return unsafe.String(unsafe.SliceData(b), len(b)) }

// finish decodes the members that were only copied while the key was locked. It must be called after the lock has
// been released.
func (r *scoredDecoder[T]) finish(c *codec[T]) {
	for i, b := range r.copies {
		r.list[i].Member = c.read(b, i, &r.gaps)
	}
	r.copies = nil
	r.buf.free()
}

// members finishes decoding and returns the members that could be decoded. Its error joins err, the command's
// error, with the first decoding error.
func (r *scoredDecoder[T]) members(c *codec[T], err error) ([]Scored[T], error) {
	if failed(err) {
		return nil, err
	}
	r.finish(c)
	return withoutGaps(r.list, r.indexes), joinErrors(err, r.err)
}
