package txn

import (
	"context"
	"math"
	"slices"

	"github.com/residedb/reside/internal/command/reply"
)

// streamPart serves the entries of a stream. Its stub has the stream's last ID and the added entries.
type streamPart struct {
	length  int64
	trimmed bool            // entries were removed whose IDs are unknown
	inexact bool            // length is unknown, because the server chooses the amount to trim
	deleted map[string]bool // the server's entries that were deleted, by ID
}

func (p *streamPart) do(ctx context.Context, t *Tx, k *key, w Args) (reply.Value, error) {
	switch name := nameOf(w); {
	case name == "xadd":
		return p.add(t, k, w)
	case name == "xgroup":
		return t.doGroup(ctx, k, w)
	case name == "xlen" && !p.inexact:
		return integer(p.length), nil
	case (name == "xrange" || name == "xrevrange") && !p.trimmed:
		return p.read(ctx, t, k, w, name == "xrevrange")
	case name == "xdel" && !p.trimmed:
		return p.delete(ctx, t, k, w)
	case name == "xtrim" && !p.inexact && index(w[2:3], "MAXLEN") == 0 && index(w[3:4], "~") < 0:
		removed := max(p.length-parseInt(w[len(w)-1]), 0)
		if removed > 0 {
			p.length -= removed
			p.trimmed = true
			t.write(k, w)
		}
		return integer(removed), nil
	}
	return reply.Value{}, errNeedsCopy
}

// add handles the XADD command w, with or without MAXLEN ~, and returns the new entry's ID. It determines the ID
// locally and writes it into the command that it queues for the commit, so that the server uses the same ID.
func (p *streamPart) add(t *Tx, k *key, w Args) (reply.Value, error) {
	at := 2
	if index(w[2:3], "MAXLEN") == 0 {
		at = 5
	}
	id, err := t.local.exec(cmd("XADD", k.B, w[at:]...))
	if err != nil {
		return id, err
	}
	p.length++
	if at > 2 && p.length > parseInt(w[4]) {
		p.trimmed = true
		p.inexact = true
	}
	w = slices.Clone(w)
	w[at] = id.Text
	t.write(k, w)
	return id, nil
}

// read computes the reply to XRANGE or XREVRANGE by merging the server's entries with those added by the
// transaction, which always have greater IDs.
func (p *streamPart) read(ctx context.Context, t *Tx, k *key, w Args, reverse bool) (reply.Value, error) {
	added, err := t.local.exec(w)
	if err != nil {
		return added, err
	}
	query := cmd(string(w[0]), k.origin, w[2:]...)
	count := int64(math.MaxInt32)
	if len(w) > 4 {
		count = min(max(parseInt(w[5]), 0), count)
		query[5] = formatInt(count + int64(len(p.deleted)))
	}
	stored, err := t.readOne(ctx, query)
	first := slices.DeleteFunc(stored.Elems, func(e reply.Value) bool { return p.deleted[string(e.At(0).Text)] })
	second := added.Elems
	if reverse {
		first, second = second, first
	}
	entries := slices.Concat(first, second)
	return array(entries[:min(int64(len(entries)), count)]...), err
}

func (p *streamPart) delete(ctx context.Context, t *Tx, k *key, w Args) (reply.Value, error) {
	var lookups []Args
	for _, id := range w[2:] {
		lookups = append(lookups, cmd("XRANGE", k.origin, id, id))
	}
	stored, err := t.read(ctx, lookups...)
	if err != nil {
		return reply.Value{}, err
	}
	v, err := t.local.exec(w) // counts the entries that the transaction has added
	for i, id := range w[2:] {
		if len(stored[i].Elems) > 0 && !p.deleted[string(id)] {
			p.deleted[string(id)] = true
			v.N++
		}
	}
	if v.N > 0 {
		p.length -= v.N
		t.write(k, w)
	}
	return v, err
}
