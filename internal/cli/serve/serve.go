// Package serve runs a server process: it opens the listeners and the store, serves clients, and shuts down
// gracefully. A Plan configures it from a redis.conf.
package serve

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"time"

	"github.com/residedb/reside/internal/bridge"
	"github.com/residedb/reside/internal/persist/vfs"
	"github.com/residedb/reside/internal/server"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/resp"
)

// Options configures the store and the server.
type Options struct {
	Dir   string // empty for an in-memory store
	Store store.Options
	Resp  server.Options
	Out   io.Writer // receives human-readable status messages
}

// Run runs the configured server until a client sends SHUTDOWN or a signal arrives on stop. Canceling ctx
// interrupts only the loading of the data.
func (p *Plan) Run(ctx context.Context, stop <-chan os.Signal) error {
	hangups := Hangups()
	if p.inDir(p.logFile) || p.inDir(p.socket.Socket) {
		_, _ = vfs.OS(p.Dir) // creates the directory; its first use reports a failure
	}
	handler, err := p.logHandler()
	if err != nil {
		return err
	}
	p.Store.Logger = slog.New(handler)
	p.Out = slog.NewLogLogger(handler, slog.LevelInfo).Writer()
	fmt.Fprintln(p.Out, p.Outline())
	if err := p.Resp.Check(); err != nil {
		return err
	}
	primary, _ := p.Resp.Primary() // Check has reported any error
	p.Store.Follower = primary != ""
	p.listeners.out = p.Out
	p.listeners.served = make(chan error, 1)
	// Listen first, so that clients which connect during recovery wait.
	if err := p.listeners.update(p.endpoints(&p.network)); err != nil {
		return err
	}
	defer func() { remove(p.listeners.open) }()
	page, err := p.listenDebugPage()
	if err != nil {
		return err
	}
	if page != nil {
		defer func() { _ = page.Close() }()
	}
	s, err := p.openOrImport(ctx)
	if err != nil {
		if ctx.Err() != nil { // a signal interrupted recovery
			p.Store.Logger.Info("stopped while loading the data")
			return nil
		}
		return p.explainInUse(err)
	}
	srv := newServer(s, p.Resp)
	if p.skip { // Start needs it for the link to the primary
		err = srv.SetParam("skip-unsupported", "yes")
	}
	if err == nil {
		err = srv.Start(p.listeners.dial)
	}
	if err == nil {
		err = p.prepare(srv)
	}
	if err == nil {
		defer p.writePID()()
		stopPage := p.serveDebugPage(page, s)
		stopReloads := p.reloader.Start(hangups, p.Store.Logger)
		err = p.serve(srv, stop)
		stopReloads()
		stopPage()
	}
	if err = errors.Join(err, srv.Close(), s.Close()); err == nil {
		p.Store.Logger.Info("server stopped")
	}
	return err
}

func newServer(s *store.Store, o server.Options) *server.Server {
	o.Handles = bridge.Handles(s)
	o.Replication = bridge.Replication(s)
	return server.New(bridge.Engine(s), bridge.Persistence(s), o)
}

func (p *Plan) serve(srv *server.Server, stop <-chan os.Signal) error {
	if limit := srv.MaxClients(); limit < p.Resp.MaxClients {
		fmt.Fprintf(p.Out, "No more than %d clients at a time, not %d: the system allows too few open files "+
			"(ulimit -n)\n", limit, p.Resp.MaxClients)
	}
	p.notify("READY=1")
	p.mu.Lock()
	p.listeners.serve(srv)
	p.mu.Unlock()
	for {
		select {
		case err := <-p.listeners.served:
			if errors.Is(err, resp.ErrServerClosed) {
				p.Store.Logger.Info("shutting down", "reason", "SHUTDOWN command")
				err = nil
			}
			p.notify("STOPPING=1")
			return err
		case sig := <-stop:
			err := p.terminate(srv, sig, stop)
			if !errors.Is(err, server.ErrShutdownAborted) {
				return err
			}
			p.Store.Logger.Warn("shutdown aborted", "error", err)
		}
	}
}

// shutdownTimeout is how long clients may take to read their last replies.
const shutdownTimeout = 5 * time.Second

// terminate shuts srv down because of sig. Meanwhile, an interrupt on stop ends the wait for replicas.
func (p *Plan) terminate(srv *server.Server, sig os.Signal, stop <-chan os.Signal) error {
	p.Store.Logger.Info("shutting down", "reason", "signal", "signal", sig.String())
	p.notify("STOPPING=1")
	done := make(chan error)
	go func() { done <- srv.Terminate(sig, shutdownTimeout) }()
	for {
		select {
		case err := <-done:
			return err
		case again := <-stop:
			if again == os.Interrupt {
				p.Store.Logger.Warn("interrupted again; not waiting for replicas")
				srv.SkipReplicaWait()
			}
		}
	}
}
