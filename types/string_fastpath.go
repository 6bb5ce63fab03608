package types

import (
	"context"
	"slices"
	"strings"
	"sync"
	"unsafe"

	"github.com/residedb/reside/internal/engine"
)

// getOther is the end of Get for what is not text.
func (s *String[T]) getOther(ctx context.Context, value string, at *engine.Eye, version uint64, seen engine.Seen) (v T, ok bool, err error) {
	if f := s.format(); f == signed || f == truth { // read where they stand: a number is a copy already
		bits := uint8(8 * unsafe.Sizeof(v))
		n, ok := engine.ShortInt(unsafe.Slice(unsafe.StringData(value), len(value)))
		if ok && (n>>1 == 0 || f == signed && n>>(bits-1) == n>>63) {
			position, sure := s.at.Engine.Saw(at, version, seen)
			if !sure {
				return s.get(ctx)
			}
			if err = settle(ctx, s.at.Engine, position); err != nil {
				return v, false, err
			}
			return narrow[T](n, bits), true, nil
		}
	}
	return s.getCopied(ctx, value, at, version, seen)
}

// getCopied is getOther for what is decoded when it is sure.
func (s *String[T]) getCopied(ctx context.Context, value string, at *engine.Eye, version uint64, seen engine.Seen) (v T, ok bool, err error) {
	var number [32]byte
	var made []byte
	f := s.format()
	switch {
	case f == packed:
		var r room
		defer r.free()
		made = r.copy(f, unsafe.Slice(unsafe.StringData(value), len(value)))
	case !f.direct(), f == octets:
		made = []byte(value)
	case len(value) > len(number):
		return s.get(ctx)
	default:
		copy(number[:], value)
	}
	sure, err := s.saw(ctx, at, version, seen)
	switch {
	case !sure:
		return s.get(ctx)
	case err != nil, seen == engine.Missing:
		return v, false, err
	case f == octets:
		return as[T](made), true, nil
	case !f.direct():
		v, err = s.c().decodeMade(made)
	default:
		v, err = s.c().scalar(number[:len(value)])
	}
	return v, err == nil, err
}

// saw ends a glance: it reports whether that was true. On an error what was seen must not be shown.
func (h *handle) saw(ctx context.Context, at *engine.Eye, version uint64, seen engine.Seen) (ok bool, err error) {
	position, ok := h.at.Engine.Saw(at, version, seen)
	return ok, settle(ctx, h.at.Engine, position)
}

// settle waits until what a glance has seen may be shown.
func settle(ctx context.Context, e *engine.Engine, position int64) error {
	if position == 0 {
		return nil
	}
	return e.Settle(ctx, engine.Mark{Position: position})
}

// many is what GetMany needs beside its result.
type many struct {
	keys  []engine.Key
	looks []engine.Look
}

var manies = sync.Pool{New: func() any { return new(many) }}

// glanceMany is GetMany for strings that can be had without a lock. sure is false if one
// cannot.
func glanceMany[T any](ctx context.Context, e *engine.Engine, c *codec[T], m *many) (list []Maybe[T], sure bool, err error) {
	if c.format != text {
		return nil, false, nil
	}
	m.looks = slices.Grow(m.looks[:0], len(m.keys))[:len(m.keys)]
	defer clear(m.looks) // they keep memory of the store's
	if !e.GlanceMany(ctx, m.keys, m.looks) {
		return nil, false, nil
	}
	list = make([]Maybe[T], len(m.looks))
	for i := range m.looks {
		l := &m.looks[i]
		list[i] = Maybe[T]{as[T](strings.Clone(l.Value)), l.Seen == engine.Present}
	}
	position, sure := e.SawMany(m.looks)
	if err = settle(ctx, e, position); !sure || err != nil {
		return nil, sure, err
	}
	return list, true, nil
}
