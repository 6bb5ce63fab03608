package debug

import (
	"crypto/sha256"
	"crypto/subtle"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strings"
)

const localOnly = "This page has no password, so it answers only on its own machine, as localhost and without a proxy. " +
	"Set Options.Password (reside serve: debug-page-password), or Options.Unprotected if the program authenticates " +
	"requests itself."

// authorize reports whether r may use the page. If not, it has written the refusal to w.
func (h *Handler) authorize(w http.ResponseWriter, r *http.Request) bool {
	if h.opts.Password == "" {
		if h.opts.Unprotected || isLocal(r) {
			return true
		}
		http.Error(w, localOnly, http.StatusForbidden)
		return false
	}

	// With digests, the time that the comparison takes does not reveal the password's length either.
	_, password, _ := r.BasicAuth()
	got := sha256.Sum256([]byte(password))
	want := sha256.Sum256([]byte(h.opts.Password))
	if subtle.ConstantTimeCompare(got[:], want[:]) == 1 {
		return true
	}
	w.Header().Set("WWW-Authenticate", `Basic realm="Reside", charset="UTF-8"`)
	http.Error(w, "This page needs a password.", http.StatusUnauthorized)
	return false
}

var proxyHeaders = []string{"Forwarded", "Via", "X-Forwarded-For", "X-Forwarded-Host", "X-Forwarded-Proto", "X-Real-Ip"}

// isLocal reports whether r comes from a user of this machine.
func isLocal(r *http.Request) bool {
	// A reverse proxy on this machine connects from loopback too. By default nginx adds no header, but it uses HTTP/1.0,
	// which no browser does.
	hasHeader := func(name string) bool { return len(r.Header[name]) > 0 }
	if slices.ContainsFunc(proxyHeaders, hasHeader) || !r.ProtoAtLeast(1, 1) {
		return false
	}

	// A web site can reach the page through the user's browser, by making its own name resolve to a loopback address
	// (DNS rebinding). The request then has that name.
	if !isLoopback(r.Host) {
		return false
	}
	_, unix := r.Context().Value(http.LocalAddrContextKey).(*net.UnixAddr)
	return unix || isLoopback(r.RemoteAddr)
}

// isLoopback reports whether address, whose port is optional, has the host localhost or a loopback address.
func isLoopback(address string) bool {
	host := (&url.URL{Host: address}).Hostname()
	ip, _ := netip.ParseAddr(host)
	return ip.IsLoopback() || strings.EqualFold(host, "localhost")
}
