package engine

import (
	"strconv"
	"unsafe"

	"github.com/residedb/reside/internal/ds/stream"
	"github.com/residedb/reside/internal/effect"
)

// Stream returns the value of an entry of kind Stream.
func (e *Entry) Stream() *stream.Stream { return e.Collection().(*stream.Stream) }

// streamKind implements streams. An element has one part, a serialized piece (see package stream). Unlike other
// collections, a stream can exist without entries.
type streamKind struct {
	cloning[stream.Stream, *stream.Stream]
}

func (streamKind) name() string            { return "stream" }
func (streamKind) order() Order            { return InOrder }
func (streamKind) operations() []operation { return streamOperations[:] }

// form returns the encoding hint that a snapshot stores with a stream, which an RDB writer needs before the
// entries; see stream.Stream.Form.
func (streamKind) form(coll Collection) int64 { return coll.(*stream.Stream).Form() }

func (streamKind) build([][]byte, int64, *Limits) (Collection, error) { return new(stream.Stream), nil }

func (streamKind) add(coll Collection, parts [][]byte, _ *Limits) (n int, ok bool) {
	for _, p := range parts {
		if coll.(*stream.Stream).AddPiece(p) != nil {
			return 0, false
		}
	}
	return len(parts), true
}

func (streamKind) each(coll Collection, emit func(parts ...[]byte)) {
	coll.(*stream.Stream).Pieces(func(piece []byte) { emit(append([]byte(nil), piece...)) })
}

// expand unpacks parts[0], one record of a serialized stream. If the record is a block of entries, expand calls
// emit with the ID and fields of each entry. It emits any other record unchanged, apart from the statistics of
// idempotent messages, which replicas do not share.
func (streamKind) expand(parts [][]byte, emit func(parts ...[]byte)) {
	if p := new(stream.Piece); parts[0][0] == stream.WindowPiece && p.Read(parts[0]) == nil {
		p.Numbers = p.Numbers[:2]
		parts = [][]byte{p.Append(nil)}
	}

	hasEntries := stream.EachEntry(parts[0], func(e *stream.Entry) {
		fields, _ := e.Append([][]byte{e.ID.AppendBinary(nil)}, nil)
		emit(fields...)
	})
	if !hasEntries {
		emit(parts...)
	}
}

func (streamKind) visit(coll Collection, _ bool) reader {
	return streamReader{coll.(*stream.Stream).Visit()}
}

// streamReader reads a clone of a stream for a snapshot.
type streamReader struct{ *stream.Visit }

func (r streamReader) each(emit func(parts [][]byte)) {
	parts := make([][]byte, 1)
	r.Each(func(piece []byte) {
		parts[0] = piece
		emit(parts)
	})
}

func (r streamReader) Whole() bool { return true }
func (r streamReader) Copied() int { return 0 }
func (r streamReader) Close()      {}

// editStream prepares the stream at k for a change, and returns its stripe and entry; see Tx.edit. If create is
// set, it creates a missing stream.
func (tx *Tx) editStream(k Key, create bool) (*stripe, *Entry, error) {
	s, e, err := tx.edit(k, Stream)
	if err == nil && e == nil && create {
		e = tx.create(s, k, Stream, stream.New())
	}
	return s, e, err
}

// StreamAdd appends an entry with the fields and values in pairs. id must be greater than the stream's last ID.
// (XADD)
func (tx *Tx) StreamAdd(k Key, id stream.ID, pairs ...[]byte) error {
	s, e, err := tx.editStream(k, true)
	if err != nil {
		return err
	}
	x := e.Stream()
	if tx.needsUndo(k) {
		end := x.Mark()
		tx.logInverseFunc(e, int(unsafe.Sizeof(end)), func() { x.TruncateTo(end) })
	}
	x.Add(id, pairs, tx.Limits().Stream)
	tx.recordChange(s, k, e, effect.StreamAdd, []int64{int64(id.Ms), int64(id.Seq)}, pairs...)
	return nil
}

// StreamDelete deletes the entries with the given IDs and returns the number that existed. (XDEL)
func (tx *Tx) StreamDelete(k Key, ids ...stream.ID) (deleted int, err error) {
	s, e, err := tx.editStream(k, false)
	if err != nil || e == nil {
		return 0, err
	}
	u := tx.streamUndo(k, e)
	for _, id := range ids {
		if e.Stream().Delete(id, u) {
			deleted++
		}
	}
	if deleted > 0 {
		tx.undoEntries(e, u)
		tx.recordChange(s, k, e, effect.StreamDelete, encodeIDs(ids...))
	}
	return deleted, nil
}

// StreamTrim deletes all entries with IDs up to and including last. (XTRIM)
func (tx *Tx) StreamTrim(k Key, last stream.ID) error {
	s, e, err := tx.editStream(k, false)
	if err != nil || e == nil {
		return err
	}
	u := tx.streamUndo(k, e)
	e.Stream().Trim(last, u)
	tx.undoEntries(e, u)

	var digits [20]byte
	remaining := strconv.AppendInt(digits[:0], int64(e.Stream().Entries()), 10)
	tx.recordChange(s, k, e, effect.StreamTrim, encodeIDs(last), remaining)
	return nil
}

// StreamState sets the stream's last ID, maximum deleted ID, and count of added entries. (XSETID)
func (tx *Tx) StreamState(k Key, to stream.State) error {
	s, e, err := tx.editStream(k, false)
	if err != nil || e == nil {
		return err
	}
	u := tx.streamUndo(k, e)
	e.Stream().SetState(to, u)
	tx.undoEntries(e, u)
	tx.recordMetaChange(s, k, e, effect.StreamState, append(encodeIDs(to.Last, to.MaxDeleted), int64(to.Added)))
	return nil
}

// encodeIDs encodes stream IDs as the integers of an effect, two per ID.
func encodeIDs(ids ...stream.ID) []int64 {
	ints := make([]int64, 0, 2*len(ids)+1)
	for _, id := range ids {
		ints = append(ints, int64(id.Ms), int64(id.Seq))
	}
	return ints
}

// decodeIDs decodes stream IDs from the integers of an effect, two per ID.
func decodeIDs(ints []int64) []stream.ID {
	ids := make([]stream.ID, len(ints)/2)
	for i := range ids {
		ids[i] = stream.ID{Ms: uint64(ints[2*i]), Seq: uint64(ints[2*i+1])}
	}
	return ids
}

var streamOperations = [...]operation{
	effect.StreamAdd & 15:    {2, 2, applyStreamAdd},
	effect.StreamDelete & 15: {anyInts, 0, applyStreamDelete},
	effect.StreamTrim & 15:   {2, 0, applyStreamTrim},
	effect.StreamState & 15:  {5, 0, applyStreamState},

	effect.StreamGroup & 15:        {3, 1, applyStreamGroup},
	effect.StreamGroupDrop & 15:    {0, 1, applyStreamGroupDrop},
	effect.StreamConsumer & 15:     {2, 2, applyStreamConsumer},
	effect.StreamConsumerDrop & 15: {0, 2, applyStreamConsumerDrop},
	effect.StreamDeliver & 15:      {anyInts, 2, applyStreamDeliver},
	effect.StreamAcknowledge & 15:  {anyInts, 1, applyStreamAcknowledge},
	effect.StreamGive & 15:         {anyInts, 2, applyStreamGive},
	effect.StreamRelease & 15:      {anyInts, 1, applyStreamRelease},

	effect.StreamWindow & 15:   {2, 0, applyStreamWindow},
	effect.StreamRemember & 15: {3, 2, applyStreamRemember},
}

// peekStream returns the stream at k for applying an effect, or ErrMalformed if k holds no stream.
func (tx *Tx) peekStream(k Key) (*stream.Stream, error) {
	e, err := tx.LookupNoEffects(k)
	if err != nil {
		return nil, err
	}
	if e == nil || e.Kind() != Stream {
		return nil, ErrMalformed
	}
	return e.Stream(), nil
}

func applyStreamAdd(tx *Tx, k Key, ef *effect.Effect) error {
	id := decodeIDs(ef.Ints)[0]
	last := stream.ID{}
	e, err := tx.LookupNoEffects(k)
	if err != nil {
		return err
	}
	if e != nil && e.Kind() == Stream {
		last = e.Stream().State().Last
	}
	if len(ef.Blobs)%2 != 0 || !last.Before(id) {
		return ErrMalformed
	}
	return tx.StreamAdd(k, id, ef.Blobs...)
}

func applyStreamDelete(tx *Tx, k Key, ef *effect.Effect) error {
	if len(ef.Ints)%2 != 0 {
		return ErrMalformed
	}
	_, err := tx.StreamDelete(k, decodeIDs(ef.Ints)...)
	return err
}

func applyStreamTrim(tx *Tx, k Key, ef *effect.Effect) error {
	return tx.StreamTrim(k, decodeIDs(ef.Ints)[0])
}

func applyStreamState(tx *Tx, k Key, ef *effect.Effect) error {
	x, err := tx.peekStream(k)
	if err != nil {
		return err
	}
	ids := decodeIDs(ef.Ints)
	if !x.CanSetLastID(ids[0]) {
		return ErrMalformed
	}
	return tx.StreamState(k, stream.State{Last: ids[0], MaxDeleted: ids[1], Added: uint64(ef.Ints[4])})
}
