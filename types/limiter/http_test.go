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
	"github.com/residedb/reside/types"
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
	if o.Key == nil {
		o.Key = limiter.KeyByIP
	}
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

func TestFailOpenDoesNotWaitDuringOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, s, log := newLoggingLimiter(t, limiter.Limit{Rate: 3, Per: time.Hour})
		calls := 0
		onError := func(allow bool) limiter.HTTPOptions {
			return limiter.HTTPOptions{OnError: func(_ *http.Request, err error) bool {
				require.ErrorIs(t, err, context.DeadlineExceeded)
				calls++
				return allow
			}}
		}
		require.NoError(t, s.Update(t.Context(), func(context.Context, *store.Tx) error { // blocks the key
			start := time.Now()
			for range 100 {
				require.Equal(t, http.StatusNoContent, get(t.Context(), l, onError(true), "secret").Code)
			}
			require.Equal(t, 3*time.Second, time.Since(start))
			require.Equal(t, http.StatusServiceUnavailable, get(t.Context(), l, onError(false), "secret").Code)
			require.Equal(t, 4*time.Second, time.Since(start), "expected a fail-closed request to ask the store")
			synctest.Wait()
			for range 100 {
				get(t.Context(), l, onError(true), "secret")
			}
			require.Equal(t, 4*time.Second, time.Since(start), "expected a failed probe to leave the breaker open")
			return nil
		}, "rate:secret"))
		synctest.Wait()
		w := get(t.Context(), l, onError(true), "secret")
		require.Equal(t, "1", w.Header().Get("Ratelimit-Remaining"), "expected one probe and this request to count")
		require.Equal(t, 201, calls)
		text := log()
		require.Contains(t, text, `cannot check a request" limit=rate: error="context deadline exceeded" served=true`)
		require.NotContains(t, text, "secret")
	})
}

func TestBadKeyDoesNotDisableTheLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, s := newLimiter(t, nil, limiter.Limit{Rate: 1})
		require.NoError(t, types.NewString[string](s, "rate:bad").Set(t.Context(), "text"))
		failOpen := limiter.HTTPOptions{OnError: func(*http.Request, error) bool { return true }}
		allow(t, l, 1)
		for range 10 {
			get(t.Context(), l, failOpen, "bad")
		}
		require.Equal(t, http.StatusTooManyRequests, get(t.Context(), l, failOpen, "k").Code)
	})
}

func TestStackedLimitsReportTheTighter(t *testing.T) {
	daily := limiter.Limit{Rate: 1, Per: 24 * time.Hour}
	for _, limits := range [][]limiter.Limit{
		{daily, {Rate: 100}}, {{Rate: 100}, daily}, {daily, {Rate: 1}}, {{Rate: 1}, daily},
	} {
		h, w := respond(http.StatusNoContent), httptest.NewRecorder()
		for _, limit := range limits {
			l, _ := newLimiter(t, redistest.NewClock(time.Unix(1000, 0)), limit)
			h = l.Middleware(h, limiter.HTTPOptions{Key: limiter.KeyByIP, Timeout: time.Hour})
		}
		h.ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/", nil))
		require.Equal(t, http.Header{
			"Ratelimit-Limit": {"1"}, "Ratelimit-Remaining": {"0"}, "Ratelimit-Reset": {"86400"},
			"X-Ratelimit-Limit": {"1"}, "X-Ratelimit-Remaining": {"0"}, "X-Ratelimit-Reset": {"87400"},
		}, w.Header(), "%+v", limits)
	}
}

func TestMiddlewarePanicsOnInvalidArguments(t *testing.T) {
	l, _ := newLimiter(t, nil, limiter.Limit{Rate: 1})
	next := respond(http.StatusOK)
	require.Panics(t, func() { l.Middleware(next, limiter.HTTPOptions{}) })
	require.Panics(t, func() { l.Middleware(next, limiter.HTTPOptions{Key: limiter.KeyByIP, Timeout: 5}) })
	require.Panics(t, func() {
		s := store.New(store.Options{})
		handler := next
		for _, per := range []time.Duration{time.Second, time.Hour} {
			l, _ := limiter.New(s, "rate:", limiter.Limit{Rate: 5, Per: per})
			handler = l.Middleware(handler, limiter.HTTPOptions{Key: limiter.KeyByIP})
		}
	})
	require.Panics(t, func() { l.Middleware(nil, limiter.HTTPOptions{Key: limiter.KeyByIP}) })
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
