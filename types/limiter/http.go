package limiter

import (
	"cmp"
	"context"
	"net/http"
	"net/netip"
	"strconv"
	"time"

	"github.com/residedb/reside/internal/bridge"
)

// HTTPOptions configures [Limiter.Middleware].
type HTTPOptions struct {
	// Key returns the key whose bucket a request uses. It is required. Use [KeyByIP] if clients connect directly.
	// Behind a proxy, read the header that the proxy sets, or return the ID of the authenticated user.
	Key func(r *http.Request) string
	// Denied writes the response to a request that exceeds the limit. The headers are already set. The default
	// responds with 429 Too Many Requests.
	Denied http.Handler
	// OnError is called if the store fails or times out. If it returns true, the request is served without a limit;
	// otherwise the response is 503 Service Unavailable. The error is also logged. The default returns false.
	//
	// After three slow failures in a row for which it returned true, OnError is called at once, with the last error.
	// If it returns true again, the request does not wait. One call at a time probes the store until it answers.
	OnError func(r *http.Request, err error) (allow bool)
	// Timeout limits how long a request waits for the store. It must be at least one millisecond. The default is one
	// second.
	Timeout time.Duration
}

// Middleware returns a handler that takes one token for each request, and passes the allowed requests to next. It sets
// these response headers, with times rounded up to seconds:
//
//	RateLimit-Limit, X-RateLimit-Limit            the burst
//	RateLimit-Remaining, X-RateLimit-Remaining    the number of tokens left
//	RateLimit-Reset                               the seconds until the bucket is full
//	X-RateLimit-Reset                             the Unix time at which the bucket is full
//	Retry-After                                   the seconds until the next token, if the request is denied
//
// If a request is subject to several limits, the first five headers describe the one with the fewest tokens left.
//
// Like [http.Handle], Middleware panics if its arguments are invalid: next or o.Key is nil, or o.Timeout is too short.
// It also panics if next is the middleware of another limit with the same prefix, which would refill l's buckets.
func (l *Limiter) Middleware(next http.Handler, o HTTPOptions) http.Handler {
	o.Timeout = cmp.Or(o.Timeout, time.Second)
	switch {
	case next == nil:
		panic("limiter: Middleware: the next handler is nil")
	case o.Key == nil:
		panic("limiter: Middleware: HTTPOptions.Key is required: set it to limiter.KeyByIP if clients connect directly, " +
			"or to a function that reads the header that your proxy sets")
	case o.Timeout < time.Millisecond:
		panic("limiter: Middleware: HTTPOptions.Timeout is " + o.Timeout.String() + ", but must be at least 1ms")
	}
	if inner, ok := next.(*middleware); ok && l.conflictsWith(inner.limiter) {
		panic("limiter: Middleware: two limits share their buckets, so only the higher would apply; " +
			"pass both to one call of limiter.New, or give each its own prefix")
	}
	if o.Denied == nil {
		o.Denied = http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			fail(w, http.StatusTooManyRequests)
		})
	}
	if o.OnError == nil {
		o.OnError = func(*http.Request, error) bool { return false }
	}
	return &middleware{limiter: l, next: next, HTTPOptions: o}
}

type middleware struct {
	limiter *Limiter
	next    http.Handler
	HTTPOptions
}

func (m *middleware) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	// The request's cancellation is ignored. Otherwise a client could cause an error, and so avoid the limit.
	l := m.limiter
	ctx := context.WithoutCancel(r.Context())
	key := m.Key(r)
	outage := l.breaker.outage()
	if outage != nil && m.OnError(r, outage) {
		l.probe(ctx, key, m.Timeout)
		m.serveUnchecked(w, r, outage, true)
		return
	}
	result, slow, err := l.allowWithin(ctx, key, m.Timeout)
	if err != nil {
		allow := outage == nil && m.OnError(r, err) // OnError is called once for a request
		if allow && slow {
			l.breaker.fail(err)
		}
		m.serveUnchecked(w, r, err, allow)
		return
	}
	l.setHeaders(w.Header(), result)
	if result.granted {
		m.next.ServeHTTP(w, r)
	} else {
		m.Denied.ServeHTTP(w, r)
	}
}

// serveUnchecked serves or rejects a request whose limit could not be checked.
func (m *middleware) serveUnchecked(w http.ResponseWriter, r *http.Request, err error, allow bool) {
	m.limiter.log("limiter: cannot check a request", err, "served", allow)
	if allow {
		m.next.ServeHTTP(w, r)
	} else {
		fail(w, http.StatusServiceUnavailable)
	}
}

func fail(w http.ResponseWriter, status int) { http.Error(w, http.StatusText(status), status) }

// roundUp is added to a time before it is truncated to seconds.
const roundUp = time.Second - 1

func seconds(d time.Duration) int64 { return int64((d + roundUp) / time.Second) }

// setHeaders describes r in h.
func (l *Limiter) setHeaders(h http.Header, r reservation) {
	if !r.granted {
		h.Set("Retry-After", strconv.FormatInt(seconds(r.delay), 10))
	}
	for i := range l.numRules() {
		l.describeBucket(h, l.ruleAt(i), r.chargeAt(i).after.debt)
	}
}

// describeBucket describes a bucket with the given debt in h, unless h describes a tighter limit.
func (l *Limiter) describeBucket(h http.Header, r *rule, debt span) {
	tokens, reset := r.status(debt)
	if hasTighterLimit(h, tokens, seconds(reset)) {
		return
	}
	limit := strconv.Itoa(r.burst)
	remaining := strconv.Itoa(tokens)
	h.Set("Ratelimit-Limit", limit)
	h.Set("Ratelimit-Remaining", remaining)
	h.Set("Ratelimit-Reset", strconv.FormatInt(seconds(reset), 10))
	h.Set("X-Ratelimit-Limit", limit)
	h.Set("X-Ratelimit-Remaining", remaining)
	h.Set("X-Ratelimit-Reset", strconv.FormatInt(bridge.Engine(l.store).Wall().Add(reset+roundUp).Unix(), 10))
}

// hasTighterLimit reports whether h describes a limit that has fewer tokens left, or as many and a later reset.
func hasTighterLimit(h http.Header, remaining int, reset int64) bool {
	text := h.Get("Ratelimit-Remaining")
	if text == "" { // the usual case, for which Atoi would allocate an error
		return false
	}
	otherRemaining, err := strconv.Atoi(text)
	otherReset, _ := strconv.ParseInt(h.Get("Ratelimit-Reset"), 10, 64)
	if err != nil {
		return false
	}
	if otherRemaining != remaining {
		return otherRemaining < remaining
	}
	return otherReset > reset
}

// KeyByIP returns the IP address of the request's connection. For IPv6 it returns the /64 network, because one client
// usually controls all of its addresses. If r.RemoteAddr is not an IP address, KeyByIP returns it unchanged.
//
// It ignores headers such as X-Forwarded-For, which any client can set. Behind a proxy all requests therefore have the
// same key: set [HTTPOptions.Key] to a function that reads the header that your proxy sets.
func KeyByIP(r *http.Request) string {
	addr, err := netip.ParseAddr(r.RemoteAddr) // other middleware may have removed the port
	if err != nil {
		withPort, err := netip.ParseAddrPort(r.RemoteAddr)
		if err != nil {
			return r.RemoteAddr
		}
		addr = withPort.Addr()
	}
	addr = addr.Unmap()
	if addr.Is4() {
		return addr.String()
	}
	return netip.PrefixFrom(addr, 64).Masked().String()
}
