package store

import (
	"context"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/engine"
)

// SortOptions configure Sort. The zero value sorts the elements as numbers, in ascending order.
type SortOptions struct {
	Desc  bool // sort in descending order
	Alpha bool // compare bytewise instead of numerically

	// By is a pattern for the key that holds an element's sort weight. The element replaces the * in the pattern,
	// and a suffix "->field" selects a field of a hash. A pattern without * disables sorting. The default is to
	// sort by the elements themselves.
	By string
	// Get lists patterns, as for By, whose values are returned in place of each element. The pattern "#" stands for
	// the element itself. The default is to return the elements.
	Get []string

	Offset int64 // number of elements to skip
	Count  int64 // maximum number of elements to return; the default is all
}

func (o *SortOptions) args(key engine.Key) command.SortArgs {
	a := command.SortArgs{
		Key:    key,
		By:     []byte(o.By),
		HasBy:  o.By != "",
		Desc:   o.Desc,
		Alpha:  o.Alpha,
		Offset: o.Offset,
		Count:  o.Count,
	}
	a.HasLimit = o.Offset != 0 || o.Count != 0
	if o.Count == 0 {
		a.Count = -1
	}
	for _, g := range o.Get {
		a.Get = append(a.Get, []byte(g))
	}
	return a
}

// Sort returns the elements of a list, set or sorted set in sorted order, in their stored encoding. A value that
// SortOptions.Get names but that does not exist is nil. O(n log n).
//
// Redis: SORT, SORT_RO
func (k keyspace) Sort(ctx context.Context, key string, o SortOptions) ([][]byte, error) {
	a := o.args(k.key(key))
	return command.ValueKeys(ctx, k.target(), command.SortRO, []engine.Key{a.Key}, a) // the op returns copies
}

// SortTo stores the result of Sort as a list at dst, overwriting any value there, and returns the list's length. A
// nil value becomes an empty element. O(n log n).
//
// Redis: SORT STORE
func (k keyspace) SortTo(ctx context.Context, dst, key string, o SortOptions) (n int64, err error) {
	a := o.args(k.key(key))
	a.Dst = k.key(dst)
	a.HasDst = true
	err = command.DoKeys(ctx, k.target(), command.Sort, []engine.Key{a.Key, a.Dst}, a, func(items [][]byte) error {
		n = int64(len(items))
		return nil
	})
	return n, err
}
