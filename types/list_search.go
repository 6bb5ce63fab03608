package types

import (
	"bytes"
	"context"
	"math"
	"reflect"
	"slices"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/marshal"
	"github.com/residedb/reside/internal/msgpack"
)

// This file finds the elements of a list that equal a value, although they have another encoding, as they do once their
// struct has gained a field. A command compares encodings, so it is repeated with the stored one.

// A search looks for one value in a list.
type search struct {
	element operand
	typ     reflect.Type // nil unless the elements are in MessagePack
}

func searchFor[T any](h *rawHandle, v T) search {
	c := codecOf[T](h)
	s := search{element: encode(c.forLookup(), v)}
	if c.format() == marshal.Msgpack {
		s.typ = reflect.TypeFor[T]()
	}
	return s
}

var errAmbiguous = msgpack.Explain("equal elements are stored with different fields, so their order is unknown; "+
	"read the list, and store its elements again", nil)

// only returns the one encoding under which the list has the value, other than the element's own, which has found
// nothing. It returns nil if there is none.
func (s search) only(ctx context.Context, h *rawHandle) ([]byte, error) {
	others, err := s.others(ctx, h)
	if len(others) == 0 || err != nil {
		return nil, err
	}
	if len(others) > 1 {
		return nil, s.fail(h, errAmbiguous)
	}
	return others[0], nil
}

func (s search) fail(h *rawHandle, cause error) error {
	return &valueError{kind: ErrDecode, key: h.name(), typ: s.typ, cause: cause}
}

// searchBatch is the number of elements that a search reads at a time.
const searchBatch = 4096

// others returns the encodings, other than the element's own, under which the list has the value. It fails if there are
// none, but an element that cannot be decoded may be the value. O(n).
func (s search) others(ctx context.Context, h *rawHandle) (others [][]byte, _ error) {
	if s.typ == nil {
		return nil, nil
	}
	scratch := reflect.New(s.typ).Elem()
	want, err := msgpack.Normalize(s.element.data, scratch)
	if err != nil {
		return nil, s.fail(h, err)
	}

	var undecodable error
	for at := int64(0); ; at += searchBatch {
		elements, err := copyRange(ctx, h, at, at+searchBatch-1)
		if err != nil {
			return nil, err
		}
		for _, b := range elements {
			isSame := func(other []byte) bool { return bytes.Equal(b, other) }
			if isSame(s.element.data) || slices.ContainsFunc(others, isSame) {
				continue
			}
			normal, err := msgpack.Normalize(b, scratch)
			if err != nil {
				undecodable = err
			} else if bytes.Equal(normal, want) {
				others = append(others, b)
			}
		}
		if len(elements) < searchBatch {
			break
		}
	}
	if others == nil && undecodable != nil {
		return nil, s.fail(h, undecodable)
	}
	return others, nil
}

// othersIfMixed is like others for a search that has found the element's own encoding. It reads the whole list only if
// the first or the last element shows that another type has written to it.
func (s search) othersIfMixed(ctx context.Context, h *rawHandle) ([][]byte, error) {
	if s.typ == nil {
		return nil, nil
	}
	scratch := reflect.New(s.typ).Elem()
	for _, end := range []int64{0, -1} {
		elements, err := copyRange(ctx, h, end, end)
		if err != nil || len(elements) == 0 {
			return nil, err
		}
		if normal, err := msgpack.Normalize(elements[0], scratch); err == nil && !bytes.Equal(normal, elements[0]) {
			return s.others(ctx, h)
		}
	}
	return nil, nil
}

func copyRange(ctx context.Context, h *rawHandle, first, last int64) (elements [][]byte, err error) {
	err = lrange(ctx, h, first, last, func(s command.Span) {
		elements = make([][]byte, s.Len())
		copySpanBytes(s, elements)
	})
	return elements, err
}

// remaining returns the count for a further LREM, after one with the given count has removed n elements. ok is false if
// there is nothing left to remove.
func remaining(count, n int64) (_ int64, ok bool) {
	switch {
	case count > 0:
		return count - n, count > n
	case count < 0 && count != math.MinInt64:
		return count + n, -count > n
	}
	return count, true
}
