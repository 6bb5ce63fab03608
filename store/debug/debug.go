// Package debug serves a web page about a store: plots of its load, its memory by type and key prefix, slow
// calls, persistence, replication, clients, caches, tables with their records, queues with their jobs, and a key
// browser.
//
//	h := debug.NewHandler(s, debug.Options{ShowKeys: true})
//	defer h.Close()
//	mux.Handle("/debug/reside/", h)
//
// Importing the package registers nothing and collects nothing. The page needs no JavaScript and no internet access.
// It shows keys and values only if [Options] allow it, and is read-only unless [Options.ManageQueues] or
// [Options.ManageTables] is set. Without [Options.Password], it answers only requests from its own machine.
package debug

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/residedb/reside/internal/bridge"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/engine/protected"
	"github.com/residedb/reside/internal/handles"
	"github.com/residedb/reside/internal/sharding"
	"github.com/residedb/reside/store"
)

// Options configure a [Handler]. The zero value is read-only, shows neither keys nor values, and answers only
// requests from its own machine.
type Options struct {
	// ShowKeys enables the key browser, and shows key prefixes, the biggest keys, the keys of slow typed calls and the
	// names that clients have given themselves. It also shows the keys of records, the prefixes of queues and tables,
	// the unique IDs of jobs, the names of queues and tables that this program does not use, and those of such queues'
	// schedules. The default is false.
	ShowKeys bool
	// ShowValues also shows values, including records, hash fields and set members, and the texts that can contain
	// them: the arguments of slow commands, the headers of jobs, and error messages. It requires ShowKeys. The
	// default is false.
	ShowValues bool
	// Password enables HTTP basic authentication, with any user name. Browsers send the password in the clear unless
	// the page is served over TLS. The default is no password. The page then answers only requests from a loopback
	// address or a UNIX socket that are for localhost or a loopback address, and that no proxy has forwarded.
	Password string
	// Unprotected makes a page without Password answer all requests. Set it only if the program or a proxy
	// authenticates them first. The default is false.
	Unprotected bool
	// SlowThreshold is the duration from which a typed call is listed as slow. It includes waits for locks and for the
	// disk, but not the time for which a blocking call waits for data. A negative value disables the list. RESP
	// servers have their own threshold, slowlog-log-slower-than. A remote store or a cluster node has no such list, so
	// the value must not be positive there. The default is 10 ms.
	SlowThreshold time.Duration
	// ManageQueues adds buttons that retry dead letters, cancel a waiting or running job, and pause or resume a queue.
	// The buttons that retry many dead letters select only errors that the page shows, so they need ShowValues. The
	// handler rejects forms from other origins, and logs each action if the store has a Logger. ManageQueues requires
	// Password or Unprotected. The default is false.
	ManageQueues bool
	// ManageTables adds forms that correct, remove or add one record of a table that is open in this process. A change
	// goes through the table's Go type and indexes, keeps the TTL, fails if the record has changed since the form was
	// loaded, and is logged as a warning. The handler retains and lists up to 16 MiB of removed records for an hour,
	// so that a removal can be undone. It requires ShowValues, and Password or Unprotected. The default is false.
	ManageTables bool
}

// check returns an error if an option could have no effect.
func (o *Options) check(remote bool) error {
	authenticates := o.Password != "" || o.Unprotected
	switch {
	case o.SlowThreshold > 0 && remote:
		return errors.New("debug: the calls of a remote store or a cluster node are not timed; remove Options.SlowThreshold")
	case o.ShowValues && !o.ShowKeys:
		return errors.New("debug: Options.ShowValues requires Options.ShowKeys")
	case o.ManageTables && !o.ShowValues:
		return errors.New("debug: Options.ManageTables requires Options.ShowKeys and Options.ShowValues")
	case o.ManageTables && !authenticates:
		return errors.New("debug: Options.ManageTables requires Options.Password, which is empty")
	case o.ManageQueues && !authenticates:
		return errors.New("debug: Options.ManageQueues requires Options.Password, which is empty")
	}
	return nil
}

const (
	defaultSlowThreshold = 10 * time.Millisecond
	maxRenders           = 2 // pages that a Handler builds concurrently; other requests wait
)

// A Handler serves the debug page of one store. It ignores the path of a request, and its links change only the query,
// so it can be mounted at any path, with or without [http.StripPrefix]. It is safe for concurrent use.
type Handler struct {
	store     *store.Store
	eng       *engine.Engine
	opts      Options
	remote    bool
	node      sharding.Node // nil unless the store belongs to a cluster node
	defaultDB int
	renders   chan struct{}        // a semaphore
	observer  *engine.CallObserver // nil for a remote store
	history   history
	slow      slowCalls
	queues    *queueMonitor
	tables    tableFinder

	token       string // a secret in every form, which other sites cannot read; see newToken
	outcomes    recentOutcomes
	removals    removals
	actionCount atomic.Uint64

	closeOnce  sync.Once
	closed     chan struct{}
	stopQueues context.CancelFunc
	collector  sync.WaitGroup
}

// NewHandler returns a handler for all databases of s, and starts collecting statistics in the background. Collection
// ends when the handler or the store is closed. NewHandler panics if the options are invalid.
func NewHandler(s *store.Store, o Options) *Handler {
	remote := bridge.Target(s).Remote != nil
	if err := o.check(remote); err != nil {
		panic(err)
	}
	o.SlowThreshold = cmp.Or(o.SlowThreshold, defaultSlowThreshold)
	h := &Handler{
		store: s, eng: bridge.Engine(s), opts: o, node: bridge.Node(s), token: rand.Text(),
		remote: remote, defaultDB: bridge.Target(s).DB,
		renders: make(chan struct{}, maxRenders), closed: make(chan struct{}), queues: newQueueMonitor(s),
	}
	h.tables = tableFinder{
		searching: make(chan struct{}, 1), found: map[handles.TableName]bool{},
		scan: keyScan{target: bridge.Target(s), family: protected.Table},
	}
	if h.opts.ManageTables {
		bridge.Handles(s).Tables.Retain()
	}
	ctx, stop := context.WithCancel(h.eng.Context())
	h.stopQueues = stop
	h.collector.Go(h.eng.Contained("debug page statistics", func() { h.queues.run(ctx) }))
	if !h.remote {
		h.observeCalls()
		h.collector.Go(h.eng.Contained("debug page statistics", h.collect))
	}
	return h
}

// Close stops collecting statistics, and drops the removed records that the page could restore. Later requests get
// status 503. It does not close the store, always returns nil, and may be called more than once.
func (h *Handler) Close() error {
	h.closeOnce.Do(func() { close(h.closed) })
	h.stopQueues()
	h.collector.Wait()
	h.removals.clear()
	return nil
}

// ServeHTTP implements [http.Handler]. It accepts GET and HEAD, and also POST if [Options] allow changes.
func (h *Handler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	header := w.Header()
	header.Set("Content-Security-Policy", assets().policy)
	header.Set("X-Content-Type-Options", "nosniff")
	header.Set("Referrer-Policy", "no-referrer")
	header.Set("Cross-Origin-Resource-Policy", "same-origin")
	header.Set("Cache-Control", "no-store")
	if !h.authorize(w, r) {
		return
	}
	allowed := "GET, HEAD"
	if h.opts.ManageQueues || h.opts.ManageTables {
		allowed += ", POST"
		// Over plain HTTP, browsers omit Sec-Fetch-Site, so only the header Origin identifies the page's own forms.
		// With the policy no-referrer, that header would be "null".
		header.Set("Referrer-Policy", "same-origin")
		if r.Method == http.MethodPost {
			h.serveAction(w, r)
			return
		}
	}
	if r.Method != http.MethodGet && r.Method != http.MethodHead {
		header.Set("Allow", allowed)
		http.Error(w, cmp.Or(h.readOnlyReason(), "The method is not allowed."), http.StatusMethodNotAllowed)
		return
	}
	select {
	case h.renders <- struct{}{}:
	case <-r.Context().Done():
		http.Error(w, interruption(r.Context().Err())+".", http.StatusServiceUnavailable)
		return
	}
	var status int
	var body []byte
	err := h.eng.Contain("debug page", func() (err error) {
		defer func() { <-h.renders }() // before the write, so that a slow client does not delay others
		status, body, err = h.render(r.Context(), r.URL.Query())
		return err
	})
	if err != nil {
		http.Error(w, "The page cannot be rendered.", http.StatusInternalServerError)
		return
	}
	header.Set("Content-Type", "text/html; charset=utf-8")
	w.WriteHeader(status)
	if r.Method == http.MethodGet {
		_, _ = w.Write(body) // fails only if the client has left
	}
}
