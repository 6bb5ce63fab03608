package propagate

import "github.com/residedb/reside/internal/effect"

// collectionEncoders holds, for each collection type, the number of blobs per element and the function that creates
// a key from its elements.
var collectionEncoders = [...]struct {
	parts  int
	encode func(w *Writer, ef *effect.Effect) error
}{
	effect.List:   {1, (*Writer).encodeList},
	effect.Set:    {1, (*Writer).setAdd},
	effect.ZSet:   {2, (*Writer).encodeZSet},
	effect.Hash:   {3, (*Writer).encodeHash},
	effect.Stream: {1, (*Writer).encodeStream},
	effect.JSON:   {1, (*Writer).encodeJSON},
	effect.Bloom:  {1, (*Writer).encodeBloom},
}

// replace encodes an effect that replaces a whole collection. It uses plain commands instead of RESTORE, because
// they have no size limit and work in every Redis version.
func (w *Writer) replace(ef *effect.Effect) error {
	kind := ef.Ints[0]
	at := ef.Ints[1]
	if kind < 0 || kind >= int64(len(collectionEncoders)) {
		return malformed(ef)
	}
	collection := &collectionEncoders[kind]
	if collection.encode == nil || len(ef.Blobs)%collection.parts != 0 {
		return malformed(ef)
	}

	// The commands add to an existing key, so the old value is deleted first. MULTI hides the missing or incomplete
	// key from the replica's clients.
	w.beginMulti()
	w.keyCommand("UNLINK", ef.Key)
	if err := collection.encode(w, ef); err != nil {
		return err
	}

	// PEXPIREAT ignores a missing key, so it comes last.
	if at != 0 {
		w.expireAt(ef.Key, at)
	}
	return nil
}
