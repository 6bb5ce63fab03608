package persist

import (
	"context"
	"io"
	"iter"
)

// A Bucket stores the immutable objects of one store's continuous backup. Package bucket implements it with a
// directory, and package s3 with S3-compatible storage. Check other implementations with package persisttest.
//
// An object's name is a folder, a slash and a base name, such as "log/00000000000000000007". Both parts consist of
// lower-case ASCII letters, digits and hyphens.
//
// The methods are called concurrently, also from several processes, and must return soon after ctx is done. Each call
// must see the effects of all calls that returned before it began. Storage that cannot be reached, or that does not
// exist, must be reported as an error that matches neither fs.ErrExist nor fs.ErrNotExist. It must never appear empty.
// The error of a full bucket should match syscall.ENOSPC, and that of a passing failure should have a method Temporary
// that returns true.
type Bucket interface {
	// Create stores the first size bytes of content under name. If the name exists, Create changes nothing and returns
	// an error that matches fs.ErrExist. Of concurrent calls with one name, at most one succeeds. That is how a store
	// detects a second writer.
	//
	// An object appears with its whole content or not at all, and is durable when Create returns nil. After another
	// error the object may exist, or appear later. Create may read content concurrently and more than once, but not
	// after it has returned. Its memory use should not depend on size.
	Create(ctx context.Context, name string, content io.ReaderAt, size int64) error
	// Open returns the content of the named object, or an error that matches fs.ErrNotExist. ctx applies to all reads.
	// The caller may close the result before its end. If the result is an io.Seeker, a broken download is resumed without
	// reading its beginning again.
	Open(ctx context.Context, name string) (io.ReadCloser, error)
	// List yields the names that begin with prefix and sort after the name after, in ascending byte order. prefix is a
	// folder followed by a slash, and after may be empty. An error ends the sequence.
	List(ctx context.Context, prefix, after string) iter.Seq2[string, error]
	// Delete removes the named object. It returns nil if there is none.
	Delete(ctx context.Context, name string) error
}
