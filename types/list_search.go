package types

import (
	"bytes"
	"context"
	"errors"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/marshal"
	"github.com/residedb/reside/internal/msgpack"
)

// This file finds the encodings under which a list has a value. There may be several, for example if the value has other
// spellings, or once its struct has gained a field. A command compares encodings, so a search repeats it with each; see
// list_match.go.
//
// A miss is always verified against the whole list. A hit is trusted unless a sample shows another encoding.

// A search looks for one value in a list.
type search struct {
	element   operand
	spellings [][]byte // the other ones of the element; set by run
}

func searchFor[T any](c codec, v T) operand { return encodeElement(c.forLookup(), v) }

// typ returns the element's memberType. The element must not be verbatim.
func (s *search) typ() memberType { return s.element.pooled.member }

// encodings returns the element's own encoding, followed by others.
func (s *search) encodings(others [][]byte) [][]byte {
	return append([][]byte{s.element.data}, others...)
}

// key returns the key for the search's commands.
func (s *search) key(h *rawHandle) engine.Key { return h.keyFor(s.element.pooled) }

// An attempt runs the commands of a search at a target, with the value's own encoding and with others.
type attempt func(at *command.Target, others [][]byte) (found bool, err error)

// try calls f. In the process, its commands form one transaction. A remote transaction would download the list.
func (s *search) try(ctx context.Context, h *rawHandle, use memberUse, others [][]byte, f attempt) (found bool, err error) {
	if len(others) == 0 || h.tgt.Remote != nil {
		return f(h.tgt, others)
	}
	err = h.tgt.Transact(ctx, h.key(), !use.has(writes), func(at *command.Target) (err error) {
		found, err = f(at, others)
		return err
	})
	return found, err
}

// run calls f with the encodings under which the list may have the value, and frees the element. It may repeat a call
// that has had no effect. wantsAll is true if the search is for every match.
func (s *search) run(ctx context.Context, h *rawHandle, use memberUse, wantsAll bool, f attempt) error {
	defer s.element.free()
	if err := s.element.err(); err != nil {
		return err
	}
	if s.element.pooled != nil && h.descriptor().format() != marshal.Msgpack {
		s.spellings = s.typ().notation(h.descriptor()).others(s.element.data)
	}
	if s.element.pooled == nil || s.typ().typ == nil {
		_, err := s.try(ctx, h, use, s.spellings, f)
		return err
	}

	// In the process, the first command itself finds out whether a sample is needed.
	elems := &s.element.pooled.elems
	var found, isMixed bool
	err := engine.ErrUnchecked
	if h.tgt.Remote == nil {
		elems.MustBeSampled = true
		found, err = s.try(ctx, h, use, s.spellings, f)
		elems.MustBeSampled = false
	}
	if err != nil && errors.Is(err, engine.ErrUnchecked) {
		isMixed, err = s.isMixed(ctx, h, wantsAll)
		if !isInconclusive(err) {
			return err
		}
		if !isMixed {
			found, err = s.try(ctx, h, use, s.spellings, f)
		}
	}
	if found || err != nil {
		return err
	}
	if !isMixed && elems.IsChecked && msgpack.KeepsEncoding(s.typ().typ) {
		return nil
	}

	others, scanErr := s.others(ctx, h)
	if scanErr != nil && !errors.Is(scanErr, ErrDecode) {
		return scanErr
	}
	if len(others) > 0 || isMixed {
		if found, err := s.try(ctx, h, use, append(others, s.spellings...), f); found || err != nil {
			return err
		}
	}
	return scanErr
}

// sampledAtEnd is the number of elements at each end of a list that a search samples.
const sampledAtEnd = 8

// isMixed reports whether a sample shows that another type has written to the list.
func (s *search) isMixed(ctx context.Context, h *rawHandle, wantsAll bool) (isMixed bool, err error) {
	key := h.keyAt(new(engine.Key))
	check := func() bool {
		isMixed, err = s.hasOtherEncodingAtEnds(ctx, h)
		return !isMixed && err == nil
	}
	if h.tgt.Remote != nil && !wantsAll {
		oncePerSecond(h.tgt, key, s.typ(), check)
	} else {
		command.Check(ctx, h.tgt, key, engine.List, s.typ().id(), func() (passed, all bool) { return check(), false })
	}
	return isMixed, err
}

func (s *search) hasOtherEncodingAtEnds(ctx context.Context, h *rawHandle) (bool, error) {
	for _, first := range []int64{0, -sampledAtEnd} {
		r := searchRange{first, sampledAtEnd}
		elements, err := s.candidates(ctx, h, &r, nil)
		if err != nil {
			return false, err
		}
		for _, b := range elements {
			if normal, err := s.typ().normalize(b); err == nil && !bytes.Equal(normal, b) {
				return true, nil
			}
		}
		if r.count == 0 {
			break
		}
	}
	return false, nil
}

func (s *search) fail(h *rawHandle, cause error) error {
	return &valueError{kind: ErrDecode, key: h.name(), typ: s.typ().typ, cause: cause}
}

// searchBatch is the largest number of elements that a search reads at a time.
const searchBatch = 4096

// others returns the encodings, other than the element's spellings, under which the list has the value. It fails if there are
// none, but an element that cannot be decoded may be the value. O(n).
func (s *search) others(ctx context.Context, h *rawHandle) (others [][]byte, err error) {
	command.Check(ctx, h.tgt, h.keyAt(new(engine.Key)), engine.List, s.typ().id(), func() (isUniform, all bool) {
		others, isUniform, err = s.scan(ctx, h)
		return isUniform, true
	})
	return others, err
}

// scan is like others, but also reports whether each element has the encoding of its value.
func (s *search) scan(ctx context.Context, h *rawHandle) (others [][]byte, isUniform bool, _ error) {
	want, err := s.typ().normalize(s.element.data)
	if err != nil {
		return nil, false, s.fail(h, err)
	}

	// JSON can lose a part of the value, such as digits, and then other values would seem to be equal to it.
	if s.typ().text != nil && !bytes.Equal(want, s.element.data) {
		return nil, false, nil
	}

	isUniform = true
	var undecodable error
	r := searchRange{count: searchBatch}
	for r.count > 0 {
		elements, err := s.candidates(ctx, h, &r, want)
		if err != nil {
			return nil, false, err
		}
		for _, b := range elements {
			normal, err := s.typ().normalize(b)
			isUniform = isUniform && err == nil && bytes.Equal(b, normal)
			if bytes.Equal(b, s.element.data) || containsBytes(s.spellings, b) || containsBytes(others, b) {
				continue
			}
			if err != nil {
				undecodable = err
			} else if bytes.Equal(normal, want) || containsBytes(s.spellings, normal) {
				others = append(others, b)
			}
		}
	}
	if others == nil && undecodable != nil {
		return nil, false, s.fail(h, undecodable)
	}
	return others, isUniform, nil
}

// A searchRange is the part of a list that a search reads next. Its count is 0 at the end of the list.
type searchRange struct{ first, count int64 }

// candidates returns copies of the elements in r that have the encoding want, or may decode to a value with another
// encoding than their own. It stops once they have batchBytes bytes, and moves r past the elements that it has examined.
func (s *search) candidates(ctx context.Context, h *rawHandle, r *searchRange, want []byte) (elements [][]byte, err error) {
	err = lrange(ctx, h, r.first, r.first+r.count-1, func(span command.Span) {
		examined := 0
		copied := 0
		span.Runs(func(run command.Run) {
			if copied >= batchBytes {
				return
			}
			data := run.Data
			examined += run.Len()
			for i := range run.Len() {
				b := data[:run.Length(i)]
				data = data[len(b):]
				if bytes.Equal(b, want) || !s.typ().isRegular(b) {
					elements = append(elements, cloneBytes(b))
					copied += len(b)
				}
			}
		})

		if examined == span.Len() && int64(examined) < r.count {
			r.count = 0
			return
		}
		r.first += int64(examined)
		r.count = min(2*int64(examined), searchBatch) // a server would send the unexamined elements again
	})
	return elements, err
}
