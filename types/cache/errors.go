package cache

import (
	"errors"
	"fmt"

	"github.com/residedb/reside/internal/base/errs"
	"github.com/residedb/reside/internal/marshal"
)

// Errors of a cache. Test for them with [errors.Is]. Packages store and types export the same values.
var (
	// ErrClosed is returned after the cache or its store has been closed.
	ErrClosed = errs.ErrClosed
	// ErrOptions is returned for options or arguments that are invalid or conflict.
	ErrOptions = errs.ErrOptions
	// ErrExpiry is returned by a write with a negative TTL.
	ErrExpiry = errs.ErrExpiry
	// ErrNoMemory is returned by a write of an entry that alone weighs more than [Options].MaxWeight.
	ErrNoMemory = errs.ErrNoMemory
	// ErrEncode is returned by [Cache.Save] when a value cannot be encoded.
	ErrEncode = marshal.ErrEncode
	// ErrDecode is returned by [Cache.Restore] when its input is not a saved cache of the right types.
	ErrDecode = marshal.ErrDecode
	// ErrGap matches a [GapError].
	ErrGap = errs.ErrGap
	// ErrLoadCycle is returned to a loader that asks for a key whose load is waiting for that loader, directly or
	// through other loads. The cache recognizes a loader by its context, so the loader must pass that context on.
	ErrLoadCycle = errors.New("reside: cache load cycle: the loader needs a key whose load is waiting for this loader")
	// ErrInvalidation is returned by a write that took effect, but has not yet been published on
	// [Options].InvalidationTopic. The error also wraps the cause, but never matches the error of the call's context.
	ErrInvalidation = errors.New("reside: the cache was changed, but other caches have not been notified")
)

// A GapError takes the place of the events that [Cache.Events] has dropped. Its only field, Lost int64, is their number.
type GapError = errs.GapError

var (
	// errNaN is returned for a key that contains a NaN, because no lookup could ever find it.
	errNaN = errors.New("reside: invalid cache key: it contains a NaN, which never equals itself")

	errCacheClosed = errs.Reword("reside: the cache is closed", ErrClosed)
	errNegativeTTL = errs.Reword("reside: invalid TTL for a cache: it must not be negative", ErrExpiry)
)

// weightError returns the error for an entry that is heavier than the whole cache may be.
func weightError(weight, limit int64) error {
	text := fmt.Sprintf("reside: cache entry weight %d exceeds MaxWeight %d", weight, limit)
	return errs.Reword(text, errs.ErrOversized)
}

// optionsError returns an ErrOptions for the named call or type.
func optionsError(subject, fault string) error {
	return fmt.Errorf("%w: %s: %s", ErrOptions, subject, fault)
}
