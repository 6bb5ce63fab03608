package types

import (
	"unsafe"

	"github.com/residedb/reside/internal/command"
)

// receivedScored is receivedList for members with scores.
type receivedScored[T any] struct {
	list   []Scored[T]
	copies [][]byte
	room   room
	gaps
}

func (r *receivedScored[T]) take(c *codec[T], s command.Scores) error {
	if c.format == text {
		r.list = textsOf[T](s.Entries)
		return nil
	}
	r.list = make([]Scored[T], len(s.Entries))
	for i, e := range s.Entries {
		r.list[i].Score = e.Score
		if c.direct() {
			r.list[i].Member = c.read(e.Member, i, &r.gaps)
		} else {
			r.copies = append(r.copies, r.room.copy(c.format, e.Member))
		}
	}
	return nil
}

// piece is the most bytes of members that share one allocation.
const piece = 1024

// textsOf copies members that are strings. It makes one string of some of them, for one
// allocation, and then of the next: a caller that keeps one member keeps a few more at most.
func textsOf[T any](entries []command.Entry) []Scored[T] {
	list := make([]Scored[T], len(entries))
	for from := 0; from < len(entries); {
		size, to := together(entries, from)
		memory := make([]byte, size)
		for ; from < to; from++ {
			e, m := &entries[from], &list[from]
			n := copy(memory, e.Member)
			m.Member, m.Score = as[T](view(memory[:n])), e.Score
			memory = memory[n:]
		}
	}
	return list
}

// together is how far members from a place on share one allocation, and how many bytes they
// have.
func together(entries []command.Entry, from int) (size, to int) {
	size, to = len(entries[from].Member), from+1
	for ; to < len(entries) && size+len(entries[to].Member) <= piece; to++ {
		size += len(entries[to].Member)
	}
	return size, to
}

// view is the string of some bytes that nobody changes any more.
func view(b []byte) string { return unsafe.String(unsafe.SliceData(b), len(b)) }

// finish decodes what a user's codec has to; the lock is free again.
func (r *receivedScored[T]) finish(c *codec[T]) {
	for i, b := range r.copies {
		r.list[i].Member = c.read(b, i, &r.gaps)
	}
	r.copies = nil
	r.room.free()
}

// members are those that can be read, with the error of the first that cannot.
func (r *receivedScored[T]) members(c *codec[T], err error) ([]Scored[T], error) {
	if failed(err) {
		return nil, err
	}
	r.finish(c)
	return beside(r.list, r.at), both(err, r.err)
}
