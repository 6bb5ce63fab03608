package s3

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"
)

// forEachPage runs test in a synctest bubble with each of several successful responses that are not from S3.
func forEachPage(t *testing.T, test func(t *testing.T, page http.HandlerFunc)) {
	const html = "<html><body>Back soon</body></html>"
	for name, page := range map[string]http.HandlerFunc{
		"empty":    func(http.ResponseWriter, *http.Request) {},
		"text":     func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "OK") },
		"HTML":     func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, html) },
		"XML":      func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "<Status><Bucket>b</Bucket></Status>") },
		"accepted": func(w http.ResponseWriter, r *http.Request) { w.WriteHeader(http.StatusAccepted) },
		"static file": func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Last-Modified", "Mon, 02 Jan 2006 15:04:05 GMT")
			w.Header().Set("Content-Length", fmt.Sprint(len(html)))
			w.Header().Set("ETag", `"1"`)
			fmt.Fprint(w, html)
		},
	} {
		t.Run(name, func(t *testing.T) { synctest.Test(t, func(t *testing.T) { test(t, page) }) })
	}
}

func TestPageFailsAllMethods(t *testing.T) {
	forEachPage(t, func(t *testing.T, page http.HandlerFunc) {
		for _, err := range errorsOfAllMethods(t, simulate(t, page)) {
			requireFailure(t, err, "not from S3")
			require.False(t, temporary(t, err))
		}
	})
}

func TestPageDoesNotEndListing(t *testing.T) {
	forEachPage(t, func(t *testing.T, page http.HandlerFunc) {
		b := simulate(t, func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Query().Has("continuation-token") {
				page(w, r)
				return
			}
			fmt.Fprint(w, "<ListBucketResult><IsTruncated>true</IsTruncated>",
				"<NextContinuationToken>next</NextContinuationToken></ListBucketResult>")
		})
		_, err := listAll(t.Context(), b, "log/", "")
		requireFailure(t, err, "not from S3")
	})
}

func TestPageFailsMultipartUpload(t *testing.T) {
	forEachPage(t, func(t *testing.T, page http.HandlerFunc) {
		b := simulate(t, func(w http.ResponseWriter, r *http.Request) {
			switch r.Method {
			case http.MethodGet:
				reject(w, r, 404, "NoSuchKey")
			case http.MethodPost:
				page(w, r)
			}
		}).(*bucket)
		requireFailure(t, b.Create(t.Context(), "snapshots/1", filler(0), maxSingleBytes+1), "not from S3")
		require.ErrorIs(t, b.completeUpload(t.Context(), "app/snapshots/1", "7", filler(0), 1), errNotS3)
	})
}

func TestPageIsNotCachedAsRegion(t *testing.T) {
	t.Setenv("AWS_REGION", "")
	t.Setenv("AWS_DEFAULT_REGION", "")
	forEachPage(t, func(t *testing.T, page http.HandlerFunc) {
		o := optionsFor("http://127.0.0.1:1")
		o.Region = ""
		var authorization string
		o.Transport = transportTo(func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Query().Has("location") {
				page(w, r)
				return
			}
			authorization = r.Header.Get("Authorization")
			w.WriteHeader(http.StatusNoContent)
		})
		b := mustOpen(t, "s3://backups", o)
		requireFailure(t, b.Delete(t.Context(), "log/1"), "not from S3")
		page = func(w http.ResponseWriter, _ *http.Request) {
			fmt.Fprint(w, "<LocationConstraint>north</LocationConstraint>")
		}
		require.NoError(t, b.Delete(t.Context(), "log/1"))
		require.Contains(t, authorization, "/north/s3/")
	})
}

func TestCreateWithoutETagIsConfirmed(t *testing.T) {
	var stored string
	b := simulate(t, func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.Method == http.MethodPut:
		case stored == "":
			reject(w, r, 404, "NoSuchKey")
		default:
			sendObject(w, r, []byte(stored))
		}
	})
	content := strings.Repeat("a", 2000)
	create := func() error { return b.Create(t.Context(), "log/1", strings.NewReader(content), 2000) }
	for _, stored = range []string{"", "b" + content[1:], content + "a"} {
		requireFailure(t, create(), "not from S3")
	}
	stored = content
	require.NoError(t, create())
}

func TestCreateWithETagIsOneRequest(t *testing.T) {
	requests := 0
	b := simulate(t, func(w http.ResponseWriter, _ *http.Request) {
		requests++
		w.Header().Set("ETag", `"1"`)
	})
	require.NoError(t, createText(t, b, "log/1"))
	require.Equal(t, 1, requests)
}

func TestObjectWithoutEndIsRejected(t *testing.T) {
	b := serve(t, func(w http.ResponseWriter, _ *http.Request) {
		setObjectHeader(w)
		w.Header().Set("Transfer-Encoding", "identity") // the server ends the body by closing the connection
		fmt.Fprint(w, "text")
	})
	_, err := b.Open(t.Context(), "log/1")
	requireFailure(t, err, "not from S3")
}
