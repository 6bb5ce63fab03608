package types

import (
	"cmp"
	"slices"
)

// A pairDecoder is like a listDecoder for the fields and values of a hash.
type pairDecoder[F, V any] struct {
	fields listDecoder[F]
	values listDecoder[V]
}

// take decodes parts, which are alternating hash fields and values, or copies them for r.finish to decode after the
// key's lock is released.
func (r *pairDecoder[F, V]) take(h *Hash[F, V], parts [][]byte) error {
	r.fields.vs, r.values.vs = make([]F, 0, len(parts)/2), make([]V, 0, len(parts)/2)
	for i := 0; i < len(parts); i += 2 {
		r.fields.add(h.f(), parts[i])
		r.values.add(h.v(), parts[i+1])
	}
	return nil
}

// finish decodes the remaining hash fields and values, and returns the pairs in which both could be decoded, along
// with the first decoding error. If err, the command's error, is not nil, finish returns only that. It must be
// called after the key's lock has been released.
func (r *pairDecoder[F, V]) finish(h *Hash[F, V], err error) ([]Pair[F, V], error) {
	if err != nil {
		return nil, err
	}
	r.fields.finish(h.f())
	r.values.finish(h.v())
	pairs := make([]Pair[F, V], len(r.fields.vs))
	for i, f := range r.fields.vs {
		pairs[i] = Pair[F, V]{f, r.values.vs[i]}
	}
	gaps := slices.Concat(r.fields.indexes, r.values.indexes)
	slices.Sort(gaps)
	return withoutGaps(pairs, slices.Compact(gaps)), cmp.Or(r.fields.err, r.values.err)
}
