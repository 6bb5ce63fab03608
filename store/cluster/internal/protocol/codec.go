package protocol

import (
	"encoding/binary"
	"errors"
	"math"
	"strings"
	"unicode"
	"unicode/utf8"
)

// ErrMalformed is returned for bytes that no node of this version sends.
var ErrMalformed = errors.New("cluster: malformed message")

// A codec encodes or decodes the fields that a walk method visits, so that each format is written down once.
type codec struct {
	buf      []byte // the output, or the remaining input
	decoding bool
	err      error

	sharing bool   // the message has one payload, which ends it; see payload
	tail    []byte // that payload
}

// check fails the decoding unless ok is true. All later fields then decode as zero.
func (c *codec) check(ok bool) {
	if c.decoding && !ok {
		c.buf = nil
		c.err = ErrMalformed
	}
}

func (c *codec) numbers(fields ...*uint64) {
	for _, p := range fields {
		bounded(c, p, 0, math.MaxUint64)
	}
}

func (c *codec) member(p *uint64) { bounded(c, p, NodeID(1).FirstMember(), math.MaxInt64) }

// bounded visits an integer between lo and hi, which must not be negative.
func bounded[T ~uint8 | ~int | ~int32 | ~int64 | ~uint64](c *codec, p *T, lo, hi T) {
	if !c.decoding {
		c.buf = binary.AppendUvarint(c.buf, uint64(*p))
		return
	}
	v, n := binary.Uvarint(c.buf)
	c.check(n > 0 && uint64(lo) <= v && v <= uint64(hi))
	if c.err == nil {
		*p = T(v)
		c.buf = c.buf[n:]
	}
}

func (c *codec) flag(p *bool) {
	var v uint8
	if *p {
		v = 1
	}
	bounded(c, &v, 0, 1)
	if c.decoding {
		*p = v == 1
	}
}

// bytes visits a byte string. A decoded one aliases the input.
func (c *codec) bytes(p *[]byte) {
	n := len(*p)
	bounded(c, &n, 0, math.MaxInt)
	if !c.decoding {
		c.buf = append(c.buf, *p...)
		return
	}

	c.check(n <= len(c.buf))
	if c.err == nil && n > 0 {
		*p, c.buf = c.buf[:n:n], c.buf[n:]
	}
}

// payload is like bytes. If c.sharing is set, it appends only the length, and leaves the contents in c.tail.
func (c *codec) payload(p *[]byte) {
	if !c.sharing {
		c.bytes(p)
		return
	}
	c.buf = binary.AppendUvarint(c.buf, uint64(len(*p)))
	c.tail = *p
}

// section visits fields that are encoded as one byte string. Bytes after the fields are ignored.
func (c *codec) section(walk func(*codec)) {
	inner := codec{decoding: c.decoding}
	if !c.decoding {
		walk(&inner)
	}
	c.bytes(&inner.buf)
	if c.decoding {
		walk(&inner)
		c.check(inner.err == nil)
	}
}

// text visits a short string. A decoded one is safe to print.
func (c *codec) text(p *string) {
	b := []byte(*p)
	c.bytes(&b)
	if c.decoding {
		*p = Printable(b)
	}
}

// Printable returns at most MaxText bytes of b, with a question mark for each unprintable character.
func Printable(b []byte) string {
	return strings.Map(func(r rune) rune {
		if r == utf8.RuneError || !unicode.IsPrint(r) {
			return '?'
		}
		return r
	}, string(b[:min(len(b), MaxText)]))
}

// list visits a slice of at most limit elements, each of which takes at least one byte.
func list[T any](c *codec, p *[]T, limit int, visit func(*T)) {
	n := len(*p)
	bounded(c, &n, 0, min(limit, len(c.buf)))
	if c.decoding && n > 0 {
		*p = make([]T, n)
	}
	for i := range *p {
		visit(&(*p)[i])
	}
}
