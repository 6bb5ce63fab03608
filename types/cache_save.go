package types

import (
	"context"
	"errors"
	"fmt"
	"io"
	"reflect"
	"time"

	"github.com/residedb/reside/internal/cache"
	"github.com/residedb/reside/internal/marshal"
	"github.com/residedb/reside/internal/msgpack"
	"github.com/residedb/reside/store"
)

// Save writes the cache's values and their expiration times to w, for [Cache.Restore], and returns their number. It
// omits "not found" results. The cache remains usable meanwhile. Call Save before Close. O(n log n).
//
// Keys must be of a type that [CacheOptions].InvalidationTopic allows. Values are encoded with [CacheOptions].Codec,
// or else as in a [String]. Without a Codec, V must be a type that a String stores whole, and must have no
// interfaces. Other types cause [store.ErrOptions], and a value that cannot be encoded causes [ErrEncode].
func (c *Cache[K, V]) Save(ctx context.Context, w io.Writer) (saved int, err error) {
	enc, err := c.encoding(ctx)
	if err == nil {
		saved, err = c.cache.Save(ctx, w, enc)
	}
	return saved, c.fileError("save", err)
}

// Restore adds the entries that [Cache.Save] wrote to r, and returns their number. Call it right after NewCache. The
// entries expire at their original times, so the time since Save counts against their TTLs. If not all fit, Restore
// prefers those that the saved cache would have evicted last, and evicts nothing. It publishes no invalidation. O(n).
//
// Restore skips a key that the cache has written, loaded or deleted since it was created, and all keys after a Clear,
// a DeleteFunc or hundreds of removals. It cannot know of earlier changes to the source, however. maxStale limits the
// harm: the restored entries are gone once that much time has passed since Save, even if [CacheOptions].Stale would
// serve them longer. Zero means no limit, which causes [store.ErrOptions] if the cache has an InvalidationTopic. Set
// [CacheOptions].Jitter, so that the entries do not all expire at that limit.
//
// If r is corrupt or truncated, or if the definition of K or V has changed, Restore adds nothing and returns
// [ErrDecode]. It reads no further than Save wrote, so one file can hold several caches.
func (c *Cache[K, V]) Restore(ctx context.Context, r io.Reader, maxStale time.Duration) (restored int, err error) {
	enc, err := c.encoding(ctx)
	switch {
	case err != nil:
	case maxStale < 0:
		err = fmt.Errorf("%w: maxStale must not be negative", store.ErrOptions)
	case maxStale == 0 && c.peers != nil:
		err = fmt.Errorf("%w: InvalidationTopic requires a maxStale greater than 0", store.ErrOptions)
	default:
		restored, err = c.cache.Restore(ctx, r, enc, maxStale)
	}
	return restored, c.fileError("restore", err)
}

// encoding returns the encoding of saved entries, or the reason why the cache cannot be saved or restored.
func (c *Cache[K, V]) encoding(ctx context.Context) (enc cache.Encoding[K, V], err error) {
	if err := c.cache.Check(ctx); err != nil {
		return enc, err
	}
	if enc.Keys, err = cache.NewKeyCodec[K](); err != nil {
		return enc, fmt.Errorf("%w: %w", store.ErrOptions, err)
	}
	if losses := marshal.Losses(reflect.TypeFor[V](), "", true); c.codec == nil && losses != nil {
		return enc, fmt.Errorf("%w: without CacheOptions.Codec, %w", store.ErrOptions, msgpack.LossError(losses))
	}
	values := codecFor(c.codec)
	enc.Append = func(dst []byte, v V) ([]byte, error) { return appendValue(values, dst, v) }
	enc.Decode = func(b []byte) (V, error) { return decodeValue[V](values, b) }
	return enc, nil
}

// fileError adds the operation and the cache's name to err, unless it is nil.
func (c *Cache[K, V]) fileError(op string, err error) error {
	if err == nil {
		return nil
	}
	if errors.As(err, new(cache.FormatError)) {
		err = undecodableError{err}
	}
	return fmt.Errorf("reside: cannot %s cache %q: %w", op, c.cache.Name(), err)
}

// An undecodableError matches ErrDecode, but has the text of its cause.
type undecodableError struct{ error }

func (undecodableError) Unwrap() error { return ErrDecode }
