package types

import (
	"cmp"
	"reflect"
	"slices"
	"unsafe"
)

// A pairDecoder decodes the alternating fields and values of a hash; see batchDecoder.
type pairDecoder[F, V any] struct {
	fields, values batchDecoder
	list           []Pair[F, V]
}

func newPairDecoder[F, V any](fields, values codec) *pairDecoder[F, V] {
	return &pairDecoder[F, V]{fields: batchDecoder{codec: fields}, values: batchDecoder{codec: values}}
}

func (d *pairDecoder[F, V]) take(parts [][]byte) error {
	d.list = make([]Pair[F, V], len(parts)/2)
	d.fields.begin(len(d.list))
	d.values.begin(len(d.list))
	for i := range d.list {
		d.fields.add(i, parts[2*i], unsafe.Pointer(&d.list[i].Key))
		d.values.add(i, parts[2*i+1], unsafe.Pointer(&d.list[i].Value))
	}
	return nil
}

// finish returns the pairs in which both the field and the value could be decoded.
func (d *pairDecoder[F, V]) finish(commandErr error) ([]Pair[F, V], error) {
	if commandErr != nil {
		return nil, commandErr
	}
	for i := range d.fields.copies {
		d.list[i].Key = decodeCopy[F](&d.fields, i)
	}
	for i := range d.values.copies {
		d.list[i].Value = decodeCopy[V](&d.values, i)
	}
	err := cmp.Or(d.fields.end(reflect.TypeFor[F](), nil), d.values.end(reflect.TypeFor[V](), nil))
	return withoutGaps(d.list, mergeGaps(d.fields.gaps, d.values.gaps)), err
}

func mergeGaps(a, b []int) []int {
	gaps := slices.Concat(a, b)
	slices.Sort(gaps)
	return slices.Compact(gaps)
}
