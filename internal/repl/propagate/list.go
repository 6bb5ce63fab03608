package propagate

import "github.com/residedb/reside/internal/effect"

func (w *Writer) listPush(ef *effect.Effect) error {
	w.each(endOf(ef, "LPUSH", "RPUSH"), ef.Key, ef.Blobs, 1)
	return nil
}

// endOf returns the string front if the effect applies to the head of the list, and the string back otherwise.
func endOf(ef *effect.Effect, front, back string) string {
	if ef.Ints[0] == 0 {
		return front
	}
	return back
}

func (w *Writer) listPop(ef *effect.Effect) error {
	// LPOP and RPOP take a count only since Redis 6.2, so LTRIM removes several elements.
	switch n := ef.Ints[1]; {
	case n == 1:
		w.keyCommand(endOf(ef, "LPOP", "RPOP"), ef.Key)
	case ef.Ints[0] == 0:
		w.trim(ef.Key, n, -1)
	default:
		w.trim(ef.Key, 0, -n-1)
	}
	return nil
}

func (w *Writer) trim(key []byte, first, last int64) {
	w.command(3, "LTRIM")
	w.arg(key)
	w.number(first)
	w.number(last)
}

func (w *Writer) listTrim(ef *effect.Effect) error {
	// LTRIM counts a negative index from the end, so it could take an empty range for the whole list.
	if ef.Ints[0] > ef.Ints[1] {
		return w.delete(ef)
	}
	w.trim(ef.Key, ef.Ints[0], ef.Ints[1])
	return nil
}

func (w *Writer) listSet(ef *effect.Effect) error {
	w.command(3, "LSET")
	w.indexArgs(ef)
	return nil
}

// indexArgs writes the key, the integer operand and the element of the list effect ef as arguments of the current
// command.
func (w *Writer) indexArgs(ef *effect.Effect) {
	w.arg(ef.Key)
	w.number(ef.Ints[0])
	w.arg(ef.Blobs[0])
}

func (w *Writer) listRemove(ef *effect.Effect) error {
	w.command(3, "LREM")
	w.indexArgs(ef)
	return nil
}

func (w *Writer) listInsert(ef *effect.Effect) error {
	if len(ef.Blobs) < 3 {
		return missingHint(ef)
	}
	w.keyCommand("LINSERT", ef.Key, ef.Blobs[1], ef.Blobs[2], ef.Blobs[0])
	return nil
}
