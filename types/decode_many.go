package types

// gaps records which values of a result are missing or undecodable. The other values are still returned, because
// the call may have removed them from the store.
type gaps struct {
	indexes []int // in ascending order
	err     error // the error of the first undecodable value
	first   int   // the index of that value
}

func (g *gaps) record(at int, err error) {
	g.indexes = append(g.indexes, at)
	if g.err == nil {
		g.err, g.first = err, at
	}
}

// withoutGaps returns the elements of list whose indexes are not in gaps, which must be sorted.
func withoutGaps[E any](list []E, gaps []int) []E {
	if len(gaps) == 0 {
		return list
	}
	rest, from := make([]E, 0, len(list)-len(gaps)), 0
	for _, at := range gaps {
		rest = append(rest, list[from:at]...)
		from = at + 1
	}
	return append(rest, list[from:]...)
}

// untilFirstGap returns list truncated at its first missing or undecodable element. gaps holds the sorted indexes
// of such elements.
func untilFirstGap[E any](list []E, gaps []int) []E {
	if len(gaps) == 0 {
		return list
	}
	return list[:gaps[0]]
}

// read decodes b, the element at the given index in a list of results. If b is nil (a missing value) or cannot be
// decoded, read records the index and any decoding error in g, and the caller must not use v.
func (c *codec[T]) read(b []byte, index int, g *gaps) (v T) {
	var err error
	if b != nil {
		if v, err = c.decode(b); err == nil {
			return v
		}
	}
	g.record(index, err)
	return v
}

// decodeAll decodes parts in order and stops at the first error. No lock may be held.
func (c *codec[T]) decodeAll(parts [][]byte) (vs []T, err error) {
	vs = make([]T, len(parts))
	for i, b := range parts {
		if vs[i], err = c.decode(b); err != nil {
			return vs[:i], err
		}
	}
	return vs, nil
}

// A listDecoder is like a decoder for several values.
type listDecoder[T any] struct {
	vs     []T
	copies [][]byte
	buf    copyBuffer
	gaps
}

// take decodes the values in parts, or copies them for r.finish to decode after the key's lock is released. A nil
// part is a missing value. take always returns nil; a decoding error is recorded in r instead.
func (r *listDecoder[T]) take(c *codec[T], parts [][]byte) error {
	r.vs = make([]T, 0, len(parts))
	if !c.decodesUnderLock() {
		r.copies = make([][]byte, 0, len(parts))
	}
	for _, b := range parts {
		r.add(c, b)
	}
	return nil
}

func (r *listDecoder[T]) add(c *codec[T], b []byte) {
	var v T
	if c.decodesUnderLock() {
		v = c.read(b, len(r.vs), &r.gaps)
	} else {
		r.copies = append(r.copies, r.buf.copy(c.format, b))
	}
	r.vs = append(r.vs, v)
}

// finish decodes the values that were only copied while the key was locked. It must be called after the lock has
// been released.
func (r *listDecoder[T]) finish(c *codec[T]) {
	for i, b := range r.copies {
		r.vs[i] = c.read(b, i, &r.gaps)
	}
	r.copies = nil
	r.buf.free()
}

// values finishes decoding and returns the values that could be decoded. Its error joins err, the command's error,
// with the first decoding error.
func (r *listDecoder[T]) values(c *codec[T], err error) ([]T, error) {
	if failed(err) {
		return nil, err
	}
	r.finish(c)
	return withoutGaps(r.vs, r.indexes), joinErrors(err, r.err)
}

// maybes finishes decoding and returns one Maybe per value, with OK false if the value is missing or undecodable.
// Its error joins err, the command's error, with the first decoding error.
func (r *listDecoder[T]) maybes(c *codec[T], err error) ([]Maybe[T], error) {
	if failed(err) {
		return nil, err
	}
	r.finish(c)
	list := make([]Maybe[T], len(r.vs))
	for i, v := range r.vs {
		list[i] = Maybe[T]{v, true}
	}
	for _, i := range r.indexes {
		list[i].OK = false
	}
	return list, joinErrors(err, r.err)
}
