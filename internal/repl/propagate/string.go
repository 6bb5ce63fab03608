package propagate

import "github.com/residedb/reside/internal/effect"

func (w *Writer) stringPut(ef *effect.Effect) error {
	at := ef.Ints[0]
	switch {
	case at == 0:
		w.buf = appendBulk(append(w.buf, "*3\r\n$3\r\nSET\r\n"...), ef.Key)
		w.arg(ef.Blobs[0])
	case w.Version >= Redis62:
		w.command(4, "SET")
		w.args(ef.Key, ef.Blobs[0])
		w.text("PXAT")
		w.number(at)
	default:
		// PX would count from the time at which the replica applies the command. SET removes a TTL, so it comes first.
		w.beginMulti()
		w.keyCommand("SET", ef.Key, ef.Blobs[0])
		w.expireAt(ef.Key, at)
	}
	return nil
}

// stringWrite encodes a write at an offset in a string, normally as SETRANGE. A write of zero bytes must still
// create the string and pad it with zeros up to the offset, which SETRANGE would not do. Such a write is therefore
// encoded as APPEND if the offset is 0, and as BITFIELD otherwise.
func (w *Writer) stringWrite(ef *effect.Effect) error {
	at := ef.Ints[0]
	b := ef.Blobs[0]
	switch {
	case len(b) > 0:
		w.command(3, "SETRANGE")
		w.arg(ef.Key)
		w.number(at)
		w.arg(b)
	case at == 0:
		w.keyCommand("APPEND", ef.Key, nil)
	default: // increment the last byte by 0
		w.command(5, "BITFIELD")
		w.arg(ef.Key)
		w.text("INCRBY")
		w.text("u8")
		w.number(8 * (at - 1))
		w.number(0)
	}
	return nil
}
