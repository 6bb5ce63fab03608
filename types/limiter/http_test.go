package limiter_test

import (
	"context"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/redistest"
	"github.com/residedb/reside/types/limiter"
)

// respond returns a handler that sends only a status.
func respond(status int) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(status) })
}

// get sends a request from addr through the middleware. The limited handler responds with 204.
func get(ctx context.Context, l *limiter.Limiter, o limiter.HTTPOptions, addr string) *httptest.ResponseRecorder {
	w, r := httptest.NewRecorder(), httptest.NewRequestWithContext(ctx, http.MethodGet, "/", nil)
	r.RemoteAddr = addr
	l.Middleware(respond(http.StatusNoContent), o).ServeHTTP(w, r)
	return w
}

func TestMiddlewareHeaders(t *testing.T) {
	l, _ := newLimiter(t, redistest.NewClock(time.Unix(1000, 0)), limiter.Limit{Rate: 2, Per: 3 * time.Second})
	o := limiter.HTTPOptions{Timeout: time.Hour}
	w := get(t.Context(), l, o, "192.0.2.1:1")
	require.Equal(t, http.StatusNoContent, w.Code)
	require.Equal(t, http.Header{
		"Ratelimit-Limit": {"2"}, "Ratelimit-Remaining": {"1"}, "Ratelimit-Reset": {"2"},
		"X-Ratelimit-Limit": {"2"}, "X-Ratelimit-Remaining": {"1"}, "X-Ratelimit-Reset": {"1002"},
	}, w.Header())

	get(t.Context(), l, o, "192.0.2.1:2")
	w = get(t.Context(), l, o, "192.0.2.1:3")
	require.Equal(t, http.StatusTooManyRequests, w.Code)
	require.Equal(t, "2", w.Header().Get("Retry-After"))
	require.Equal(t, "3", w.Header().Get("Ratelimit-Reset"))
	require.Equal(t, http.StatusNoContent, get(t.Context(), l, o, "192.0.2.2:1").Code)

	o.Key, o.Denied = func(*http.Request) string { return "192.0.2.1" }, respond(http.StatusTeapot)
	require.Equal(t, http.StatusTeapot, get(t.Context(), l, o, "192.0.2.3:1").Code)
}

func TestMiddlewareStoreErrors(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, s := newLimiter(t, nil, limiter.Limit{Rate: 1, Per: time.Hour})
		var reported error
		failOpen := limiter.HTTPOptions{OnError: func(_ *http.Request, err error) bool { reported = err; return true }}

		canceled, cancel := context.WithCancel(t.Context())
		cancel()
		get(canceled, l, failOpen, "k")
		require.Equal(t, http.StatusTooManyRequests, get(canceled, l, failOpen, "k").Code)

		require.NoError(t, s.Update(t.Context(), func(context.Context, *store.Tx) error { // blocks the key
			require.Equal(t, http.StatusServiceUnavailable, get(t.Context(), l, limiter.HTTPOptions{}, "k").Code)
			require.Equal(t, http.StatusNoContent, get(t.Context(), l, failOpen, "k").Code)
			return nil
		}, "rate:k"))
		require.ErrorIs(t, reported, context.DeadlineExceeded)
	})
}

func TestMiddlewareInvalidOptions(t *testing.T) {
	l, _ := newLimiter(t, nil, limiter.Limit{Rate: 1})
	o := limiter.HTTPOptions{Timeout: 5, OnError: func(*http.Request, error) bool { return true }}
	w := get(t.Context(), l, o, "k")
	require.Equal(t, http.StatusInternalServerError, w.Code)
	require.Contains(t, w.Body.String(), "Timeout is 5ns")
	require.HTTPBodyContains(t, l.Middleware(nil, limiter.HTTPOptions{}).ServeHTTP, http.MethodGet, "/", nil, "is nil")
}

func TestKeyByIP(t *testing.T) {
	for addr, want := range map[string]string{
		"192.0.2.1:80":              "192.0.2.1",
		"192.0.2.1":                 "192.0.2.1",
		"[::ffff:192.0.2.1]:80":     "192.0.2.1",
		"[2001:db8:1:2:3:4:5:6]:80": "2001:db8:1:2::/64",
		"[fe80::1%eth0]:80":         "fe80::/64",
		"@":                         "@",
	} {
		r := &http.Request{RemoteAddr: addr, Header: http.Header{"X-Forwarded-For": {"192.0.2.9"}}}
		require.Equal(t, want, limiter.KeyByIP(r))
	}
}
