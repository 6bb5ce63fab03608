package types

import (
	"math"
	"sync"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/store"
)

// maxPooledScratch is the size of the largest scratch buffer that is returned to the pool.
const maxPooledScratch = 64 << 10

// scratch holds reusable buffers for encoding.
type scratch struct {
	buf    []byte
	parts  [][]byte
	scored []command.Scored
}

var scratchPool = sync.Pool{New: func() any { return new(scratch) }}

// newScratch takes an empty scratch from the pool. The caller must call free.
func newScratch() *scratch { return scratchPool.Get().(*scratch) }

func (s *scratch) free() {
	if s.buf = s.buf[:0]; cap(s.buf) > maxPooledScratch {
		s.buf = nil
	}
	clear(s.parts)
	if s.parts = s.parts[:0]; cap(s.parts) > maxPooledScratch/24 {
		s.parts = nil
	}
	clear(s.scored)
	if s.scored = s.scored[:0]; cap(s.scored) > maxPooledScratch/32 {
		s.scored = nil
	}
	scratchPool.Put(s)
}

// add encodes v and appends the encoding to s.parts. Earlier parts stay valid when the buffer grows, because they
// refer to the old buffer.
func add[T any](s *scratch, c *codec[T], v T) error {
	if c.isVerbatim() {
		b, err := c.append(nil, v)
		s.parts = append(s.parts, b)
		return tooLong(b, err)
	}
	at := len(s.buf)
	b, err := c.append(s.buf, v)
	if err != nil {
		return err
	}
	s.buf = b
	s.parts = append(s.parts, b[at:len(b):len(b)])
	return tooLong(b[at:], nil)
}

func tooLong(b []byte, err error) error {
	if err == nil && len(b) > engine.MaxString {
		return store.ErrTooLong
	}
	return err
}

// encode calls fn with the encoding of v, which is valid only during the call.
func (c *codec[T]) encode(v T, fn func(b []byte) error) error {
	if c.isVerbatim() {
		b, _ := c.append(nil, v)
		if len(b) > engine.MaxString {
			return store.ErrTooLong
		}
		return fn(b)
	}
	s := newScratch()
	err := add(s, c, v)
	if err == nil {
		err = fn(s.parts[0])
	}
	s.free()
	return err
}

// encodeAll calls fn with the encodings of vs, which are valid only during the call.
func (c *codec[T]) encodeAll(vs []T, fn func(parts [][]byte) error) error {
	s := newScratch()
	var err error
	for _, v := range vs {
		if err = add(s, c, v); err != nil {
			break
		}
	}
	if err == nil {
		err = fn(s.parts)
	}
	s.free()
	return err
}

// encodePair calls fn with the encodings of a and b, which are valid only during the call.
func encodePair[A, B any](ca *codec[A], a A, cb *codec[B], b B, fn func(parts [][]byte) error) error {
	s := newScratch()
	err := add(s, ca, a)
	if err == nil {
		err = add(s, cb, b)
	}
	if err == nil {
		err = fn(s.parts)
	}
	s.free()
	return err
}

// encodePairs calls fn with the alternating encodings of the keys and values in ps, which are valid only during the
// call.
func encodePairs[K, V any](ck *codec[K], cv *codec[V], ps []Pair[K, V], fn func(parts [][]byte) error) error {
	s := newScratch()
	var err error
	for i := 0; err == nil && i < len(ps); i++ {
		if err = add(s, ck, ps[i].Key); err == nil {
			err = add(s, cv, ps[i].Value)
		}
	}
	if err == nil {
		err = fn(s.parts)
	}
	s.free()
	return err
}

// encodeScored calls fn with the encoded members and their scores, which are valid only during the call. It rejects
// a NaN score.
func (c *codec[T]) encodeScored(ms []Scored[T], fn func([]command.Scored) error) error {
	s := newScratch()
	var err error
	for i := 0; err == nil && i < len(ms); i++ {
		if math.IsNaN(ms[i].Score) {
			err = store.ErrNaN
		} else if err = add(s, c, ms[i].Member); err == nil {
			s.scored = append(s.scored, command.Scored{Score: ms[i].Score, Member: s.parts[i]})
		}
	}
	if err == nil {
		err = fn(s.scored)
	}
	s.free()
	return err
}
