package propagate

import (
	"slices"

	"github.com/residedb/reside/internal/ds/stream"
	"github.com/residedb/reside/internal/effect"
)

// idOf returns the stream ID stored in the first two integers of ints.
func idOf(ints []int64) stream.ID { return stream.ID{Ms: uint64(ints[0]), Seq: uint64(ints[1])} }

func (w *Writer) id(id stream.ID) {
	var text [41]byte
	w.arg(id.Append(text[:0]))
}

func (w *Writer) streamAdd(ef *effect.Effect) error {
	if len(ef.Blobs)%2 != 0 {
		return malformed(ef)
	}
	return w.add(ef.Key, idOf(ef.Ints), ef.Blobs)
}

// add writes one XADD for a stream entry. Unlike other commands, it cannot be split, however large the entry is.
func (w *Writer) add(key []byte, id stream.ID, pairs [][]byte) error {
	if len(pairs) > 1<<20-3 {
		if err := w.require("XADD with more than a million arguments", Redis70); err != nil {
			return err
		}
	}
	w.command(2+len(pairs), "XADD")
	w.arg(key)
	w.id(id)
	w.args(pairs...)
	return nil
}

func (w *Writer) streamDelete(ef *effect.Effect) error { return w.byID(ef, "XDEL") }

// byID writes a command such as XDEL or XACK: name, then ef.Key and ef.Blobs, then the stream IDs that ef.Ints
// holds as pairs of integers.
func (w *Writer) byID(ef *effect.Effect, name string) error {
	if len(ef.Ints)%2 != 0 {
		return malformed(ef)
	}
	if len(ef.Ints) > 2*maxArgs {
		w.beginMulti()
	}
	for ids := range slices.Chunk(ef.Ints, 2*maxArgs) {
		w.command(1+len(ef.Blobs)+len(ids)/2, name)
		w.arg(ef.Key)
		w.args(ef.Blobs...)
		for i := 0; i < len(ids); i += 2 {
			w.id(idOf(ids[i:]))
		}
	}
	return nil
}

func (w *Writer) streamTrim(ef *effect.Effect) error {
	// MINID retains the given ID, so it needs the one after the last removed entry. The largest ID has none.
	last := idOf(ef.Ints)
	next, ok := last.Next()
	switch {
	case !ok:
		w.keyCommand("XTRIM", ef.Key, []byte("MAXLEN"), []byte("0"))
	case w.Version >= Redis62:
		w.command(3, "XTRIM")
		w.arg(ef.Key)
		w.text("MINID")
		w.id(next)
	case len(ef.Blobs) == 0:
		return missingHint(ef)
	default:
		w.keyCommand("XTRIM", ef.Key, []byte("MAXLEN"), ef.Blobs[0])
	}
	return nil
}

func (w *Writer) streamState(ef *effect.Effect) error {
	return w.state(ef.Key, stream.State{Last: idOf(ef.Ints), MaxDeleted: idOf(ef.Ints[2:]), Added: uint64(ef.Ints[4])})
}

// state writes the XSETID commands that set a stream's last ID and counters to target. Before Redis 7.0, XSETID cannot
// set the counters, so for those versions the full command is hidden in a PING that only a Reside replica executes.
//
// If the highest deleted ID is greater than the last ID, no single XSETID can set both, and state writes two.
// Versions after Redis 7.0 reject that sequence, so state returns an error if the target is such a version.
func (w *Writer) state(key []byte, target stream.State) error {
	behind := target.Last.Before(target.MaxDeleted)
	last := target.Last
	if behind && w.Version > Redis70 {
		return w.versionError("XSETID before a deleted entry", "7.0 or older")
	}
	if behind {
		w.beginMulti()
		last = target.MaxDeleted
	}

	withCounters := func() {
		w.command(6, "XSETID")
		w.arg(key)
		w.id(last)
		w.text("ENTRIESADDED")
		w.number(int64(target.Added))
		w.text("MAXDELETEDID")
		w.id(target.MaxDeleted)
	}
	if w.Version >= Redis70 {
		withCounters()
	} else {
		w.wrap(withCounters)
	}

	// The plain XSETID comes last, because the command above may have set a higher last ID.
	if behind || w.Version < Redis70 {
		w.command(2, "XSETID")
		w.arg(key)
		w.id(target.Last)
	}
	return nil
}

func (w *Writer) streamWindow(ef *effect.Effect) error {
	w.window(ef.Key, stream.Window{Duration: ef.Ints[0], Size: ef.Ints[1]})
	return nil
}

// window writes the XCFGSET that sets the window of a stream's idempotent IDs.
func (w *Writer) window(key []byte, to stream.Window) {
	w.wrapBefore88(func() {
		w.command(5, "XCFGSET")
		w.arg(key)
		w.text("IDMP-DURATION")
		w.number(to.Duration)
		w.text("IDMP-MAXSIZE")
		w.number(to.Size)
	})
}

func (w *Writer) streamRemember(ef *effect.Effect) error {
	w.remember(ef.Key, ef.Blobs[0], ef.Blobs[1], idOf(ef.Ints))
	return nil
}

// remember writes the XIDMPRECORD that records the idempotent ID of an existing entry.
func (w *Writer) remember(key, producer, iid []byte, id stream.ID) {
	w.wrapBefore88(func() {
		w.command(4, "XIDMPRECORD")
		w.args(key, producer, iid)
		w.id(id)
	})
}
