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

// countError returns the error for a call that does no work because its count n is zero or out of range. It returns
// ErrCount if n is not 0. A count of 0 is valid, so the result is then ctx.Err().
func countError(ctx context.Context, n int64) error {
	if n != 0 {
		return store.ErrCount
	}
	return ctx.Err()
}
