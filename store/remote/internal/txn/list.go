package txn

import (
	"bytes"
	"context"
	"slices"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/reply"
)

// listPart serves a list as a sequence of spans.
type listPart struct {
	spans  []span
	length int64
}

// A span is a run of elements: either new ones, or the server's of the indexes [start, start+length).
type span struct {
	elements      Args
	start, length int64
}

func newListPart(length int64) *listPart { return &listPart{[]span{{length: length}}, length} }

func spanOf(elements Args) span {
	return span{elements: clone(elements), length: int64(len(elements))}
}

func (p *listPart) do(ctx context.Context, t *Tx, k *key, w Args) (reply.Value, error) {
	switch name := nameOf(w); name {
	case "llen":
		return integer(p.length), nil
	case "lpush", "lpushx":
		s := spanOf(w[2:])
		slices.Reverse(s.elements)
		err := p.set(t, k, w, slices.Insert(p.spans, 0, s))
		return integer(p.length), err
	case "rpush", "rpushx":
		err := p.set(t, k, w, append(p.spans, spanOf(w[2:])))
		return integer(p.length), err
	case "lpop", "rpop":
		return p.pop(ctx, t, k, w, name == "rpop")
	case "lrange":
		return p.read(ctx, t, k, p.slice(clamp(parseInt(w[2]), parseInt(w[3]), p.length)))
	case "ltrim":
		return ok(), p.set(t, k, w, p.slice(clamp(parseInt(w[2]), parseInt(w[3]), p.length)))
	case "lindex", "lset":
		return p.doAt(ctx, t, k, w)
	}
	return reply.Value{}, errNeedsCopy
}

// doAt computes the reply to the LINDEX or LSET command w without downloading the list k. It queues an LSET for the
// commit.
func (p *listPart) doAt(ctx context.Context, t *Tx, k *key, w Args) (reply.Value, error) {
	i := parseInt(w[2])
	if i < 0 {
		i += p.length
	}
	switch outside := i < 0 || i >= p.length; {
	case outside && len(w) == 3:
		return reply.Value{}, nil
	case outside:
		return reply.Value{}, command.ErrIndex
	case len(w) == 3:
		v, err := p.read(ctx, t, k, p.slice(i, i+1))
		return v.At(0), err
	}
	return ok(), p.set(t, k, w, slices.Concat(p.slice(0, i), []span{spanOf(w[3:])}, p.slice(i+1, p.length)))
}

func (p *listPart) pop(ctx context.Context, t *Tx, k *key, w Args, back bool) (reply.Value, error) {
	count := int64(1)
	if len(w) > 2 {
		count = min(parseInt(w[2]), p.length)
	}
	popped := p.slice(0, count)
	kept := p.slice(count, p.length)
	if back {
		popped = p.slice(p.length-count, p.length)
		kept = p.slice(0, p.length-count)
	}
	v, err := p.read(ctx, t, k, popped)
	if err != nil {
		return v, err
	}
	if back {
		slices.Reverse(v.Elems)
	}
	if len(w) == 2 {
		v = v.At(0)
	}
	return v, p.set(t, k, w, kept)
}

// set queues the write command w for the commit, and records spans, a sequence of runs of elements, as the list's
// new contents.
func (p *listPart) set(t *Tx, k *key, w Args, spans []span) error {
	p.spans = spans
	p.length = 0
	for _, s := range spans {
		p.length += s.length
	}
	t.write(k, w)
	if p.length == 0 {
		return t.removeEmpty(k)
	}
	return nil
}

// slice returns the spans (runs of consecutive elements) that cover the list indexes [from, to).
func (p *listPart) slice(from, to int64) (spans []span) {
	for _, s := range p.spans {
		low, high := max(from, 0), min(to, s.length)
		if low < high {
			sub := span{start: s.start + low, length: high - low}
			if s.elements != nil {
				sub.elements = s.elements[low:high]
			}
			spans = append(spans, sub)
		}
		from, to = from-s.length, to-s.length
	}
	return spans
}

// read returns the list elements in spans as an array reply. It fetches the elements that only the server has in a
// single round trip.
func (p *listPart) read(ctx context.Context, t *Tx, k *key, spans []span) (reply.Value, error) {
	var commands []Args
	for _, s := range spans {
		if s.elements == nil {
			commands = append(commands, cmd("LRANGE", k.origin, formatInt(s.start), formatInt(s.start+s.length-1)))
		}
	}
	replies, err := t.read(ctx, commands...)
	if err != nil {
		return reply.Value{}, err
	}
	all := array()
	for _, s := range spans {
		for _, element := range s.elements {
			all.Elems = append(all.Elems, bulk(bytes.Clone(element)))
		}
		if s.elements == nil {
			all.Elems = append(all.Elems, replies[0].Elems...)
			replies = replies[1:]
		}
	}
	return all, nil
}
