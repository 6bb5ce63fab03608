package types

import (
	"bytes"
	"context"
	"errors"
	"math"
	"slices"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/msgpack"
)

// This file finds the elements of a list that equal a value, although they have another encoding, as they do once their
// struct has gained a field. A command compares encodings, so it is repeated with the stored one.

// A search looks for one value in a list. The element has a memberType if it is in MessagePack.
type search struct{ element operand }

func searchFor[T any](c codec, v T) search { return search{encodeElement(c.forLookup(), v)} }

func (s search) typ() memberType { return s.element.memberType() }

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
	return &valueError{kind: ErrDecode, key: h.name(), typ: s.typ(), cause: cause}
}

// searchBatch is the number of elements that a search reads at a time.
const searchBatch = 4096

// others returns the encodings, other than the element's own, under which the list has the value. It fails if there are
// none, but an element that cannot be decoded may be the value. O(n).
func (s search) others(ctx context.Context, h *rawHandle) (others [][]byte, err error) {
	if s.isComplete() {
		return nil, nil
	}
	command.Check(ctx, h.tgt, h.keyAt(new(engine.Key)), engine.List, elemTypeOf(s.typ()), func() (isUniform bool) {
		others, isUniform, err = s.scan(ctx, h)
		return isUniform
	})
	return others, err
}

// key returns the key for the search's command.
func (s search) key(h *rawHandle) engine.Key { return h.keyFor(s.element.pooled) }

// isComplete reports whether the search's command has seen all elements that equal the value, because the list is known
// to have each value under one encoding only.
func (s search) isComplete() bool {
	return s.typ() == nil || (s.element.pooled.elems.IsChecked && msgpack.KeepsEncoding(s.typ()))
}

// scan is like others, but always reads the list. It also reports whether each element has the encoding of its value.
func (s search) scan(ctx context.Context, h *rawHandle) (others [][]byte, isUniform bool, _ error) {
	want, err := msgpack.Normalize(s.element.data, s.typ())
	if err != nil {
		return nil, false, s.fail(h, err)
	}

	isUniform = true
	var undecodable error
	for at := int64(0); ; at += searchBatch {
		elements, n, err := s.candidates(ctx, h, at, at+searchBatch-1, want)
		if err != nil {
			return nil, false, err
		}
		for _, b := range elements {
			normal, err := msgpack.Normalize(b, s.typ())
			isSame := func(other []byte) bool { return bytes.Equal(b, other) }
			isUniform = isUniform && err == nil && isSame(normal)
			if isSame(s.element.data) || slices.ContainsFunc(others, isSame) {
				continue
			}
			if err != nil {
				undecodable = err
			} else if bytes.Equal(normal, want) {
				others = append(others, b)
			}
		}
		if n < searchBatch {
			break
		}
	}
	if others == nil && undecodable != nil {
		return nil, false, s.fail(h, undecodable)
	}
	return others, isUniform, nil
}

// othersIfMixed is like others for a search that has found the element's own encoding. It reads the whole list only if
// the first or the last element shows that another type has written to it.
func (s search) othersIfMixed(ctx context.Context, h *rawHandle) ([][]byte, error) {
	if s.isComplete() {
		return nil, nil
	}
	for _, end := range []int64{0, -1} {
		elements, _, err := s.candidates(ctx, h, end, end, nil)
		if err != nil {
			return nil, err
		}
		if len(elements) == 0 {
			continue
		}
		if normal, err := msgpack.Normalize(elements[0], s.typ()); err == nil && !bytes.Equal(normal, elements[0]) {
			others, err := s.others(ctx, h)
			if errors.Is(err, ErrDecode) { // the search has a result, unlike a miss
				return nil, nil
			}
			return others, err
		}
	}
	return nil, nil
}

// candidates returns copies of the elements in a range that have the encoding want, or may decode to a value with
// another encoding than their own. n is the length of the range.
func (s search) candidates(
	ctx context.Context, h *rawHandle, first, last int64, want []byte,
) (elements [][]byte, n int, err error) {
	err = lrange(ctx, h, first, last, func(span command.Span) {
		n = span.Len()
		span.Runs(func(run command.Run) {
			data := run.Data
			for i := range run.Len() {
				b := data[:run.Length(i)]
				data = data[len(b):]
				if bytes.Equal(b, want) || !msgpack.IsRegular(b, s.typ()) {
					elements = append(elements, cloneBytes(b))
				}
			}
		})
	})
	return elements, n, err
}

// removeOthers continues a call of Remove that has removed so many elements with the value's own encoding. It returns
// the total.
func (s search) removeOthers(ctx context.Context, h *rawHandle, count, removed int64) (_ int64, err error) {
	if _, wantsMore := remaining(count, removed); !wantsMore {
		return removed, nil
	}
	var others [][]byte
	if removed == 0 {
		others, err = s.others(ctx, h)
	} else {
		others, err = s.othersIfMixed(ctx, h)
	}
	for _, other := range others {
		rest, wantsMore := remaining(count, removed)
		if !wantsMore {
			break
		}
		a := command.LRemArgs{Key: h.key(), Count: rest, Element: other}
		n, err := command.Value(ctx, h.tgt, command.LRem, a.Key, a)
		removed += n
		if err != nil {
			return removed, err
		}
	}
	return removed, err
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
