package serve

import (
	"errors"
	"fmt"
	"log/slog"
	"math"
	"net"
	"net/http"
	"net/netip"
	"strings"
	"time"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/debug"
	"github.com/residedb/reside/store/resp"
)

// debugPage configures the debug page.
type debugPage struct {
	addr         string        // "" disables the page
	shown        debug.Options // only ShowKeys and ShowValues are set
	password     string
	manageQueues bool
}

// shownData maps the values of debug-page-show to the page's options.
var shownData = map[string]debug.Options{"no": {}, "keys": {ShowKeys: true}, "values": {ShowKeys: true, ShowValues: true}}

func (d *debugPage) setAddr(v string) error {
	if _, port, err := net.SplitHostPort(v); v != "" && (err != nil || number(new(int), 0, math.MaxUint16)(port) != nil) {
		return errors.New("must be an address such as :8080 or 10.0.0.1:8080")
	}
	d.addr = v
	return nil
}

// planDebugPage returns an error if other machines could open the debug page without a password, or if it
// should manage queues without one.
func (p *Plan) planDebugPage() error {
	if p.page.addr == "" && (p.page.password != "" || p.page.shown.ShowKeys) {
		p.console.Notef("warning: there is no debug page, because debug-page is not set")
	}
	if p.page.manageQueues && p.page.password == "" {
		return p.last["debug-page-manage-queues"].Invalid(errors.New("requires debug-page-password"))
	}
	if host, _, _ := net.SplitHostPort(p.page.addr); host != "" && !IsLoopbackHost(host) && p.page.password == "" {
		return p.last["debug-page"].Invalid(errors.New("an address other than loopback requires debug-page-password"))
	}
	return nil
}

// IsLoopbackHost reports whether host is localhost or a loopback address.
func IsLoopbackHost(host string) bool {
	if strings.EqualFold(host, "localhost") {
		return true
	}
	ip, err := netip.ParseAddr(host)
	return err == nil && ip.IsLoopback()
}

// listenDebugPage returns the listener of the debug page, or nil if the page is disabled.
func (p *Plan) listenDebugPage() (net.Listener, error) {
	if p.page.addr == "" {
		return nil, nil
	}
	l, err := resp.Listen(p.page.addr)
	if err != nil {
		return nil, p.last["debug-page"].Invalid(err)
	}
	return l, nil
}

// serveDebugPage serves the debug page of s on l, which may be nil, until stop is called.
func (p *Plan) serveDebugPage(l net.Listener, s *store.Store) (stop func()) {
	if l == nil {
		return func() {}
	}
	options := p.page.shown
	options.Password = p.page.password
	options.ManageQueues = p.page.manageQueues
	fmt.Fprintf(p.Out, "The debug page is at http://%s/\n", l.Addr())
	return DebugPage(l, s, options, p.Store.Logger)
}

// DebugPage serves the debug page of s on l until stop is called.
func DebugPage(l net.Listener, s *store.Store, options debug.Options, logger *slog.Logger) (stop func()) {
	page := debug.NewHandler(s, options)
	srv := &http.Server{
		Handler: page, ErrorLog: slog.NewLogLogger(logger.Handler(), slog.LevelWarn),
		ReadTimeout: time.Minute, WriteTimeout: time.Minute, MaxHeaderBytes: 64 << 10,
	}
	go func() {
		if err := srv.Serve(l); !errors.Is(err, http.ErrServerClosed) {
			logger.Warn("the debug page has stopped", "error", err)
		}
	}()
	return func() {
		_ = srv.Close()
		_ = page.Close()
	}
}
