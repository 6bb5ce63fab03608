package s3

import (
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"syscall"

	"github.com/minio/minio-go/v7"

	"github.com/residedb/reside/internal/base/asynclog"
	"github.com/residedb/reside/internal/base/neterr"
)

// A bucketError is the error of a bucket's method. It has no Unwrap method, because the underlying error may match
// fs.ErrNotExist for another reason, such as a missing file of certificates.
type bucketError struct {
	op    string // the operation and the URL of its object
	cause string // text that is safe to log, or "" if err is of an unknown kind
	kind  error  // fs.ErrExist, fs.ErrNotExist or nil
	err   error
}

// failure returns the error of the operation op on the named object. It matches neither fs.ErrExist nor
// fs.ErrNotExist.
func (b *bucket) failure(op, name string, err error) *bucketError {
	return &bucketError{op: fmt.Sprintf("s3: %s s3://%s/%s%s", op, b.name, b.prefix, name), cause: causeOf(err), err: err}
}

// readFailure is like failure, but matches fs.ErrNotExist if the service has no such object.
func (b *bucket) readFailure(op, name string, err error) *bucketError {
	if isNoSuchKey(err) {
		return b.failure(op, name, err).matching(fs.ErrNotExist)
	}
	return b.failure(op, name, err)
}

// matching makes e match kind, and returns e.
func (e *bucketError) matching(kind error) *bucketError {
	e.kind = kind
	return e
}

func (e *bucketError) Error() string {
	if e.cause == "" {
		return e.op + ": " + e.err.Error()
	}
	return e.op + ": " + e.cause
}

// Public returns the text for the store's log.
func (e *bucketError) Public() string {
	if e.cause == "" {
		return e.op + ": " + asynclog.Cause(e.err)
	}
	return e.Error()
}

func (e *bucketError) Is(target error) bool {
	if target == fs.ErrExist || target == fs.ErrNotExist {
		return target == e.kind
	}
	return target == kindOf(responseOf(e.err)) || errors.Is(e.err, target)
}

// kindOf returns the standard error that corresponds to a response, or nil.
func kindOf(response minio.ErrorResponse) error {
	switch {
	case isFull(response):
		return syscall.ENOSPC
	case response.StatusCode == http.StatusUnauthorized, response.StatusCode == http.StatusForbidden:
		return fs.ErrPermission
	case response.StatusCode == http.StatusNotImplemented:
		return errors.ErrUnsupported
	}
	return nil
}

// Temporary reports whether the caller should repeat the call after a backoff.
func (e *bucketError) Temporary() bool { return isTemporary(e.err) }

func isTemporary(err error) bool {
	if source, ok := errors.AsType[*credentialsError](err); ok {
		return source.temporary
	}
	response := responseOf(err)
	if isFull(response) {
		return false
	}
	switch response.StatusCode {
	case http.StatusRequestTimeout, http.StatusTooManyRequests, http.StatusInternalServerError, http.StatusBadGateway,
		http.StatusServiceUnavailable, http.StatusGatewayTimeout:
		return true
	}
	switch response.Code {
	case "ConditionalRequestConflict", "OperationAborted", "RequestTimeout":
		return true
	case "InternalError", "ServiceUnavailable", "SlowDown": // a completion can fail with status 200
		return true
	case minio.NoSuchUpload: // a conflict or a lost reply has ended the upload, so Create must start again
		return true
	}
	var network net.Error
	if errors.As(err, &network) && network.Timeout() {
		return true
	}
	return isClosedByServer(err) || errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, net.ErrClosed) ||
		neterr.Is(err, syscall.ECONNRESET, syscall.ECONNABORTED, syscall.EPIPE)
}

// isClosedByServer reports whether the server has closed the connection instead of responding. Neither the client,
// which replaces io.EOF, nor net/http exports its error for that.
func isClosedByServer(err error) bool {
	var request *url.Error
	if !errors.As(err, &request) {
		return false
	}
	text := request.Err.Error()
	return strings.HasPrefix(text, "Connection closed") || strings.HasSuffix(text, "server closed idle connection")
}

// isFull reports whether the service has run out of space, or a quota is exceeded. Amazon has no such error, so each
// provider has its own.
func isFull(response minio.ErrorResponse) bool {
	switch response.Code {
	case "QuotaExceeded", "ObjectQuotaExceeded", "XMinioStorageFull", "XMinioAdminBucketQuotaExceeded":
		return true
	}
	isBackblazeCap := strings.Contains(response.Message, "storage cap exceeded") // it has no code of its own
	return isBackblazeCap || response.StatusCode == http.StatusInsufficientStorage
}

// responseOf returns the S3 error in err, or the zero value.
func responseOf(err error) minio.ErrorResponse {
	var response minio.ErrorResponse
	errors.As(err, &response)
	return response
}

// isInvented reports whether the client has derived the code of a response from its status. It turns any 404, such as
// the page of a proxy, into NoSuchKey or NoSuchBucket.
func isInvented(response minio.ErrorResponse) bool {
	return response.StatusCode != 0 && response.XMLName.Local == ""
}

// isNoSuchKey reports whether the service has said that an object does not exist.
func isNoSuchKey(err error) bool {
	response := responseOf(err)
	return response.Code == minio.NoSuchKey && !isInvented(response)
}

// causeOf describes an S3 error or a network failure without secrets. It returns "" for other errors.
func causeOf(err error) string {
	if response := responseOf(err); response.Code != "" || response.StatusCode != 0 {
		return describeResponse(response)
	}
	var (
		network     *net.OpError
		certificate *tls.CertificateVerificationError
		request     *url.Error
	)
	switch {
	case errors.As(err, &network):
		return network.Error()
	case errors.As(err, &certificate):
		return certificate.Error()
	case errors.Is(err, http.ErrSchemeMismatch):
		return http.ErrSchemeMismatch.Error()
	case errors.Is(err, errNotS3):
		return errNotS3.Error()
	case !errors.As(err, &request):
		return ""
	case request.Timeout():
		return "the request timed out"
	case isClosedByServer(err):
		return "the server closed the connection"
	}
	return ""
}

// identifier matches an error code or a region. Other text from the server is not repeated.
var identifier = regexp.MustCompile(`^[A-Za-z0-9.-]{1,64}$`)

// remedies has advice for the error codes that a wrong configuration causes.
var remedies = map[string]string{
	"AccessDenied":                 "check the credentials and their permissions",
	"AuthorizationHeaderMalformed": "check the region",
	"InvalidAccessKeyId":           "check the access key and the endpoint",
	"NoSuchBucket":                 "create the bucket, or check its name and the endpoint",
	"PermanentRedirect":            "check the region",
	"RequestTimeTooSkewed":         "check this machine's clock",
	"SignatureDoesNotMatch":        "check the secret key",
}

func describeResponse(response minio.ErrorResponse) string {
	if isInvented(response) || !identifier.MatchString(response.Code) {
		return fmt.Sprintf("HTTP %d without an S3 error code", response.StatusCode)
	}
	text := response.Code
	if response.StatusCode != 0 {
		text += fmt.Sprintf(" (HTTP %d)", response.StatusCode)
	}
	if isFull(response) {
		return text + "; the bucket is full, or its quota is exceeded"
	}
	if remedy := remedies[response.Code]; remedy != "" {
		text += "; " + remedy
	}
	return text
}
