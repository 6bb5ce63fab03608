package s3

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/http"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/base/neterr"
)

// temporary returns the result of the first Temporary method in err's chain.
func temporary(t *testing.T, err error) bool {
	t.Helper()
	var first interface{ Temporary() bool }
	require.ErrorAs(t, err, &first)
	return first.Temporary()
}

func TestResponsesAreClassified(t *testing.T) {
	for _, c := range []struct {
		status          int
		code, message   string
		temporary, full bool
	}{
		{status: 400, code: "RequestTimeout", temporary: true},
		{status: 409, code: "ConditionalRequestConflict", temporary: true},
		{status: 409, code: "OperationAborted", temporary: true},
		{status: 429, temporary: true},
		{status: 500, code: "InternalError", temporary: true},
		{status: 502, temporary: true},
		{status: 503, code: "SlowDown", temporary: true},
		{status: 504, temporary: true},
		{status: 400, code: "ExpiredToken"},
		{status: 403, code: "AccessDenied"},
		{status: 404, code: "NoSuchBucket"},
		{status: 501, code: "NotImplemented"},
		{status: 507, full: true},
		{status: 403, code: "QuotaExceeded", full: true},
		{status: 400, code: "XMinioAdminBucketQuotaExceeded", full: true},
		{status: 500, code: "XMinioStorageFull", full: true},
		{status: 403, code: "AccessDenied", message: "Cannot upload files, storage cap exceeded.", full: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			requests := 0
			errs := errorsOfAllMethods(t, simulate(t, func(w http.ResponseWriter, _ *http.Request) {
				requests++
				w.WriteHeader(c.status)
				if c.code != "" {
					fmt.Fprintf(w, "<Error><Code>%s</Code><Message>%s</Message></Error>", c.code, c.message)
				}
			}))
			require.Len(t, errs, requests, "no request should be repeated")
			for _, err := range errs {
				require.Equal(t, c.temporary, temporary(t, err), err)
				require.Equal(t, c.full, errors.Is(err, syscall.ENOSPC), err)
				require.Equal(t, c.status == http.StatusForbidden && !c.full, errors.Is(err, fs.ErrPermission), err)
			}
		})
	}
}

func TestNetworkErrorsAreClassified(t *testing.T) {
	for cause, want := range map[error]bool{
		io.EOF: true,
		errors.New("http: server closed idle connection"):                    true,
		&net.OpError{Op: "read", Err: neterr.Simulate(syscall.ECONNRESET)}:   true,
		&net.OpError{Op: "write", Err: neterr.Simulate(syscall.EPIPE)}:       true,
		&net.OpError{Op: "dial", Err: context.DeadlineExceeded}:              true,
		&net.OpError{Op: "dial", Err: neterr.Simulate(syscall.ECONNREFUSED)}: false,
		&net.OpError{Op: "dial", Err: &net.DNSError{IsNotFound: true}}:       false,
		&tls.CertificateVerificationError{Err: errors.New("expired")}:        false,
		context.Canceled: false,
	} {
		synctest.Test(t, func(t *testing.T) {
			o := optionsFor("http://127.0.0.1:1")
			o.Transport = roundTripper(func(*http.Request) (*http.Response, error) { return nil, cause })
			for _, err := range errorsOfAllMethods(t, mustOpen(t, "s3://backups", o)) {
				require.Equal(t, want, temporary(t, err), err)
			}
		})
	}
}

func TestShortContentIsPermanent(t *testing.T) {
	err := simulate(t, http.NotFound).Create(t.Context(), "log/1", strings.NewReader("text"), 5)
	requireFailure(t, err, "shorter")
	require.False(t, temporary(t, err))
}

func TestMultipartUploadRetries(t *testing.T) {
	type failure struct {
		status int
		code   string
		times  int
	}
	for name, c := range map[string]struct {
		part, completion   failure
		parts, completions int // requests
		err                string
		temporary          bool
	}{
		"passing failures": {
			part: failure{503, "SlowDown", partAttempts - 1}, completion: failure{200, "InternalError", 2},
			parts: partAttempts, completions: 3,
		},
		"a lasting failure":   {part: failure{503, "SlowDown", 100}, parts: partAttempts, err: "SlowDown", temporary: true},
		"a permanent failure": {part: failure{403, "AccessDenied", 1}, parts: 1, err: "AccessDenied"},
		"an ended upload": {
			completion: failure{404, "NoSuchUpload", 1}, parts: 1, completions: 1, err: "NoSuchUpload", temporary: true,
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var parts, completions int
				var lastPart, lastCompletion string
				b := simulate(t, func(w http.ResponseWriter, r *http.Request) {
					body, _ := io.ReadAll(r.Body) // the content is checked below
					if r.Method == http.MethodPut {
						lastPart = string(body)
						parts++
						if parts <= c.part.times {
							reject(w, r, c.part.status, c.part.code)
						}
						return
					}
					lastCompletion = string(body)
					completions++
					if completions <= c.completion.times {
						reject(w, r, c.completion.status, c.completion.code)
						return
					}
					fmt.Fprint(w, "<CompleteMultipartUploadResult><Bucket>backups</Bucket></CompleteMultipartUploadResult>")
				}).(*bucket)

				err := b.completeUpload(t.Context(), "app/snapshots/1", "7", strings.NewReader("text"), 4)
				require.Equal(t, c.parts, parts)
				require.Equal(t, c.completions, completions)
				require.Equal(t, "text", lastPart)
				if c.err == "" {
					require.NoError(t, err)
					require.Equal(t, 1, strings.Count(lastCompletion, "<Part>"))
					return
				}
				require.Equal(t, c.err, responseOf(err).Code)
				require.Equal(t, c.temporary, isTemporary(err))
			})
		})
	}
}
