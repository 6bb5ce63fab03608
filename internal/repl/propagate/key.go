package propagate

import (
	"crypto/rand"

	"github.com/residedb/reside/internal/effect"
)

func (w *Writer) delete(ef *effect.Effect) error {
	w.keyCommand("UNLINK", ef.Key)
	return nil
}

func (w *Writer) deadline(ef *effect.Effect) error {
	if at := ef.Ints[0]; at != 0 {
		w.expireAt(ef.Key, at)
	} else {
		w.keyCommand("PERSIST", ef.Key)
	}
	return nil
}

func (w *Writer) expireAt(key []byte, at int64) {
	w.command(2, "PEXPIREAT")
	w.arg(key)
	w.number(at)
}

// rename encodes a rename, possibly across databases. It overwrites the destination key, which MOVE alone would
// not.
func (w *Writer) rename(ef *effect.Effect) error {
	to := int(ef.Ints[0])
	name := ef.Blobs[0]
	switch {
	case to == ef.DB:
		w.keyCommand("RENAME", ef.Key, name)
	case string(name) == string(ef.Key):
		// MOVE does nothing if the destination exists, so that key is deleted first.
		w.beginMulti()
		w.selectDB(to)
		w.keyCommand("UNLINK", name)
		w.selectDB(ef.DB)
		w.move(name, to)
	default: // either name may already exist in the other database
		temporary := []byte("reside:rename:" + rand.Text())
		w.beginMulti()
		w.keyCommand("RENAME", ef.Key, temporary)
		w.move(temporary, to)
		w.selectDB(to)
		w.keyCommand("RENAME", temporary, name)
	}
	return nil
}

func (w *Writer) move(key []byte, to int) {
	w.command(2, "MOVE")
	w.arg(key)
	w.number(int64(to))
}

func (w *Writer) flushDB(*effect.Effect) error {
	w.command(0, "FLUSHDB", "ASYNC")
	return nil
}

func (w *Writer) swapDB(ef *effect.Effect) error {
	w.command(2, "SWAPDB")
	w.number(int64(ef.DB))
	w.number(ef.Ints[0])
	return nil
}

func (w *Writer) library(ef *effect.Effect) error {
	if w.omits(Redis70) {
		return nil
	}
	if err := w.require("FUNCTION", Redis70); err != nil {
		return err
	}
	if len(ef.Blobs) == 0 {
		w.command(1, "FUNCTION", "DELETE")
		w.arg(ef.Key)
	} else {
		w.command(1, "FUNCTION", "LOAD", "REPLACE")
		w.arg(ef.Blobs[0])
	}
	return nil
}
