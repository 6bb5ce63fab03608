package propagate

import (
	"slices"

	"github.com/residedb/reside/internal/ds/stream"
	"github.com/residedb/reside/internal/effect"
)

// rebuild holds the state for recreating a Redis stream from its serialized pieces.
//
// A deleted entry may still be pending or have an idempotent ID, but XCLAIM and XIDMPRECORD accept only existing
// entries. Such entries are therefore added as placeholders and deleted at the end. XTRIM deletes those before the
// first real entry, so that the stream does not record them as deleted, and XDEL deletes the others.
type rebuild struct {
	writer  *Writer
	key     []byte
	deleted []stream.ID // referenced IDs that are deleted or have not been seen yet
	between []int64     // IDs of the placeholders to delete with XDEL
	length  int         // number of real entries
	added   int         // number of entries, including placeholders

	stated    bool
	state     stream.State
	groups    []*stream.Piece
	name      []byte // name of the current group
	consumers [][]byte
	messages  []*stream.Message
}

func (w *Writer) encodeStream(ef *effect.Effect) error {
	r := rebuild{writer: w, key: ef.Key}

	// XADD accepts only increasing IDs, so placeholders must be added between the real entries. The pieces that refer
	// to them come after the entries, which is why a first pass collects their IDs.
	for _, b := range ef.Blobs {
		var p stream.Piece
		if p.Read(b) != nil {
			return malformed(ef)
		}
		if p.Kind == stream.PendingPiece || p.Kind == stream.ReleasedPiece || p.Kind == stream.MessagePiece {
			r.deleted = append(r.deleted, p.ID)
		}
	}
	slices.SortFunc(r.deleted, stream.ID.Compare)
	r.deleted = slices.Compact(r.deleted)

	for _, b := range ef.Blobs {
		if err := r.piece(b); err != nil {
			return err
		}
	}
	if !r.stated {
		return malformed(ef)
	}
	return r.end()
}

func (r *rebuild) piece(b []byte) error {
	var piece stream.Piece
	_ = piece.Read(b) // encodeStream has validated it
	switch piece.Kind {
	case stream.BlockPiece:
		return r.block(b)
	case stream.StatePiece:
		n := piece.Numbers
		if r.stated || n[3] != uint64(r.length) {
			return effect.ErrMalformed
		}
		r.stated = true
		r.state = stream.State{Last: piece.ID, MaxDeleted: stream.ID{Ms: n[0], Seq: n[1]}, Added: n[2]}
		return r.endEntries()
	case stream.GroupPiece:
		// deliver does not compare groups, so the claims of the previous group must be written before the next begins.
		r.writer.flushClaims()
		r.groups = append(r.groups, &piece)
		r.name = piece.Rest
		r.consumers = r.consumers[:0]
		r.writer.command(3, "XGROUP", "CREATE")
		r.writer.args(r.key, piece.Rest)
		r.writer.id(piece.ID)
	case stream.ConsumerPiece:
		r.consumers = append(r.consumers, piece.Rest)
		r.writer.consumer(r.key, r.name, piece.Rest)
	case stream.PendingPiece:
		if piece.Numbers[2] >= uint64(len(r.consumers)) {
			return effect.ErrMalformed
		}
		r.writer.deliver(delivery{
			key:      r.key,
			group:    r.name,
			consumer: r.consumers[piece.Numbers[2]],
			time:     int64(piece.Numbers[0]),
			count:    int64(piece.Numbers[1]),
		}, piece.ID)
	case stream.ReleasedPiece:
		r.writer.release(r.key, r.name, piece.ID, int64(piece.Numbers[0]))
	case stream.MessagePiece:
		m, ok := stream.MessageOf(&piece)
		if !ok {
			return effect.ErrMalformed
		}
		r.messages = append(r.messages, m)
	case stream.WindowPiece:
		r.idempotence(stream.WindowOf(&piece))
	}
	return nil
}

// idempotence writes the window of the stream and then its messages, because XCFGSET forgets all messages.
func (r *rebuild) idempotence(window stream.Window) {
	r.writer.flushClaims()
	r.writer.window(r.key, window)
	for _, m := range r.messages {
		r.writer.remember(r.key, []byte(m.Producer), []byte(m.IID), m.ID)
	}
}

func (r *rebuild) block(b []byte) (err error) {
	var parts [][]byte
	var room []byte
	stream.EachEntry(b, func(e *stream.Entry) {
		// XADD would reject the lower IDs of the placeholders after this entry.
		if err == nil {
			err = r.addPlaceholders(e.ID)
		}
		if err == nil {
			parts, room = e.Append(parts[:0], room[:0])
			r.length++
			r.added++
			err = r.writer.add(r.key, e.ID, parts)
		}
	})
	return err
}

// addPlaceholders writes a temporary stream entry for each ID below nextID that was deleted but is still pending in
// a consumer group, so that XCLAIM can make it pending again. nextID itself belongs to a real entry and needs no
// placeholder.
func (r *rebuild) addPlaceholders(nextID stream.ID) error {
	for len(r.deleted) > 0 && !nextID.Before(r.deleted[0]) {
		id := r.deleted[0]
		r.deleted = r.deleted[1:]
		if id == nextID {
			break
		}
		if err := r.addPlaceholder(id); err != nil {
			return err
		}
	}
	return nil
}

func (r *rebuild) addPlaceholder(id stream.ID) error {
	r.added++
	if r.length > 0 {
		r.between = append(r.between, int64(id.Ms), int64(id.Seq))
	}
	return r.writer.add(r.key, id, [][]byte{nil, nil})
}

// endEntries finishes writing a stream's entries. It adds temporary placeholder entries for the deleted but pending
// IDs after the last real entry. An empty stream also gets a placeholder, because XADD is needed to create the key.
func (r *rebuild) endEntries() error {
	for _, id := range r.deleted {
		if err := r.addPlaceholder(id); err != nil {
			return err
		}
	}
	if r.added == 0 {
		return r.addPlaceholder(stream.ID{Seq: 1})
	}
	return nil
}

// end finishes recreating a stream on the replica: it deletes the temporary placeholder entries and sets the
// stream's metadata. It sets each group's entries-read counter last, because that counter must not exceed the
// stream's entries-added counter.
func (r *rebuild) end() error {
	w := r.writer

	// XCLAIM needs the placeholders, so the last claims are written before they are deleted.
	w.flushClaims()
	if len(r.between) > 0 {
		_ = w.byID(&effect.Effect{Key: r.key, Ints: r.between}, "XDEL")
	}

	// XTRIM removes the oldest entries. Before XDEL, it would remove real ones in place of the later placeholders.
	if r.added > r.length {
		w.command(3, "XTRIM")
		w.arg(r.key)
		w.text("MAXLEN")
		w.number(int64(r.length))
	}

	// Adding and deleting the placeholders has changed the counters, so they are set afterwards.
	if err := w.state(r.key, r.state); err != nil {
		return err
	}
	for _, g := range r.groups {
		w.setGroup(r.key, g.Rest, g.ID, int64(g.Numbers[0]-1))
	}
	return nil
}
