package types

import "github.com/residedb/reside/internal/command"

// takeSpan decodes the list elements in s, or copies them for r.finish to decode after the key's lock is released.
// It processes one contiguous block of elements at a time.
func (r *listDecoder[T]) takeSpan(c *codec[T], s command.Span) {
	r.vs = make([]T, 0, s.Len())
	s.Runs(func(run command.Run) {
		switch {
		case c.format == formatString:
			r.vs = appendStrings(r.vs, run)
		case c.format == formatBytes || !c.decodesUnderLock():
			r.copyRun(c, run)
		default:
			r.decodeRun(c, run)
		}
	})
}

// appendStrings appends the elements of run to vs as strings that share one allocation. vs must have enough
// capacity.
func appendStrings[T any](vs []T, run command.Run) []T {
	n := len(vs)
	vs = vs[:n+run.Len()]
	run.Split(string(run.Data), as[[]string](vs[n:]))
	return vs
}

// copyRun copies run, a contiguous block of list elements, into one allocation, and adds the elements to r. If T is
// a byte slice, the copied bytes need no decoding and become r's values directly. Otherwise r.finish decodes them
// later.
func (r *listDecoder[T]) copyRun(c *codec[T], run command.Run) {
	all := append([]byte{}, run.Data...)
	for i := range run.Len() {
		n := run.Length(i)
		var v T
		if c.format == formatBytes {
			v = as[T](all[:n:n])
		} else {
			r.copies = append(r.copies, all[:n:n])
		}
		r.vs = append(r.vs, v)
		all = all[n:]
	}
}

// decodeRun decodes the elements of run and appends them to the results.
func (r *listDecoder[T]) decodeRun(c *codec[T], run command.Run) {
	rest := run.Data
	for i := range run.Len() {
		n := run.Length(i)
		v, err := c.decode(rest[:n])
		if err != nil {
			r.record(len(r.vs), err)
		}
		r.vs, rest = append(r.vs, v), rest[n:]
	}
}
