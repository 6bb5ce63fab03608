package phrase

import "github.com/residedb/reside/internal/effect"

func (w *Writer) stringPut(ef *effect.Effect) error {
	at := ef.Ints[0]
	switch {
	case at == 0: // as about would write it: most records are this
		w.buf = append(w.buf, "*3\r\n$3\r\nSET\r\n"...)
		w.buf = appendWord(appendWord(w.buf, ef.Key), ef.Blobs[0])
	case w.Version >= Redis62:
		w.command(4, "SET")
		w.words(ef.Key, ef.Blobs[0])
		w.text("PXAT")
		w.number(at)
	default:
		w.several()
		w.about("SET", ef.Key, ef.Blobs[0])
		w.expireAt(ef.Key, at)
	}
	return nil
}

// stringWrite makes a string, and fills it with zeros up to the offset, if there is nothing to
// write, too. SETRANGE does neither then.
func (w *Writer) stringWrite(ef *effect.Effect) error {
	at, b := ef.Ints[0], ef.Blobs[0]
	switch {
	case len(b) > 0:
		w.command(3, "SETRANGE")
		w.word(ef.Key)
		w.number(at)
		w.word(b)
	case at == 0:
		w.about("APPEND", ef.Key, nil)
	default: // the last byte grows by 0
		w.command(5, "BITFIELD")
		w.word(ef.Key)
		w.text("INCRBY")
		w.text("u8")
		w.number(8 * (at - 1))
		w.number(0)
	}
	return nil
}
