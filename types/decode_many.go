package types

// gaps are the places of values that are missing or cannot be read. They keep none of the
// others back: the call may have removed those.
type gaps struct {
	indexes []int // in their order
	err     error // of the first that cannot be read
	first   int   // its place
}

func (g *gaps) record(at int, err error) {
	g.indexes = append(g.indexes, at)
	if g.err == nil {
		g.err, g.first = err, at
	}
}

// withoutGaps is what a list has beside its gaps.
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

// untilFirstGap is what a list has before its first gap.
func untilFirstGap[E any](list []E, gaps []int) []E {
	if len(gaps) == 0 {
		return list
	}
	return list[:gaps[0]]
}

// read decodes the value for a place, and notes a gap if it is missing or cannot be read.
func (c *codec[T]) read(b []byte, at int, g *gaps) (v T) {
	var err error
	if b != nil {
		if v, err = c.decode(b); err == nil {
			return v
		}
	}
	g.record(at, err)
	return v
}

// decodeAll decodes copies up to the first that cannot be read; the lock is free again.
func (c *codec[T]) decodeAll(parts [][]byte) (vs []T, err error) {
	vs = make([]T, len(parts))
	for i, b := range parts {
		if vs[i], err = c.decode(b); err != nil {
			return vs[:i], err
		}
	}
	return vs, nil
}

// listDecoder is received for several values.
type listDecoder[T any] struct {
	vs     []T
	copies [][]byte
	buf    copyBuffer
	gaps
}

// take adds values; nil is a missing one. What cannot be read is no error of the call.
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

// finish decodes what a user's codec has to; the lock is free again.
func (r *listDecoder[T]) finish(c *codec[T]) {
	for i, b := range r.copies {
		r.vs[i] = c.read(b, i, &r.gaps)
	}
	r.copies = nil
	r.buf.free()
}

// values are those that can be read, with the error of the first that cannot.
func (r *listDecoder[T]) values(c *codec[T], err error) ([]T, error) {
	if failed(err) {
		return nil, err
	}
	r.finish(c)
	return withoutGaps(r.vs, r.indexes), joinErrors(err, r.err)
}

// maybes are all values and whether they are there and can be read, with the error of the
// first that cannot.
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
