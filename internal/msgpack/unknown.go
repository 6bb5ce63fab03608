package msgpack

import "reflect"

// KeepUnknownFields returns encoded with the fields of old that decoding old into a t has skipped. Both must be valid
// encodings of a t. It changes nothing unless t is a struct, or a pointer to one, and both are maps.
func KeepUnknownFields(encoded, old []byte, t reflect.Type) (b []byte, err error) {
	k := statePool.Get().(*state)
	defer k.release(&err)
	c := k.coderFor(t)
	if p, ok := c.(*pointer); ok {
		c = p.elem
	}
	fields, ok := c.(*record)
	if !ok {
		return encoded, nil
	}

	r := &k.reader
	r.buf = old
	unknown, n, err := fields.unknownEntries(r)
	if err != nil || n == 0 {
		return encoded, err
	}
	r.reset()
	r.buf = encoded
	h, err := r.next()
	if err != nil || h.kind != dict {
		return encoded, err
	}

	var w writer
	w.dict(int(h.bits) + n)
	w.buf = append(w.buf, encoded[r.at:]...)
	return append(w.buf, unknown...), nil
}

// unknownEntries reads a value. If that is a map, it returns the n entries whose names are not fields of c.
func (c *record) unknownEntries(r *reader) (entries []byte, n int, _ error) {
	h, err := r.next()
	if err != nil || h.kind != dict {
		return nil, 0, err
	}
	for range h.bits {
		start := r.at
		name, err := r.octets(reflect.TypeFor[string]())
		if err == nil {
			err = r.skip()
		}
		if err != nil {
			return nil, 0, err
		}
		if c.known[string(name)] == nil {
			entries = append(entries, r.buf[start:r.at]...)
			n++
		}
	}
	return entries, n, nil
}
