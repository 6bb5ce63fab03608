package s3

import (
	"context"
	"errors"
	"iter"
	"strings"

	"github.com/minio/minio-go/v7"

	"github.com/residedb/reside/internal/base/asynclog"
	"github.com/residedb/reside/persist/internal/objectname"
)

// bucket implements persist.Bucket.
type bucket struct {
	client      *minio.Core
	credentials sdkCredentials // zero if Options has keys
	name        string
	prefix      string // of all keys; empty, or ends with a slash
}

var errUnsorted = asynclog.Errorf("the provider does not list objects in ascending order")

func (b *bucket) List(ctx context.Context, prefix, after string) iter.Seq2[string, error] {
	return func(yield func(string, error) bool) {
		if err := b.list(ctx, prefix, after, yield); err != nil {
			yield("", b.failure("list", prefix, err))
		}
	}
}

// list yields the names of List, and returns its error.
func (b *bucket) list(ctx context.Context, prefix, after string, yield func(string, error) bool) error {
	if err := objectname.CheckPrefix(prefix); err != nil {
		return err
	}
	if err := b.awaitCredentials(ctx); err != nil {
		return err
	}
	o := minio.ListObjectsOptions{Prefix: b.prefix + prefix, FetchOwner: new(bool)}
	if after > prefix {
		o.StartAfter = b.prefix + after
	}
	previous := ""
	for info := range b.client.ListObjectsIter(ctx, b.name, o) {
		if err := errors.Join(info.Err, ctx.Err()); err != nil {
			return err
		}
		base, inFolder := strings.CutPrefix(info.Key, o.Prefix)
		name := prefix + base
		if !inFolder || !objectname.IsPart(base) || name <= after {
			continue
		}
		if name <= previous {
			return errUnsorted
		}
		previous = name
		if !yield(name, nil) {
			return nil
		}
	}
	return ctx.Err() // the client ends a canceled listing as if it were complete
}

func (b *bucket) Delete(ctx context.Context, name string) error {
	if err := objectname.Check(name); err != nil {
		return b.failure("delete", name, err)
	}
	if err := b.awaitCredentials(ctx); err != nil {
		return b.failure("delete", name, err)
	}
	err := b.client.RemoveObject(ctx, b.name, b.prefix+name, minio.RemoveObjectOptions{})
	if err != nil && !isNoSuchKey(err) {
		return b.failure("delete", name, err)
	}
	return nil
}
