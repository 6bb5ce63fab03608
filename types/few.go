package types

import (
	"context"

	"github.com/residedb/reside/store"
)

// first returns the first element of list and passes err on. ok is false if list is empty or the call failed.
func first[E any](list []E, err error) (e E, ok bool, _ error) {
	if failed(err) || len(list) == 0 {
		return e, false, err
	}
	return list[0], true, err
}

// countError returns the error result for a call that returns early because its count argument n is zero or out of
// range. For an out-of-range count that is ErrCount. A count of 0 is valid and just leaves nothing to do, so
// countError then returns ctx.Err(), which is normally nil.
func countError(ctx context.Context, n int64) error {
	if n != 0 {
		return store.ErrCount
	}
	return ctx.Err()
}
