package propagate

import "github.com/residedb/reside/internal/effect"

// collectionEncoders make a collection of its elements, where there is none.
var collectionEncoders = [...]struct {
	parts int
	say   func(w *Writer, ef *effect.Effect) error
}{
	effect.List:   {1, elements("RPUSH")},
	effect.Set:    {1, elements("SADD")},
	effect.ZSet:   {2, (*Writer).encodeZSet},
	effect.Hash:   {3, (*Writer).encodeHash},
	effect.Stream: {1, (*Writer).encodeStream},
}

// replace uses plain commands, not RESTORE: they have no bound, and each Redis knows them.
func (w *Writer) replace(ef *effect.Effect) error {
	kind, at := ef.Ints[0], ef.Ints[1]
	if kind < 0 || kind >= int64(len(collectionEncoders)) || collectionEncoders[kind].say == nil || len(ef.Blobs)%collectionEncoders[kind].parts != 0 {
		return malformed(ef)
	}
	w.beginMulti()
	w.keyCommand("UNLINK", ef.Key)
	if err := collectionEncoders[kind].say(w, ef); err != nil {
		return err
	}
	if at != 0 {
		w.expireAt(ef.Key, at)
	}
	return nil
}
