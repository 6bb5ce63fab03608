package types

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"strconv"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/marshal"
	"github.com/residedb/reside/internal/msgpack"
)

// This file finds the encodings under which a list has a value. There may be several, for example once the value's struct
// has gained a field. A command compares encodings, so a search repeats it with each; see list_match.go.
//
// A miss is always verified against the whole list. A hit is trusted unless a sample shows another encoding.

// A search looks for one value in a list. The element has a memberType if it is in MessagePack.
type search struct{ element operand }

func searchFor[T any](c codec, v T) search { return search{encodeElement(c.forLookup(), v)} }

func (s search) typ() memberType { return s.element.memberType() }

// key returns the key for the search's commands.
func (s search) key(h *rawHandle) engine.Key { return h.keyFor(s.element.pooled) }

// begin reports whether the caller may try one command with the value's own encoding. Unless isFinal then accepts the
// result, that command has had no effect, and the caller must call run.
func (s search) begin(h *rawHandle) bool {
	if s.typ() == nil {
		return true
	}
	s.element.pooled.elems.MustBeSampled = true
	return h.tgt.Remote == nil
}

// isFinal reports whether the result of a command with the value's own encoding is the result of the search.
func (s search) isFinal(h *rawHandle, found bool, err error) bool {
	switch {
	case err != nil:
		return !errors.Is(err, engine.ErrUnchecked)
	case found:
		return true
	case s.typ() != nil:
		return s.element.pooled.elems.IsChecked && msgpack.KeepsEncoding(s.typ())
	}
	return h.descriptor().format() != marshal.Float || !isLargeInteger(s.element.data)
}

// isLargeInteger reports whether b, the text of a float, is an integer with an exponent, such as "1.5e+06". An integer
// type has another text for it.
func isLargeInteger(b []byte) bool {
	end := len(b) - len("e+06")
	if end < 1 || b[end] != 'e' || b[end+1] != '+' {
		return false
	}
	exponent := 10*int(b[end+2]-'0') + int(b[end+3]-'0')
	decimals := end - len("1.")
	if b[0] == '-' {
		decimals--
	}
	return decimals <= exponent
}

// run calls try with the encodings under which the list may have the value. It may repeat a call that has found
// nothing. wantsAll is true if the search is for every match.
func (s search) run(
	ctx context.Context, h *rawHandle, wantsAll bool, try func(encodings [][]byte) (found bool, err error),
) error {
	if s.typ() == nil { // a large float, which an integer type may have stored
		x, _ := strconv.ParseFloat(unsafeString(s.element.data), 64) // appendPlain has written it
		_, err := try([][]byte{strconv.AppendFloat(nil, x, 'f', -1, 64)})
		return err
	}
	own := [][]byte{s.element.data}

	// If the flag has been cleared, the first command has run, and has found nothing.
	hasMissed := !s.element.pooled.elems.MustBeSampled
	s.element.pooled.elems.MustBeSampled = false
	if !hasMissed {
		isMixed, err := s.isMixed(ctx, h, wantsAll)
		if !isInconclusive(err) {
			return err
		}
		if !isMixed {
			if found, err := try(own); s.isFinal(h, found, err) {
				return err
			}
			hasMissed = true
		}
	}

	others, scanErr := s.others(ctx, h)
	if scanErr != nil && !errors.Is(scanErr, ErrDecode) {
		return scanErr
	}
	if len(others) > 0 || !hasMissed {
		if found, err := try(append(own, others...)); found || err != nil {
			return err
		}
	}
	return scanErr
}

// sampledAtEnd is the number of elements at each end of a list that a search samples.
const sampledAtEnd = 8

// isMixed reports whether a sample shows that another type has written to the list.
func (s search) isMixed(ctx context.Context, h *rawHandle, wantsAll bool) (isMixed bool, err error) {
	key := h.keyAt(new(engine.Key))
	check := func() bool {
		isMixed, err = s.hasOtherEncodingAtEnds(ctx, h)
		return !isMixed && err == nil
	}
	if h.tgt.Remote != nil && !wantsAll {
		oncePerSecond(h.tgt, key, s.typ(), check)
	} else {
		command.Check(ctx, h.tgt, key, engine.List, elemTypeOf(s.typ()), func() (passed, all bool) { return check(), false })
	}
	return isMixed, err
}

func (s search) hasOtherEncodingAtEnds(ctx context.Context, h *rawHandle) (bool, error) {
	for _, first := range []int64{0, -sampledAtEnd} {
		r := searchRange{first, sampledAtEnd}
		elements, err := s.candidates(ctx, h, &r, nil)
		if err != nil {
			return false, err
		}
		for _, b := range elements {
			if normal, err := msgpack.Normalize(b, s.typ()); err == nil && !bytes.Equal(normal, b) {
				return true, nil
			}
		}
		if r.count == 0 {
			break
		}
	}
	return false, nil
}

func (s search) fail(h *rawHandle, cause error) error {
	return &valueError{kind: ErrDecode, key: h.name(), typ: s.typ(), cause: cause}
}

// searchBatch is the largest number of elements that a search reads at a time.
const searchBatch = 4096

// others returns the encodings, other than the element's own, under which the list has the value. It fails if there are
// none, but an element that cannot be decoded may be the value. O(n).
func (s search) others(ctx context.Context, h *rawHandle) (others [][]byte, err error) {
	command.Check(ctx, h.tgt, h.keyAt(new(engine.Key)), engine.List, elemTypeOf(s.typ()), func() (isUniform, all bool) {
		others, isUniform, err = s.scan(ctx, h)
		return isUniform, true
	})
	return others, err
}

// scan is like others, but also reports whether each element has the encoding of its value.
func (s search) scan(ctx context.Context, h *rawHandle) (others [][]byte, isUniform bool, _ error) {
	want, err := msgpack.Normalize(s.element.data, s.typ())
	if err != nil {
		return nil, false, s.fail(h, err)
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
func (s search) candidates(ctx context.Context, h *rawHandle, r *searchRange, want []byte) (elements [][]byte, err error) {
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
				if bytes.Equal(b, want) || !msgpack.IsRegular(b, s.typ()) {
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
