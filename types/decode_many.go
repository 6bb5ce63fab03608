package types

// gaps are the places of values that are missing or cannot be read. They keep none of the
// others back: the call may have removed those.
type gaps struct {
	at    []int // in their order
	err   error // of the first that cannot be read
	first int   // its place
}

func (g *gaps) note(at int, err error) {
	g.at = append(g.at, at)
	if g.err == nil {
		g.err, g.first = err, at
	}
}

// beside is what a list has beside its gaps.
func beside[E any](list []E, gaps []int) []E {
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

// before is what a list has before its first gap.
func before[E any](list []E, gaps []int) []E {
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
	g.note(at, err)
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

// receivedList is received for several values.
type receivedList[T any] struct {
	vs     []T
	copies [][]byte
	room   room
	gaps
}

// take adds values; nil is a missing one. What cannot be read is no error of the call.
func (r *receivedList[T]) take(c *codec[T], parts [][]byte) error {
	r.vs = make([]T, 0, len(parts))
	if !c.direct() {
		r.copies = make([][]byte, 0, len(parts))
	}
	for _, b := range parts {
		r.add(c, b)
	}
	return nil
}

func (r *receivedList[T]) add(c *codec[T], b []byte) {
	var v T
	if c.direct() {
		v = c.read(b, len(r.vs), &r.gaps)
	} else {
		r.copies = append(r.copies, r.room.copy(c.format, b))
	}
	r.vs = append(r.vs, v)
}

// finish decodes what a user's codec has to; the lock is free again.
func (r *receivedList[T]) finish(c *codec[T]) {
	for i, b := range r.copies {
		r.vs[i] = c.read(b, i, &r.gaps)
	}
	r.copies = nil
	r.room.free()
}

// values are those that can be read, with the error of the first that cannot.
func (r *receivedList[T]) values(c *codec[T], err error) ([]T, error) {
	if failed(err) {
		return nil, err
	}
	r.finish(c)
	return beside(r.vs, r.at), both(err, r.err)
}

// maybes are all values and whether they are there and can be read, with the error of the
// first that cannot.
func (r *receivedList[T]) maybes(c *codec[T], err error) ([]Maybe[T], error) {
	if failed(err) {
		return nil, err
	}
	r.finish(c)
	list := make([]Maybe[T], len(r.vs))
	for i, v := range r.vs {
		list[i] = Maybe[T]{v, true}
	}
	for _, i := range r.at {
		list[i].OK = false
	}
	return list, both(err, r.err)
}
