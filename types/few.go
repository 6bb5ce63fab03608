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

// countError returns the result of a call whose count n is outside the usable range: ErrCount, unless n is 0. A
// count of 0 is valid but needs no work, so only the context's error is returned.
func countError(ctx context.Context, n int64) error {
	if n != 0 {
		return store.ErrCount
	}
	return ctx.Err()
}
