package s3

import (
	"bytes"
	"context"
	"crypto/md5"
	"encoding/base64"
	"fmt"
	"io"
	"io/fs"
	"math/rand/v2"
	"net/http"
	"sync"
	"time"

	"github.com/minio/minio-go/v7"

	"github.com/residedb/reside/internal/base/asynclog"
	"github.com/residedb/reside/persist/internal/objectname"
)

const (
	maxSingleBytes = 64 << 20 // larger objects are uploaded in parts
	minPartBytes   = 16 << 20
	maxParts       = 10_000 // a limit of S3
	abortTimeout   = 2 * time.Second

	partAttempts = 8 // of each part, and of the completion
	firstBackoff = 200 * time.Millisecond
)

var errShortContent = asynclog.Errorf("the content is shorter than its size")

func (b *bucket) Create(ctx context.Context, name string, content io.ReaderAt, size int64) error {
	if err := objectname.Check(name); err != nil {
		return b.failure("create", name, err)
	}
	if size < 0 {
		return b.failure("create", name, fmt.Errorf("%w: negative size", fs.ErrInvalid))
	}

	// The client's own multipart upload drops the condition, and would overwrite the object.
	upload := b.putWhole
	if size > maxSingleBytes {
		upload = b.putParts
	}
	err := upload(ctx, name, content, size)
	if err == nil {
		return nil
	}

	failure := b.failure("create", name, err)
	response := responseOf(err)
	switch {
	case response.StatusCode == http.StatusPreconditionFailed || response.Code == minio.PreconditionFailed:
		return failure.matching(fs.ErrExist)
	case response.StatusCode == http.StatusNotImplemented:
		failure.cause += "; the provider lacks conditional writes (If-None-Match), which a backup needs"
	}
	return failure
}

// ifAbsent returns the options of a request that creates an object only if its key is unused.
func ifAbsent() minio.PutObjectOptions {
	// The signed Content-MD5 header protects the body. Not all providers accept a body with signed chunks.
	o := minio.PutObjectOptions{DisableContentSha256: true}
	o.SetMatchETagExcept("*")
	return o
}

func (b *bucket) putWhole(ctx context.Context, name string, content io.ReaderAt, size int64) error {
	return b.send(ctx, io.NewSectionReader(content, 0, size), func(body io.Reader, digest string) error {
		info, err := b.client.PutObject(ctx, b.name, b.prefix+name, body, size, digest, "", ifAbsent())
		if err != nil {
			return err
		}
		if info.ETag == "" {
			// Only the ETag distinguishes the response of S3 from an empty one of a proxy.
			return b.confirm(ctx, name, content, size)
		}
		return nil
	})
}

// confirm checks that the named object exists, and has the size and the head of content.
func (b *bucket) confirm(ctx context.Context, name string, content io.ReaderAt, size int64) error {
	o, err := b.open(ctx, name)
	if isNoSuchKey(err) {
		return errNotS3
	}
	if err != nil {
		return err
	}
	defer o.closeBody()
	got, err := io.ReadAll(io.LimitReader(o, headBytes))
	if err != nil {
		return err
	}
	want, err := io.ReadAll(io.NewSectionReader(content, 0, min(size, headBytes)))
	if err != nil {
		return err
	}
	sameSize := o.size == size || o.size < 0
	return expect(sameSize && bytes.Equal(got, want))
}

func (b *bucket) putParts(ctx context.Context, name string, content io.ReaderAt, size int64) error {
	// This check saves an upload that would be rejected at its end. The response to HEAD has no body, and so would not
	// distinguish a missing object from a missing bucket.
	existing, err := b.open(ctx, name)
	if err == nil {
		_ = existing.Close() // nothing was written
		return minio.ErrorResponse{Code: minio.PreconditionFailed}
	}
	if !isNoSuchKey(err) {
		return err
	}

	key := b.prefix + name
	id, err := b.client.NewMultipartUpload(ctx, b.name, key, minio.PutObjectOptions{})
	if err != nil {
		return err
	}
	err = b.completeUpload(ctx, key, id, content, size)
	if err != nil {
		detached, cancel := context.WithTimeout(context.WithoutCancel(ctx), abortTimeout)
		defer cancel()
		_ = b.client.AbortMultipartUpload(detached, b.name, key, id) // otherwise a lifecycle rule removes the parts
	}
	return err
}

// completeUpload sends the parts of the multipart upload id, and creates the object.
func (b *bucket) completeUpload(ctx context.Context, key, id string, content io.ReaderAt, size int64) error {
	var parts []minio.CompletePart
	step := partBytes(size)
	for offset := int64(0); offset < size; offset += step {
		number := len(parts) + 1
		section := io.NewSectionReader(content, offset, min(step, size-offset))
		put := func(body io.Reader, digest string) error {
			o := minio.PutObjectPartOptions{Md5Base64: digest, DisableContentSha256: true}
			part, err := b.client.PutObjectPart(ctx, b.name, key, id, number, body, section.Size(), o)
			if err != nil {
				return err
			}
			parts = append(parts, minio.CompletePart{PartNumber: number, ETag: part.ETag})
			return nil
		}
		if err := retry(ctx, func() error { return b.send(ctx, section, put) }); err != nil {
			return err
		}
	}
	return retry(ctx, func() error {
		if err := b.awaitCredentials(ctx); err != nil {
			return err
		}
		_, err := b.client.CompleteMultipartUpload(ctx, b.name, key, id, parts, ifAbsent())
		return err
	})
}

// retry repeats a request of a multipart upload after temporary errors, for at most about 25 seconds of backoff. The
// caller of Create could only repeat the whole upload.
func retry(ctx context.Context, request func() error) error {
	backoff := firstBackoff
	for attempt := 1; ; attempt++ {
		err := request()
		hasEnded := responseOf(err).Code == minio.NoSuchUpload
		if !isTemporary(err) || hasEnded || attempt == partAttempts {
			return err
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(backoff/2 + rand.N(backoff/2)):
		}
		backoff *= 2
	}
}

// partBytes returns the size of the parts of an object.
func partBytes(size int64) int64 { return max(minPartBytes, (size-1)/maxParts+1) }

// send calls request with a reader of content and the value of its Content-MD5 header. Content that fails or is short
// is detected before the request. content is not read after send has returned.
func (b *bucket) send(
	ctx context.Context, content *io.SectionReader, request func(body io.Reader, digest string) error,
) error {
	body := &requestBody{ctx: ctx, content: io.NewSectionReader(content, 0, content.Size())}
	defer body.detach()

	hash := md5.New()
	n, err := io.Copy(hash, body)
	if err != nil {
		return err
	}
	if n < content.Size() {
		return errShortContent
	}
	if _, err := body.Seek(0, io.SeekStart); err != nil {
		return err
	}
	if err := b.awaitCredentials(ctx); err != nil {
		return err
	}
	return request(body, base64.StdEncoding.EncodeToString(hash.Sum(nil)))
}

// A requestBody guards content against the HTTP transport, which may continue to read after a request has ended.
type requestBody struct {
	ctx     context.Context
	mu      sync.Mutex
	content *io.SectionReader // nil after detach
}

func (r *requestBody) Read(p []byte) (int, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.content == nil {
		return 0, fs.ErrClosed
	}
	if err := r.ctx.Err(); err != nil {
		return 0, err
	}
	return r.content.Read(p)
}

// Seek must not be called after detach.
func (r *requestBody) Seek(offset int64, whence int) (int64, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.content.Seek(offset, whence)
}

// detach waits for a read in progress, and makes later reads fail.
func (r *requestBody) detach() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.content = nil
}
