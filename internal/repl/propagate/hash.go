package propagate

import (
	"encoding/binary"

	"github.com/residedb/reside/internal/effect"
)

func (w *Writer) hashPut(ef *effect.Effect) error {
	if len(ef.Blobs)%2 != 0 {
		return malformed(ef)
	}
	w.each("HSET", ef.Key, ef.Blobs, 2)
	return nil
}

func (w *Writer) hashDeadline(ef *effect.Effect) error {
	return w.expireFields(ef.Key, ef.Ints[0], ef.Blobs)
}

// expireFields writes the commands that set the expiration time of hash fields to at, in Unix milliseconds, or
// remove it if at is 0.
func (w *Writer) expireFields(key []byte, at int64, fields [][]byte) error {
	if w.omits(Redis74) {
		return nil
	}

	name := "HPEXPIREAT"
	words := 4
	if at == 0 {
		name = "HPERSIST"
		words = 3
	}
	if err := w.require(name, Redis74); err != nil {
		return err
	}

	w.inBatches(fields, 1, func(fields [][]byte) {
		w.command(words+len(fields), name)
		w.arg(key)
		if at != 0 {
			w.number(at)
		}
		w.text("FIELDS")
		w.number(int64(len(fields)))
		w.args(fields...)
	})
	return nil
}

// encodeHash writes the commands that create a hash. The effect's blobs are triples of field, value and expiration
// time.
func (w *Writer) encodeHash(ef *effect.Effect) error {
	w.inBatches(ef.Blobs, 3, func(parts [][]byte) {
		w.command(1+len(parts)/3*2, "HSET")
		w.arg(ef.Key)
		for i := 0; i < len(parts); i += 3 {
			w.args(parts[i], parts[i+1])
		}
	})

	// The TTLs follow all values, because HPEXPIREAT ignores a missing field and HSET removes a field's TTL.
	var fields [][]byte // consecutive fields with the same expiration time
	at := int64(0)
	for i := 0; i < len(ef.Blobs); i += 3 {
		due, ok := parseExpiration(ef.Blobs[i+2])
		if !ok {
			return malformed(ef)
		}
		if due != at && at != 0 {
			if err := w.expireFields(ef.Key, at, fields); err != nil {
				return err
			}
		}
		if due != at {
			at = due
			fields = fields[:0]
		}
		if due != 0 {
			fields = append(fields, ef.Blobs[i])
		}
	}

	if at == 0 {
		return nil
	}
	return w.expireFields(ef.Key, at, fields)
}

// parseExpiration decodes the expiration time of a hash field: 8 big-endian bytes, or an empty slice for no TTL.
func parseExpiration(b []byte) (at int64, ok bool) {
	switch len(b) {
	case 0:
		return 0, true
	case 8:
		return int64(binary.BigEndian.Uint64(b)), true
	}
	return 0, false
}
