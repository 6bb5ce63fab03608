package engine

import (
	"encoding/binary"
	"slices"

	"github.com/residedb/reside/internal/effect"
	"github.com/residedb/reside/internal/engine/event"
)

// Notes is a data type that exists only in tests: titles in insertion order, each with any number of lines. This
// file is everything that the engine needs to support it.
const Notes Kind = 14

func init() {
	kinds[Notes] = notesKind{}
	defaultEvents[NotesAdd][0] = event.RPush
}

// Note is an element of a Notes value.
type Note struct {
	Title []byte
	Lines [][]byte
}

// notes is the collection that stores a Notes value.
type notes struct {
	all   []Note
	bytes int64
}

func (n *notes) Len() int         { return len(n.all) }
func (n *notes) Bytes() int64     { return n.bytes }
func (n *notes) Encoding() string { return "notes" }
func (n *notes) Restore(string)   {}
func (n *notes) Clone() *notes    { return &notes{slices.Clone(n.all), n.bytes} }

func (n *notes) add(title []byte, lines [][]byte) {
	note := Note{Title: slices.Clone(title)}
	n.bytes += int64(len(title))
	for _, l := range lines {
		note.Lines = append(note.Lines, slices.Clone(l))
		n.bytes += int64(len(l))
	}
	n.all = append(n.all, note)
}

func (n *notes) dropLast() {
	last := n.all[len(n.all)-1]
	n.bytes -= int64(len(last.Title) + totalLen(last.Lines))
	n.all = n.all[:len(n.all)-1]
}

// notesKind describes Notes to the engine. An element's parts are its title, its number of lines, and the lines.
type notesKind struct {
	container[notes, *notes]
}

func (notesKind) name() string            { return "notes" }
func (notesKind) order() Order            { return InOrder }
func (notesKind) operations() []operation { return notesOperations[:] }

func (notesKind) build([][]byte, int64, *Limits) (Collection, error) { return new(notes), nil }

func (notesKind) add(coll Collection, parts [][]byte, _ *Limits) (n int, ok bool) {
	for ; len(parts) > 0; n++ {
		if len(parts) < 2 {
			return 0, false
		}
		lines, size := binary.Uvarint(parts[1])
		if size <= 0 || lines > uint64(len(parts)-2) {
			return 0, false
		}
		coll.(*notes).add(parts[0], parts[2:2+lines])
		parts = parts[2+lines:]
	}
	return n, true
}

func (notesKind) each(coll Collection, emit func(parts ...[]byte)) {
	for _, n := range coll.(*notes).all {
		emit(n.parts()...)
	}
}

func (n *Note) parts() [][]byte {
	return append([][]byte{n.Title, binary.AppendUvarint(nil, uint64(len(n.Lines)))}, n.Lines...)
}

func (notesKind) visit(coll Collection, _ bool) reader {
	return &notesReader{all: coll.(*notes).Clone().all}
}

// notesReader reads a copy of the notes for a snapshot.
type notesReader struct {
	all []Note
	n   int // size of the current batch
	at  int
}

func (r *notesReader) Read(n int) (more bool) {
	r.at, r.n = r.at+r.n, min(n, len(r.all)-r.at-r.n)
	return r.at+r.n < len(r.all)
}

func (r *notesReader) each(emit func(parts [][]byte)) {
	for _, n := range r.all[r.at : r.at+r.n] {
		emit(n.parts())
	}
}

func (r *notesReader) Len() int    { return len(r.all) }
func (r *notesReader) Whole() bool { return true }
func (r *notesReader) Close()      {}

// NotesAdd is the effect of AddNote.
const NotesAdd effect.Op = 14<<4 + 0

var notesOperations = [...]operation{
	NotesAdd & 15: {0, 1, func(tx *Tx, k Key, ef *effect.Effect) error {
		return tx.AddNote(k, ef.Blobs[0], ef.Blobs[1:]...)
	}},
}

// AddNote appends a note to the value at k, creating the key if necessary.
func (tx *Tx) AddNote(k Key, title []byte, lines ...[]byte) error {
	s, e, err := tx.edit(k, Notes)
	if err != nil {
		return err
	}
	if e == nil {
		e = tx.create(s, k, Notes, new(notes))
	}
	n := e.Collection().(*notes)
	if tx.keepUndo {
		tx.logInverseFunc(e, 0, n.dropLast)
	}
	n.add(title, lines)
	tx.recordChange(s, k, e, NotesAdd, nil, append([][]byte{title}, lines...)...)
	return nil
}

// Notes returns the notes stored in e.
func (e *Entry) Notes() []Note { return e.Collection().(*notes).all }
