package s3

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/base/asynclog"
	"github.com/residedb/reside/persist"
)

const (
	accessKey = "made-up-access-key"
	secretKey = "made-up-secret-key"
)

func optionsFor(endpoint string) Options {
	return Options{Endpoint: endpoint, Region: "us-east-1", AccessKey: accessKey, SecretKey: secretKey}
}

func mustOpen(t *testing.T, url string, o Options) persist.Bucket {
	b, err := Open(url, o)
	require.NoError(t, err)
	return b
}

// serve returns the bucket s3://backups/app on a server that calls handler.
func serve(t *testing.T, handler http.HandlerFunc) persist.Bucket {
	server := httptest.NewServer(handler)
	t.Cleanup(server.Close)
	return mustOpen(t, "s3://backups/app", optionsFor(server.URL))
}

// simulate is like serve, but uses no network, and so also works in a synctest bubble.
func simulate(t *testing.T, handler http.HandlerFunc) persist.Bucket {
	o := optionsFor("http://127.0.0.1:1")
	o.Transport = transportTo(handler)
	return mustOpen(t, "s3://backups/app", o)
}

// transportTo returns a transport that calls handler.
func transportTo(handler http.HandlerFunc) roundTripper {
	return func(r *http.Request) (*http.Response, error) {
		w := httptest.NewRecorder()
		handler(w, r)
		return w.Result(), nil
	}
}

// reject sends an S3 error whose message quotes the request's credentials.
func reject(w http.ResponseWriter, r *http.Request, status int, code string) {
	w.WriteHeader(status)
	fmt.Fprintf(w, "<Error><Code>%s</Code><Message>%s</Message></Error>", code, r.Header.Get("Authorization"))
}

func createText(t *testing.T, b persist.Bucket, name string) error {
	return b.Create(t.Context(), name, strings.NewReader("text"), 4)
}

func listAll(ctx context.Context, b persist.Bucket, prefix, after string) (names []string, err error) {
	for name, err := range b.List(ctx, prefix, after) {
		if err != nil {
			return names, err
		}
		names = append(names, name)
	}
	return names, nil
}

// errorsOfAllMethods returns the errors of Open, List, Delete and Create.
func errorsOfAllMethods(t *testing.T, b persist.Bucket) []error {
	_, openErr := b.Open(t.Context(), "log/1")
	_, listErr := listAll(t.Context(), b, "log/", "")
	return []error{openErr, listErr, b.Delete(t.Context(), "log/1"), createText(t, b, "log/1")}
}

// requireFailure checks that err says nothing about an object's existence, and that it shows text but no credentials,
// also in the log.
func requireFailure(t *testing.T, err error, text string) {
	t.Helper()
	require.Error(t, err)
	require.NotErrorIs(t, err, fs.ErrExist)
	require.NotErrorIs(t, err, fs.ErrNotExist)
	for _, shown := range []string{err.Error(), asynclog.Cause(err)} {
		require.Contains(t, shown, text)
		require.NotRegexp(t, "made-up|Signature=|withheld", shown)
	}
}

// filler is endless content that repeats one byte.
type filler byte

func (f filler) ReadAt(p []byte, _ int64) (int, error) {
	for i := range p {
		p[i] = byte(f)
	}
	return len(p), nil
}

// roundTripper is a transport that uses no network.
type roundTripper func(*http.Request) (*http.Response, error)

func (f roundTripper) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

func TestOpenRejectsBadConfiguration(t *testing.T) {
	const endpoint = "http://127.0.0.1:1"
	for url, want := range map[string]string{
		"":                             "must be like s3://",
		"https://made-up@host/backups": "must be like s3://",
		"s3://user:made-up@backups":    "credentials",
		"s3://user:made-up/x@backups":  "credentials",
		"s3://backups/app?key=made-up": "query",
		"s3:///app":                    "bucket name",
		"s3://backups//":               "element",
		"s3://backups/a/../b":          "element",
	} {
		_, err := Open(url, optionsFor(endpoint))
		require.ErrorContains(t, err, want, url)
		require.NotContains(t, err.Error(), "made-up")
	}
	for _, bad := range []string{"127.0.0.1:1", "ftp://127.0.0.1", "http://a:made-up@127.0.0.1", endpoint + "/made-up"} {
		_, err := Open("s3://backups", optionsFor(bad))
		require.ErrorContains(t, err, "the endpoint must", bad)
		require.NotContains(t, err.Error(), "made-up")
	}
	_, err := Open("s3://backups", Options{Endpoint: endpoint, AccessKey: accessKey})
	require.ErrorContains(t, err, "both AccessKey and SecretKey")
}

func TestOptionsPrecedeEnvironment(t *testing.T) {
	var last *http.Request
	o := Options{AccessKey: accessKey, SecretKey: secretKey, SessionToken: "token"}
	o.Transport = roundTripper(func(r *http.Request) (*http.Response, error) {
		last = r
		return &http.Response{StatusCode: http.StatusNoContent, Body: http.NoBody}, nil
	})
	expect := func(host, region string) {
		require.NoError(t, mustOpen(t, "s3://backups/a/b/", o).Delete(t.Context(), "log/1"))
		require.Equal(t, "http://"+host+"/backups/a/b/log/1", last.URL.String())
		require.Contains(t, last.Header.Get("Authorization"), "/"+region+"/s3/")
		require.Equal(t, "token", last.Header.Get("X-Amz-Security-Token"))
	}
	t.Setenv("AWS_ENDPOINT_URL_S3", "")
	t.Setenv("AWS_REGION", "")
	t.Setenv("AWS_ENDPOINT_URL", "http://127.0.0.1:1")
	t.Setenv("AWS_DEFAULT_REGION", "one")
	expect("127.0.0.1:1", "one")

	t.Setenv("AWS_ENDPOINT_URL_S3", "http://127.0.0.1:2")
	t.Setenv("AWS_REGION", "two")
	expect("127.0.0.1:2", "two")

	o.Endpoint = "http://127.0.0.1:3/"
	o.Region = "three"
	expect("127.0.0.1:3", "three")
}

func TestInvalidNamesAreNotSent(t *testing.T) {
	b := serve(t, func(_ http.ResponseWriter, r *http.Request) { t.Errorf("received %s", r.URL) })
	_, openErr := b.Open(t.Context(), "../1")
	_, listErr := listAll(t.Context(), b, "log", "")
	negativeErr := b.Create(t.Context(), "log/1", filler(0), -1)
	for _, err := range []error{openErr, listErr, negativeErr, b.Delete(t.Context(), ""), createText(t, b, "log/A")} {
		require.ErrorIs(t, err, fs.ErrInvalid)
	}
}

func TestErrorsShowTheirCause(t *testing.T) {
	rejecting := func(status int, code string) http.HandlerFunc {
		return func(w http.ResponseWriter, r *http.Request) { reject(w, r, status, code) }
	}
	for want, handler := range map[string]http.HandlerFunc{
		"NoSuchBucket (HTTP 404); create":       rejecting(404, "NoSuchBucket"),
		"SignatureDoesNotMatch (HTTP 403)":      rejecting(403, "SignatureDoesNotMatch"),
		"ConditionalRequestConflict (HTTP 409)": rejecting(409, "ConditionalRequestConflict"),
		"HTTP 400 without an S3 error code":     rejecting(400, "bad key "+accessKey),
		"HTTP 404 without an S3 error code":     http.NotFound,
		"the server closed the connection": func(_ http.ResponseWriter, r *http.Request) {
			_, _ = io.Copy(io.Discard, r.Body) // unread data would reset the connection
			panic(http.ErrAbortHandler)
		},
	} {
		t.Run(want, func(t *testing.T) {
			for _, err := range errorsOfAllMethods(t, serve(t, handler)) {
				requireFailure(t, err, want)
			}
		})
	}
}

func TestTransportErrorIsNotMissingObject(t *testing.T) {
	o := optionsFor("http://127.0.0.1:1")
	o.Transport = roundTripper(func(*http.Request) (*http.Response, error) { return nil, fs.ErrNotExist })
	_, err := mustOpen(t, "s3://backups", o).Open(t.Context(), "log/1")
	requireFailure(t, err, "s3: open s3://backups/log/1")
}

func TestMissingObject(t *testing.T) {
	b := serve(t, func(w http.ResponseWriter, r *http.Request) { reject(w, r, 404, "NoSuchKey") })
	_, err := b.Open(t.Context(), "log/1")
	require.ErrorIs(t, err, fs.ErrNotExist)
	require.NoError(t, b.Delete(t.Context(), "log/1"))
}

func TestCreateIsConditional(t *testing.T) {
	headers := make(chan http.Header, 1)
	b := serve(t, func(w http.ResponseWriter, r *http.Request) {
		headers <- r.Header
		reject(w, r, 412, "PreconditionFailed")
	})
	require.ErrorIs(t, createText(t, b, "log/1"), fs.ErrExist)
	header := <-headers
	require.Equal(t, "*", header.Get("If-None-Match"))
	require.Equal(t, "HLJR7A1WjeapKbUgxK7Y0Q==", header.Get("Content-MD5"))
}

func TestCreateExplainsRejectedCondition(t *testing.T) {
	b := serve(t, func(w http.ResponseWriter, r *http.Request) { reject(w, r, 501, "NotImplemented") })
	requireFailure(t, createText(t, b, "log/1"), "the provider lacks conditional writes")
}

func TestContentIsNotReadAfterCreate(t *testing.T) {
	var body io.Reader
	o := optionsFor("http://127.0.0.1:1")
	o.Transport = roundTripper(func(r *http.Request) (*http.Response, error) {
		body = r.Body
		return &http.Response{StatusCode: http.StatusPreconditionFailed, Body: http.NoBody}, nil
	})
	require.ErrorIs(t, createText(t, mustOpen(t, "s3://backups", o), "log/1"), fs.ErrExist)
	_, err := body.Read(make([]byte, 1))
	require.ErrorIs(t, err, fs.ErrClosed)
}

// multipartServer returns a bucket whose server rejects the completion of an upload, and a function that returns the
// requests so far. The server calls onPart for each part.
func multipartServer(t *testing.T, onPart func()) (persist.Bucket, func() []string) {
	var mu sync.Mutex
	var requests []string
	b := serve(t, func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body) // a canceled request ends early
		mu.Lock()
		defer mu.Unlock()
		requests = append(requests, strings.TrimSpace(r.Method+" "+r.Header.Get("If-None-Match")))
		switch {
		case r.Method == http.MethodGet:
			reject(w, r, 404, "NoSuchKey")
		case r.Method == http.MethodPut:
			onPart()
		case r.Method == http.MethodDelete:
			w.WriteHeader(http.StatusNoContent)
		case r.URL.Query().Has("uploads"):
			fmt.Fprint(w, "<InitiateMultipartUploadResult><UploadId>7</UploadId></InitiateMultipartUploadResult>")
		default:
			reject(w, r, 200, "PreconditionFailed") // S3 may send the status before it knows the result
		}
	})
	return b, func() []string {
		mu.Lock()
		defer mu.Unlock()
		return requests
	}
}

func TestMultipartCompletionIsConditional(t *testing.T) {
	b, requests := multipartServer(t, func() {})
	require.ErrorIs(t, b.Create(t.Context(), "snapshots/1", filler(0), maxSingleBytes+1), fs.ErrExist)
	require.Equal(t, []string{"GET", "POST", "PUT", "PUT", "PUT", "PUT", "PUT", "POST *", "DELETE"}, requests())
}

func TestCanceledMultipartUploadIsAborted(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	b, requests := multipartServer(t, cancel)
	require.ErrorIs(t, b.Create(ctx, "snapshots/1", filler(0), maxSingleBytes+1), context.Canceled)
	require.Equal(t, []string{"GET", "POST", "PUT", "DELETE"}, requests())
}

func TestAnySizeFitsInParts(t *testing.T) {
	for _, size := range []int64{maxSingleBytes + 1, minPartBytes * maxParts, minPartBytes*maxParts + 1, 5 << 40} {
		require.GreaterOrEqual(t, partBytes(size)*maxParts, size)
	}
}

// serveList returns a bucket whose every listing has the given keys.
func serveList(t *testing.T, truncated bool, keys ...string) persist.Bucket {
	return serve(t, func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintf(w, "<ListBucketResult><IsTruncated>%t</IsTruncated>", truncated)
		for _, key := range keys {
			fmt.Fprintf(w, "<Contents><Key>%s</Key></Contents>", key)
		}
		fmt.Fprint(w, "<NextContinuationToken>next</NextContinuationToken></ListBucketResult>")
	})
}

func TestListIgnoresForeignKeys(t *testing.T) {
	b := serveList(t, false, "app/log/", "app/log/.DS_Store", "app/log/1", "app/log/2", "app/log/log/3", "app2/log/4")
	names, err := listAll(t.Context(), b, "log/", "log/1")
	require.NoError(t, err)
	require.Equal(t, []string{"log/2"}, names)
}

func TestListRejectsUnsortedKeys(t *testing.T) {
	_, err := listAll(t.Context(), serveList(t, false, "app/log/2", "app/log/1"), "log/", "")
	requireFailure(t, err, "ascending order")
}

func TestListReportsCancellationBetweenPages(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	var errs []error
	for _, err := range serveList(t, true, "app/log/1").List(ctx, "log/", "") {
		errs = append(errs, err)
		cancel()
	}
	require.ErrorIs(t, errors.Join(errs...), context.Canceled)
}

func TestTruncatedObjectIsError(t *testing.T) {
	b := serve(t, func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Last-Modified", "Mon, 02 Jan 2006 15:04:05 GMT")
		w.Header().Set("Content-Length", "10")
		fmt.Fprint(w, "text")
	})
	r, err := b.Open(t.Context(), "log/1")
	require.NoError(t, err)
	_, err = io.ReadAll(r)
	requireFailure(t, err, "s3: read s3://backups/app/log/1: unexpected EOF")
	require.NoError(t, r.Close())
}
