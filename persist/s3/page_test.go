package s3

import (
	"context"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/persist"
	backups "github.com/residedb/reside/persist/bucket"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/debug"
)

// divertedBucket sends its uploads to another bucket once diverted is closed.
type divertedBucket struct {
	persist.Bucket
	to       persist.Bucket
	diverted chan struct{}
}

func (b divertedBucket) Create(ctx context.Context, name string, content io.ReaderAt, size int64) error {
	select {
	case <-b.diverted:
		return b.to.Create(ctx, name, content, size)
	default:
		return b.Bucket.Create(ctx, name, content, size)
	}
}

func TestDebugPageNamesTheFailure(t *testing.T) {
	rejecting := func(status int, code string) roundTripper {
		return transportTo(func(w http.ResponseWriter, r *http.Request) { reject(w, r, status, code) })
	}
	for want, transport := range map[string]roundTripper{
		"AccessDenied (HTTP 403)": rejecting(http.StatusForbidden, "AccessDenied"),
		"NoSuchBucket (HTTP 404)": rejecting(http.StatusNotFound, "NoSuchBucket"),
		syscall.ECONNREFUSED.Error(): func(*http.Request) (*http.Response, error) {
			return nil, &net.OpError{Op: "dial", Net: "tcp", Err: syscall.ECONNREFUSED}
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			o := optionsFor("http://127.0.0.1:1")
			o.Transport = transport
			b := divertedBucket{backups.Dir(t.TempDir()), mustOpen(t, "s3://backups/app", o), make(chan struct{})}
			s := openStore(t, t.TempDir(), store.Backup{To: b})
			h := debug.NewHandler(s, debug.Options{Unprotected: true})
			defer func() { _ = h.Close() }()
			require.NoError(t, s.SyncBackup(t.Context()))
			close(b.diverted)
			increment(t, s)
			time.Sleep(time.Minute)

			w := httptest.NewRecorder()
			h.ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/", nil))
			require.Contains(t, w.Body.String(), want)
			require.NotRegexp(t, "made-up|Signature=|withheld", w.Body.String())
		})
	}
}
