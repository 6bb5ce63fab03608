package s3

import (
	"context"
	"fmt"
	"io"
	"io/fs"
	"net/http"

	"github.com/minio/minio-go/v7"

	"github.com/residedb/reside/internal/base/asynclog"
	"github.com/residedb/reside/persist/internal/objectname"
)

// headBytes is how much of an object Open requests. Most callers read only a header.
const headBytes = 1 << 10

var (
	errWrongRange = asynclog.Errorf("the response has another range of the object than the request")
	errReplaced   = asynclog.Errorf("the object was replaced after it was opened")
)

func (b *bucket) Open(ctx context.Context, name string) (io.ReadCloser, error) {
	if err := objectname.Check(name); err != nil {
		return nil, b.failure("open", name, err)
	}
	o, err := b.open(ctx, name)
	if err != nil {
		return nil, b.readFailure("open", name, err)
	}
	return o, nil
}

// An object implements io.ReadSeekCloser. It sends a request only if a read needs one.
type object struct {
	ctx    context.Context
	bucket *bucket
	name   string
	etag   string
	size   int64 // -1 if the server ignores ranges and sends no length
	head   []byte

	offset int64         // of the next read
	body   io.ReadCloser // the content from offset on, or nil
	closed bool
}

// open downloads the head of the named object.
func (b *bucket) open(ctx context.Context, name string) (*object, error) {
	o := &object{ctx: ctx, bucket: b, name: name}
	r, err := o.get(fmt.Sprintf("bytes=0-%d", headBytes-1))
	if responseOf(err).StatusCode == http.StatusRequestedRangeNotSatisfiable {
		return o, nil // only an empty object has no first byte
	}
	if err != nil {
		return nil, err
	}
	o.etag = r.etag
	o.size = r.size
	if !r.partial {
		o.body = r.body
		return o, nil
	}
	defer func() { _ = r.body.Close() }() // nothing was written

	// Reading up to EOF lets the transport reuse the connection.
	o.head, err = io.ReadAll(io.LimitReader(r.body, headBytes+1))
	if err != nil {
		return nil, err
	}
	want := min(o.size, headBytes)
	if int64(len(o.head)) < want {
		return nil, io.ErrUnexpectedEOF
	}
	if int64(len(o.head)) > want {
		return nil, errWrongRange
	}
	return o, nil
}

// A download is the response to a request for a range.
type download struct {
	body    io.ReadCloser
	etag    string
	size    int64 // of the whole object, or -1
	partial bool  // false if the server has ignored the range
}

// get requests byteRange, which must start at o.offset.
func (o *object) get(byteRange string) (download, error) {
	if err := o.bucket.awaitCredentials(o.ctx); err != nil {
		return download{}, err
	}
	var options minio.GetObjectOptions
	options.Set("Range", byteRange)
	body, info, header, err := o.bucket.client.GetObject(o.ctx, o.bucket.name, o.bucket.prefix+o.name, options)
	if err != nil {
		return download{}, err
	}
	contentRange := header.Get("Content-Range")
	if contentRange == "" {
		return download{body: body, etag: info.ETag, size: info.Size}, nil
	}
	var first, last, size int64
	_, err = fmt.Sscanf(contentRange, "bytes %d-%d/%d", &first, &last, &size)
	if err != nil || first != o.offset || last < first || last >= size {
		_ = body.Close() // nothing was written
		return download{}, errWrongRange
	}
	return download{body: body, etag: info.ETag, size: size, partial: true}, nil
}

// requestRest sets o.body.
func (o *object) requestRest() error {
	r, err := o.get(fmt.Sprintf("bytes=%d-", o.offset))
	if err != nil {
		return err
	}
	o.body = r.body

	// A name can be used again after a deletion, and the caller must not receive parts of two objects.
	if r.etag != o.etag || r.size != o.size {
		return errReplaced
	}
	if r.partial {
		return nil
	}
	_, err = io.CopyN(io.Discard, r.body, o.offset)
	return err
}

func (o *object) Read(p []byte) (int, error) {
	n, err := o.read(p)
	o.offset += int64(n)
	if err == nil {
		return n, nil
	}
	o.closeBody()
	if err == io.EOF && o.offset >= o.size {
		return n, io.EOF
	}
	if err == io.EOF {
		err = io.ErrUnexpectedEOF
	}
	return n, o.bucket.readFailure("read", o.name, err)
}

// read reads at o.offset. It may return io.EOF before the end of the object.
func (o *object) read(p []byte) (int, error) {
	if o.closed {
		return 0, fs.ErrClosed
	}
	if err := o.ctx.Err(); err != nil {
		return 0, err
	}
	if o.offset < int64(len(o.head)) {
		return copy(p, o.head[o.offset:]), nil
	}
	if o.size >= 0 && o.offset >= o.size {
		return 0, io.EOF
	}
	if o.body == nil {
		if err := o.requestRest(); err != nil {
			return 0, err
		}
	}
	return o.body.Read(p)
}

// Seek sets the offset of the next read, and sends no request.
func (o *object) Seek(offset int64, whence int) (int64, error) {
	switch {
	case whence == io.SeekCurrent:
		offset += o.offset
	case whence == io.SeekEnd && o.size >= 0:
		offset += o.size
	case whence != io.SeekStart:
		return 0, o.bucket.failure("seek", o.name, fmt.Errorf("%w: unsupported whence", fs.ErrInvalid))
	}
	if offset < 0 {
		return 0, o.bucket.failure("seek", o.name, fmt.Errorf("%w: negative offset", fs.ErrInvalid))
	}
	if offset != o.offset {
		o.closeBody()
		o.offset = offset
	}
	return offset, nil
}

func (o *object) Close() error {
	o.closeBody()
	o.closed = true
	return nil
}

func (o *object) closeBody() {
	if o.body != nil {
		_ = o.body.Close() // nothing was written
		o.body = nil
	}
}
