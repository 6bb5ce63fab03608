package cache

import (
	"context"
	"errors"
	"fmt"

	"github.com/residedb/reside/internal/base/errs"
	"github.com/residedb/reside/internal/marshal"
	"github.com/residedb/reside/internal/msgpack"
	"github.com/residedb/reside/internal/typeinfo"
)

// A Codec encodes and decodes values for [Cache.Save] and [Cache.Restore]. Every types.Codec is one.
type Codec[V any] interface {
	// Append appends the encoding of v to dst and returns the extended slice.
	Append(dst []byte, v V) ([]byte, error)
	// Decode decodes a value from b. It must not retain b.
	Decode(b []byte) (V, error)
}

func codecOf[K comparable, V any](c *Cache[K, V]) Codec[V] {
	if c.opts.Codec != nil {
		return c.opts.Codec
	}
	return marshal.Default[V]{}
}

// checkEncoding returns the reason why the cache cannot be saved or restored, or nil.
func (c *core) checkEncoding(ctx context.Context, hasCodec bool) error {
	if err := c.checkRead(ctx); err != nil {
		return err
	}
	key, value := c.typed.types()
	if err := checkKeyType(key); err != nil {
		return fmt.Errorf("%w: %w", ErrOptions, err)
	}
	if hasCodec {
		return nil
	}
	if err := msgpack.LossError(typeinfo.Msgpack.Of(value).Losses(typeinfo.Dropped | typeinfo.Untyped)); err != nil {
		return fmt.Errorf("%w: without the option Codec, %w", ErrOptions, err)
	}
	return nil
}

// codecError returns an error that matches cause and kind, which is ErrEncode or ErrDecode.
func (c *core) codecError(kind, cause error) error {
	verb := "decode"
	if kind == ErrEncode {
		verb = "encode"
	}
	_, value := c.typed.types()
	text := fmt.Sprintf("cannot %s a value of type %v%s", verb, value, msgpack.Reason(cause))
	return errs.Reword(text, errors.Join(kind, cause))
}

// fileError adds the operation and the cache's name to err, unless it is nil.
func (c *core) fileError(op string, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("reside: cannot %s cache %q: %w", op, c.name(), err)
}
